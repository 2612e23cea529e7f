import TestSupport
import Testing

@testable import StoreModel

struct AccessKeyTests {
    private static let user = KeyUser(id: "id", name: "n", account: "123456789012")

    private static func key(_ id: String) -> AccessKey {
        AccessKey(id: id, secret: SecretText("12345678"), user: Self.user)
    }

    @Test("The plain id of an access key has 3 to 128 letters, digits, dots, hyphens and underscores")
    func ids() {
        #expect(AccessKey.isPlainID("A.b") && AccessKey.isPlainID("0-_"))
        #expect(AccessKey.isPlainID(String(repeating: "A", count: 128)))
        #expect(!AccessKey.isPlainID(String(repeating: "A", count: 129)))
        for text in ["", "ab", "a b", "a/b", "abä", "abc\n", "a:b"] {
            #expect(!AccessKey.isPlainID(text), "\(text.debugDescription)")
        }
    }

    @Test("A plain secret has 8 to 128 printable ASCII characters and no space")
    func secrets() {
        #expect(AccessKey.isPlainSecret("!~/+=abc"))
        #expect(AccessKey.isPlainSecret(String(repeating: "s", count: 128)))
        #expect(!AccessKey.isPlainSecret(String(repeating: "s", count: 129)))
        for text in ["1234567", "1234 5678", "1234567\t", "1234567\u{7F}", "1234567ä"] {
            #expect(!AccessKey.isPlainSecret(text), "\(text.debugDescription)")
        }
    }

    @Test("A key has the ids and secrets that MinIO takes, and release 0.2.0 never has to read those")
    func ofMinIO() throws {
        let keys =
            ["a b", "a/b", "abä", "a:b", "ann@example.org"].map(Self.key) + [
                AccessKey(id: "abc", secret: SecretText("four words to say"), user: Self.user),
                AccessKey(
                    id: "abc",
                    secret: SecretText("12345678"),
                    user: Self.user,
                    label: String(repeating: "a", count: 65)
                ),
            ]
        for key in keys {
            let record = AccessKeysRecord([key])
            #expect(try record.format == .second && AccessKeysRecord(decoding: record.encoded) == record)
        }
        #expect(AccessKeysRecord([Self.key("abc")]).format == .first)
        for text in ["ab", "a,b", " abc", "abc ", "abc\n", "abc\u{85}", "abc\u{FFFF}"] {
            #expect(!AccessKey.isID(text), "\(text.debugDescription)")
        }
    }

    @Test("A user has an id of ASCII, a name without control characters, and 12 digits")
    func users() {
        #expect(KeyUser.isID("a") && !KeyUser.isID("") && !KeyUser.isID("a b"))
        #expect(KeyUser.isID(String(repeating: "a", count: ACL.ownerBytes)))
        #expect(!KeyUser.isID(String(repeating: "a", count: ACL.ownerBytes + 1)))
        #expect(KeyUser.isName("Zoë Ü.") && !KeyUser.isName("") && !KeyUser.isName("a\nb"))
        #expect(KeyUser.isName(String(repeating: "ä", count: Limit.userNameBytes / 2)))
        #expect(!KeyUser.isName(String(repeating: "ä", count: Limit.userNameBytes / 2 + 1)))
        #expect(KeyUser.isAccount("000000000000"))
        #expect(!KeyUser.isAccount("00000000000") && !KeyUser.isAccount("0000000000000"))
        #expect(!KeyUser.isAccount("00000000000a"))
        #expect(AccessKey.isLabel("") && AccessKey.isLabel("laptop") && !AccessKey.isLabel("\t"))
    }

    @Test("Access keys are stored sorted by id; another order is refused")
    func order() throws {
        let record = AccessKeysRecord(["ccc", "aaa", "bbb"].map(Self.key))
        #expect(record.keys.map(\.id) == ["aaa", "bbb", "ccc"])
        func bytes(_ ids: String...) -> [UInt8] {
            var writer = ByteWriter()
            writer.write(UInt8(1))
            writer.writeList(ids) { Self.key($1).encode(into: &$0) }
            return writer.bytes
        }
        #expect(try AccessKeysRecord(decoding: bytes("aaa", "bbb", "ccc")) == record)
        for wrong in [bytes("bbb", "aaa"), bytes("aaa", "aaa")] {
            #expect(throws: RecordError.invalid("order of access keys")) {
                try AccessKeysRecord(decoding: wrong)
            }
        }
    }

    @Test("The secret of an access key never appears in logs, dumps and interpolations")
    func hiddenSecrets() {
        let key = AccessKey(id: "abc", secret: SecretText("correct-horse"), user: Self.user)
        var dumped = ""
        dump(key, to: &dumped)
        for text in ["\(key)", String(reflecting: key), "\(key.secret)", dumped] {
            #expect(!text.contains("correct-horse"))
            #expect(text.contains("<secret>"))
        }
        #expect(key.secret.revealed == "correct-horse")
    }
}
