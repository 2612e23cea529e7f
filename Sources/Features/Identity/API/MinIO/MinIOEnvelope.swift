import Cryptography

/// Encrypts and decrypts bodies of MinIO's admin API, with a key that is derived from the caller's secret key.
///
///     salt (32 bytes) | kind u8 | nonce (8 bytes) | pieces of 16 KiB, each followed by its tag
///
/// Each call blocks its thread, and takes 64 MiB of memory. Source: docs/reference/mc-admin.md.
package struct MinIOEnvelope {
    private enum Kind: UInt8 {
        case argon2AES, argon2ChaCha, pbkdf2AES
    }

    private static let saltBytes = 32
    private static let headerBytes = 41
    private static let pieceBytes = 16 << 10

    private let key: SymmetricKey
    private let cipher: SymmetricKey.AEAD
    private let nonce: [UInt8]

    private init?(header: [UInt8], secret: [UInt8]) {
        let salt = Array(header.prefix(Self.saltBytes))
        guard header.count == Self.headerBytes, let kind = Kind(rawValue: header[Self.saltBytes]),
            let key = kind == .pbkdf2AES
                ? SymmetricKey(pbkdf2Of: secret, salt: salt, rounds: 8_192)
                : SymmetricKey(argon2idOf: secret, salt: salt)
        else { return nil }
        self.key = key
        self.cipher = kind == .argon2ChaCha ? .chaCha20Poly1305 : .aesGCM
        self.nonce = header.suffix(8)
    }

    /// Decrypts a body; nil if the bytes are not authentic, or are truncated.
    package static func open(_ bytes: [UInt8], secret: [UInt8]) -> [UInt8]? {
        guard let envelope = Self(header: Array(bytes.prefix(Self.headerBytes)), secret: secret) else { return nil }
        return envelope.map(
            bytes.dropFirst(Self.headerBytes),
            step: Self.pieceBytes + SymmetricKey.tagBytes,
            by: envelope.key.open
        )
    }

    /// Encrypts a body; nil if there is not enough memory to derive the key.
    static func seal(_ bytes: [UInt8], secret: [UInt8]) -> [UInt8]? {
        var header = (0..<Self.headerBytes).map { _ in UInt8.random(in: 0...255) }
        header[Self.saltBytes] = Kind.argon2AES.rawValue
        guard let envelope = Self(header: header, secret: secret) else { return nil }
        return envelope.map(bytes[...], step: Self.pieceBytes, by: envelope.key.seal).map {
            header + $0
        }
    }

    /// Calls a cipher for each piece of a body, with the piece's nonce and with associated data that marks the last
    /// piece.
    private func map(
        _ bytes: ArraySlice<UInt8>,
        step: Int,
        by transform: ([UInt8], SymmetricKey.AEAD, [UInt8], [UInt8]) -> [UInt8]?
    ) -> [UInt8]? {
        func nonce(_ number: Int) -> [UInt8] {
            self.nonce + (0..<4).map { UInt8(truncatingIfNeeded: number >> (8 * $0)) }
        }
        let tag = self.key.seal([], by: self.cipher, nonce: nonce(0), authenticating: [])
        let count = max(1, (bytes.count + step - 1) / step)
        var result: [UInt8] = []
        for number in 1...count {
            let piece = Array(bytes.dropFirst((number - 1) * step).prefix(step))
            guard let output = transform(piece, self.cipher, nonce(number), [number == count ? 0x80 : 0] + tag) else {
                return nil
            }
            result += output
        }
        return result
    }
}
