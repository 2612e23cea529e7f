import AccessPolicy
import HTTPServer
import Platform
import S3Protocol
import Testing

@testable import S3Gateway

struct PolicyTests {
    @Test(
        "Wildcards match any number of characters or one",
        arguments: [
            ("*", "", true), ("a*c", "abbc", true), ("a*c", "abbd", false), ("a?c", "abc", true), ("a?c", "ac", false),
            ("s3:Get*", "s3:GetObject", true), ("", "", true), ("**a**", "bab", true), ("*a*b", "aab", true),
            ("a", "ab", false), ("*.x", "a.x.y", false), ("a?c", "aüc", true), ("?", "", false),
        ]
    )
    func wildcard(pattern: String, text: String, fits: Bool) {
        #expect(Wildcard.matches(Wildcard.elements(pattern), Wildcard.characters(text)) == fits)
    }

    @Test(
        "Address ranges contain their addresses",
        arguments: [
            ("192.0.2.0/24", "192.0.2.7", true), ("192.0.2.0/24", "192.0.3.7", false), ("192.0.2.7", "192.0.2.7", true),
            ("0.0.0.0/0", "8.8.8.8", true), ("2001:db8::/32", "2001:db8:1::7", true),
            ("2001:db8::/32", "2001:db9::1", false), ("::1", "0:0:0:0:0:0:0:1", true), ("10.0.0.0/8", "::1", false),
            ("192.0.2.0/24", "::ffff:192.0.2.7", true), ("::ffff:0:0/96", "192.0.2.7", true),
            ("::/0", "192.0.2.7", false), ("010.0.0.0/8", "10.1.2.3", true), ("::ffff:010.0.0.1", "10.0.0.1", true),
        ]
    )
    func addresses(range: String, address: String, isIn: Bool) throws {
        let range = try #require(AddressRange(range))
        let address = try #require(AddressRange(address))
        #expect(range.contains(address) == isIn)
    }

    @Test(
        "Invalid addresses are rejected",
        arguments: [
            "", "1.2.3", "1.2.3.4/33", "1.2.3.256", "::1::2", "x", "1:2:3", "1.2.3.4/-1",
            "+1.2.3.4",
            "1.2.3.4/+8", "::+1", "1.2.3.4\0", "1.2.3.4::",
        ]
    )
    func noAddresses(text: String) { #expect(AddressRange(text) == nil) }

    @Test(
        "JSON is parsed strictly, and repeated names are detected",
        arguments: [
            (#" {"a": [1, -2.5, 1e3, true, null, "b"]} "#, #"{"a": [1, -2.5, 1000.0, true, null, "b"]}"#),
            (#"{"a": 1, "b": 2, "\u0061": 3}"#, #"{"a": (several values), "b": 2}"#),
            (#""\ud83d\ude00\n\/""#, "\"😀\n/\""), ("[]", "[]"),
            ("9223372036854775807", "9223372036854775807"),
        ]
    )
    func json(text: String, value: String) throws {
        #expect(try JSONReader.value(of: Array(text.utf8)).description == value)
    }

    @Test(
        "The error for invalid JSON has its position",
        arguments: [
            ("", 0), ("{", 1), (#"{"a" 1}"#, 5), (#"{"a": 1,}"#, 8), ("[1 2]", 3), ("{} {}", 3), ("01", 0), ("+1", 0),
            ("1.", 0), ("0x10", 0), ("nan", 0), ("1e999", 0), ("tru", 0), (#""a"#, 2), ("\"\n\"", 1), (#""\x""#, 3),
            (#""\ud800""#, 7), (#""\ud800\u0061""#, 13), (#""\u00g0""#, 3), (#""\u"#, 3), (#""\"#, 3),
            (String(repeating: "[", count: 17), 16),
        ]
    )
    func noJSON(text: String, offset: Int) {
        let error = #expect(throws: JSONReader.SyntaxError.self) {
            try JSONReader.value(of: Array(text.utf8))
        }
        #expect(error?.offset == offset, "\(text)")
    }

    @Test("JSON must be UTF-8")
    func noText() {
        #expect(throws: JSONReader.SyntaxError.self) {
            try JSONReader.value(of: [0x22, 0xFF, 0x22])
        }
    }
}
