import StoreModel
import Testing

@testable import IdentityAPI

struct MinIOEnvelopeTests {
    private static let secret = Array("password".utf8)

    @Test(
        "Each kind of envelope from another implementation opens, but not after a change",
        arguments: [
            (0, "7a25e476cd8eac48ec366063b5a7e25cee55"),
            (1, "813f5d8c513be6d74484faf68529b1dce01f"),
            (2, "bb0e39aa571c44170ec9f58b9d168ae57439"),
        ] as [(UInt8, String)]
    )
    func vectors(kind: UInt8, sealed: String) throws {
        var bytes = [UInt8](repeating: 0, count: 41) + (try #require(Hexadecimal.bytes(sealed)))
        bytes[32] = kind
        #expect(MinIOEnvelope.open(bytes, secret: Self.secret) == Array("{}".utf8))
        bytes[41] ^= 1
        #expect(MinIOEnvelope.open(bytes, secret: Self.secret) == nil)
    }

    @Test("An envelope that is cut off, also after a whole piece, does not open")
    func truncation() throws {
        let message = [UInt8](repeating: 7, count: 32 << 10)
        let sealed = try #require(MinIOEnvelope.seal(message, secret: Self.secret))
        #expect(MinIOEnvelope.open(sealed, secret: Self.secret) == message)
        for count in [0, 40, 41, 50, 41 + 16_400] {
            #expect(MinIOEnvelope.open(Array(sealed.prefix(count)), secret: Self.secret) == nil)
        }
    }
}
