import Cryptography
import StoreModel
import Testing

/// The ciphers agree with published vectors, and refuse what is not authentic.
struct SymmetricKeyTests {
    private static func key(_ digits: String) throws -> SymmetricKey {
        try #require(Hexadecimal.bytes(digits).flatMap(SymmetricKey.init))
    }

    @Test("Key wrap gives the vector 4.6 of RFC 3394, and another key does not unwrap it")
    func wrap() throws {
        let outer = try Self.key("000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f")
        let inner = try Self.key("00112233445566778899aabbccddeeff000102030405060708090a0b0c0d0e0f")
        let wrapped = outer.wrap(inner)
        #expect(
            Hexadecimal.text(wrapped) == "28c9f404c4b810f4cbccb35cfb87f826"
                + "3f5786e2d80ed326cbc7f0e71a99f43bfb988b9b7a02dd21"
        )
        #expect(outer.unwrap(wrapped) == inner)
        #expect(inner.unwrap(wrapped) == nil)
    }

    @Test("GCM gives test case 14 of its specification, and checks nonce and associated data")
    func gcm() throws {
        let key = try Self.key(String(repeating: "0", count: 64))
        var bytes = [UInt8](repeating: 0, count: 16)
        let tag = unsafe bytes.withUnsafeMutableBytes {
            unsafe key.encrypt($0, nonce: 0, authenticating: [])
        }
        #expect(Hexadecimal.text(bytes) == "cea7403d4d606b6e074ec5d3baf39d18")
        #expect(Hexadecimal.text(tag) == "d0d1c8a799996bf0265b98b5d48ab919")
        for (nonce, data, isRight) in [(0, [], true), (1, [], false), (0, [0], false)] as [(UInt64, [UInt8], Bool)] {
            var copy = bytes
            let isAuthentic = unsafe copy.withUnsafeMutableBytes {
                unsafe key.decrypt(.init($0), into: $0, nonce: nonce, authenticating: data, tag: tag)
            }
            #expect(isAuthentic == isRight)
        }
    }
}
