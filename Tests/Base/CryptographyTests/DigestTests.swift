import Cryptography
import Testing

struct DigestTests {
    private static func text(_ bytes: [UInt8]) -> String {
        bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

    @Test(
        "Digests are those of the standards (RFC 1321, FIPS 180-4)",
        arguments: [
            (Digest.Algorithm.md5, "", "d41d8cd98f00b204e9800998ecf8427e"),
            (.md5, "abc", "900150983cd24fb0d6963f7d28e17f72"),
            (.sha1, "", "da39a3ee5e6b4b0d3255bfef95601890afd80709"),
            (.sha1, "abc", "a9993e364706816aba3e25717850c26c9cd0d89d"),
            (.sha256, "", "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"),
            (.sha256, "abc", "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"),
            (
                .sha512, "abc",
                "ddaf35a193617abacc417349ae20413112e6fa4e89a97ea20a9eeee64b55d39a"
                    + "2192992a274fc1a836ba3c23a3feebbd454d4423643ce80e2a9ac94fa54ca49f"
            ),
        ]
    )
    func standards(_ algorithm: Digest.Algorithm, _ message: String, _ expected: String) {
        var digest = Digest(algorithm)
        digest.update(Array(message.utf8))
        #expect(Self.text(digest.finalize()) == expected)
    }

    @Test("The digest does not depend on the pieces of the input, nor on intermediate digests")
    func pieces() {
        let message = (0..<1_000).map { UInt8(truncatingIfNeeded: $0 &* 7) }
        for size in [1, 63, 64, 65, 999] {
            var digest = Digest(.sha256)
            for start in stride(from: 0, to: message.count, by: size) {
                digest.update(Array(message[start..<min(start + size, message.count)]))
                _ = digest.finalize()
            }
            #expect(digest.finalize() == Digest.sha256(of: message), "pieces of \(size)")
        }
    }

    @Test("A copy of a digest is independent")
    func copies() {
        var first = Digest(.md5)
        first.update([1])
        var second = first
        second.update([2])
        first.update([3])
        #expect(first.finalize() == Digest.md5(of: [1, 3]))
        #expect(second.finalize() == Digest.md5(of: [1, 2]))
    }

    @Test("Digests of whole messages do not depend on earlier ones, nor on concurrent ones")
    func reuse() async {
        let message = Array("abc".utf8)
        let expected = (Digest.md5(of: message), Digest.sha256(of: message))
        await withTaskGroup(of: Bool.self) { group in
            for _ in 0..<32 {
                group.addTask {
                    (0..<20).allSatisfy { _ in
                        Digest.md5(of: message) == expected.0 && Digest.sha256(of: message) == expected.1
                    }
                }
            }
            for await isEqual in group { #expect(isEqual) }
        }
        #expect(Self.text(expected.0) == "900150983cd24fb0d6963f7d28e17f72")
    }

    @Test("Authentication codes are those of RFC 4231, also for keys longer than a block")
    func codes() {
        let short = AuthenticationKey(Array("Jefe".utf8))
        #expect(
            Self.text(short.code(for: Array("what do ya want for nothing?".utf8)))
                == "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843"
        )
        let long = AuthenticationKey([UInt8](repeating: 0xaa, count: 131))
        let message = Array("Test Using Larger Than Block-Size Key - Hash Key First".utf8)
        #expect(
            Self.text(long.code(for: message)) == "60e431591ee0b67f0d8a26aacbf5b77f8e0bc6213728c5140546040f0ee37f54"
        )
    }

    @Test("A code is valid only for its whole message and its key")
    func comparison() {
        let key = AuthenticationKey([1, 2, 3])
        let code = key.code(for: [4])
        #expect(key.isCode(code, for: [4]))
        #expect(!key.isCode(code, for: [5]))
        #expect(!key.isCode(Array(code.dropLast()), for: [4]))
        #expect(!key.isCode([], for: [4]))
        #expect(!AuthenticationKey([1, 2]).isCode(code, for: [4]))
    }

    @Test("Many tasks share a key")
    func sharing() async {
        let key = AuthenticationKey([1, 2, 3])
        let expected = (0..<100).map { key.code(for: [UInt8($0)]) }
        await withTaskGroup(of: Bool.self) { group in
            for number in 0..<800 {
                group.addTask {
                    key.code(for: [UInt8(number % 100)]) == expected[number % 100]
                }
            }
            for await isRight in group { #expect(isRight) }
        }
    }

    @Test("A key is not printed")
    func hidden() {
        #expect("\(AuthenticationKey([77, 78]))" == "<authentication key>")
        #expect(!String(reflecting: AuthenticationKey([77, 78])).contains("77"))
    }
}
