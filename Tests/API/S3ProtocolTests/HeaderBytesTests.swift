import StoreModel
import Testing

@testable import S3Protocol

/// Headers that are compared and parsed as bytes.
struct HeaderBytesTests {
    @Test(
        "Lower case is that of Unicode, for ASCII and for other text",
        arguments: ["", "host", "@AZ[`az{", "X-Amz-Content-SHA256", "\u{212A}ey", "Größe-Ä", "é"]
    )
    func lowerCase(_ text: String) {
        #expect(Array(text.inLowerCase.utf8) == Array(text.lowercased().utf8))
    }

    @Test("A header is found by its name in any case")
    func lookup() {
        let headers = [HeaderField("Date", "1"), HeaderField("Host", "2"), HeaderField("HOST", "3")]
        #expect(headers.first("host") == "2")
        #expect(headers.count(named: "host") == 2)
        #expect(headers.first("hos") == nil)
    }

    @Test("Fields of an Authorization header may have any order, and spaces around them")
    func authorization() {
        let text =
            " AWS4-HMAC-SHA256  Signature= ab ,,SignedHeaders=X-B;;host;x-b, "
            + "Credential=k=/20130524/r/s3/aws4_request"
        text.withBytes { text in
            let header = try? AuthorizationHeader(text)
            #expect(header?.signature.string == "ab")
            #expect(header?.signedHeaders.string == "X-B;;host;x-b")
            let credential = header.flatMap { CredentialField($0.credential) }
            #expect(credential?.accessKey == "k=")
            #expect(credential?.scope == CredentialScope(date: "20130524", region: "r"))
        }
    }

    @Test(
        "Names of signed headers are in lower case, sorted and distinct, however they were sent",
        arguments: ["host;x-b", "x-b;host", "Host;x-b", "host;x-b;", ";host;x-b", "host;;x-b", "host;x-b;x-b"]
    )
    func signedHeaders(_ text: String) {
        let names = text.withBytes { SignedHeaders(parsing: $0) }
        #expect(names.text == "host;x-b" && names.count == 2)
        #expect(["host", "x-b", "x", "b", "hos", "host;x-b", ""].filter(names.contains) == ["host", "x-b"])
    }

    @Test(
        "An Authorization header needs its three fields once each, and no other",
        arguments: [
            "Credential=a,SignedHeaders=b", "Credential=a,SignedHeaders=b,Signature=",
            "Credential=a,SignedHeaders=b,Signature=c,Signature=c", "Credential=a,SignedHeaders=b,Signature=c,Other=d",
            "Credential=a,SignedHeaders=b,Signature=c, ", "=", " ",
        ]
    )
    func incomplete(_ fields: String) {
        "AWS4-HMAC-SHA256 \(fields)".withBytes { text in
            _ = #expect(throws: AuthorizationHeader.Problem.incomplete) {
                try AuthorizationHeader(text)
            }
        }
    }

    @Test(
        "A credential has five parts, and a date of eight digits",
        arguments: [
            "", "/20130524/r/s3/aws4_request", "k/2013052/r/s3/aws4_request",
            "k/2013052x/r/s3/aws4_request",
            "k/20130524/r/s3/aws4_request/", "k/20130524/r/s3",
        ]
    )
    func credential(_ text: String) { #expect(CredentialField.parse(text) == nil) }

    @Test("Numbers are appended in decimal digits", arguments: [0, 9, 10, 1_024, UInt64.max])
    func numbers(_ number: UInt64) {
        var bytes: [UInt8] = []
        bytes.append(number: number)
        #expect(bytes == Array(String(number).utf8))
    }
}
