import Cryptography
import StoreModel

/// Payload hash: the value of `x-amz-content-sha256`.
package enum PayloadHash: Hashable, Sendable {
    /// The SHA-256 of the whole body.
    case sha256([UInt8])
    /// The body is not covered.
    case unsigned
    /// aws-chunked, each chunk signed; with a signed trailer or without.
    case signedChunks(trailer: Bool)
    /// aws-chunked, nothing signed, a checksum in the trailer.
    case unsignedChunks

    static let header = "x-amz-content-sha256"

    package static let empty = PayloadHash.sha256(Digest.sha256(of: []))
    private static let emptyText = Hexadecimal.text(Digest.sha256(of: []))

    /// The hash of a complete body.
    package init(of body: [UInt8]) { self = .sha256(Digest.sha256(of: body)) }

    package init(parsing text: String) throws(S3Error) {
        switch text {
        case Self.emptyText: self = .empty
        case "UNSIGNED-PAYLOAD": self = .unsigned
        case "STREAMING-AWS4-HMAC-SHA256-PAYLOAD": self = .signedChunks(trailer: false)
        case "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER": self = .signedChunks(trailer: true)
        case "STREAMING-UNSIGNED-PAYLOAD-TRAILER": self = .unsignedChunks
        case "STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD", "STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD-TRAILER":
            throw .notImplemented("The payload hash \(text)")
        default:
            guard let digest = Hexadecimal.bytes(text), digest.count == 32 else {
                throw .invalidArgument(
                    "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, "
                        + "STREAMING-UNSIGNED-PAYLOAD-TRAILER, STREAMING-AWS4-HMAC-SHA256-PAYLOAD, "
                        + "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER or a valid sha256 value.",
                    "x-amz-content-sha256",
                    text
                )
            }
            self = .sha256(digest)
        }
    }

    package var text: String {
        switch self {
        case .sha256(let digest): Hexadecimal.text(digest)
        case .unsigned: "UNSIGNED-PAYLOAD"
        case .signedChunks(trailer: false): "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
        case .signedChunks(trailer: true): "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"
        case .unsignedChunks: "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
        }
    }

    /// Appends ``text`` as bytes.
    func write(into text: inout [UInt8]) {
        if case .sha256(let digest) = self {
            Hexadecimal.write(digest, into: &text)
        } else {
            text.append(text: self.text)
        }
    }

    /// Whether the body is `aws-chunked`.
    package var isChunked: Bool {
        switch self {
        case .sha256, .unsigned: false
        case .signedChunks, .unsignedChunks: true
        }
    }
}
