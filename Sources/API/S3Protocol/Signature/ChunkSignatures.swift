import StoreModel

/// Signature chain of an `aws-chunked` body: each signature covers the previous one.
///
/// Source: S3, "Signature calculations for the Authorization header: transferring payload in multiple chunks", and
/// "including trailing headers".
package struct ChunkSignatures: Sendable {
    private let key: SigningKey
    private let time: String
    private var previous: [UInt8]

    init(key: SigningKey, time: String, seed: [UInt8]) {
        self.key = key
        self.time = time
        self.previous = seed
    }

    private static let emptyHash = sha256Text([])

    /// Verifies the signature of a chunk whose content has the SHA-256 `hash`.
    ///
    /// A valid signature becomes the previous one.
    mutating func accept(_ signature: [UInt8], chunk hash: [UInt8]) -> Bool {
        self.accept(
            signature,
            of: "AWS4-HMAC-SHA256-PAYLOAD\n\(self.time)\n\(self.key.scope)\n"
                + "\(Hexadecimal.text(self.previous))\n\(Self.emptyHash)\n" + Hexadecimal.text(hash)
        )
    }

    /// Verifies the signature of the trailer lines, each `name:value\n`.
    mutating func accept(_ signature: [UInt8], trailer: [UInt8]) -> Bool {
        self.accept(
            signature,
            of: "AWS4-HMAC-SHA256-TRAILER\n\(self.time)\n\(self.key.scope)\n"
                + "\(Hexadecimal.text(self.previous))\n\(sha256Text(trailer))"
        )
    }

    private mutating func accept(_ signature: [UInt8], of text: String) -> Bool {
        guard self.key.isSignature(signature, of: Array(text.utf8)) else { return false }
        self.previous = signature
        return true
    }
}
