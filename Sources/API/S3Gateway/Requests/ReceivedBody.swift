import Cryptography
import NIOCore
import ObjectStore
import Runtime
import S3Protocol

/// A small body that is received completely before its request is authenticated.
///
/// `curl --aws-sigv4` up to version 7.88 signs the SHA-256 of `--data-binary` without sending it, so the signature can
/// be verified only with the body.
actor ReceivedBody: BodySource {
    /// Longest body, in bytes (4 MiB).
    static let bytesMax = 4 << 20
    /// Most such bodies at a time (16): unauthenticated clients can occupy 64 MiB at most.
    static let countMax = 16
    /// Longest time for one to arrive.
    ///
    /// At the lowest rate of other bodies three clients could occupy all slots for over an hour.
    static let timeMax = Duration.seconds(60)

    nonisolated let hash: PayloadHash
    private var content: ByteBuffer?

    private init(_ content: ByteBuffer, hash: PayloadHash) {
        self.hash = hash
        self.content = content.readableBytes > 0 ? content : nil
    }

    /// Reads a body to its end.
    ///
    /// The time is checked when bytes arrive. A client that sends none is disconnected after `HTTPLimits.bodyWindow`.
    static func read(_ raw: any BodySource, _ time: any TimeSource) async throws(S3Error) -> ReceivedBody {
        let start = time.now
        var content = ByteBuffer()
        var digest = Digest(.sha256)
        do {
            while var next = try await raw.next() {
                guard time.now.elapsed(since: start) <= Self.timeMax else {
                    throw S3Error(.requestTimeout)
                }
                guard content.readableBytes + next.readableBytes <= Self.bytesMax else {
                    throw S3Error(
                        .invalidRequest,
                        "A body of more than \(Self.bytesMax) bytes needs the header "
                            + "x-amz-content-sha256. With curl, upload it with -T."
                    )
                }
                unsafe next.withUnsafeReadableBytes { unsafe digest.update($0) }
                content.writeBuffer(&next)
            }
        } catch { throw S3Error(bodyFailure: error) }
        return ReceivedBody(content, hash: .sha256(digest.finalize()))
    }

    func next() -> ByteBuffer? {
        defer { self.content = nil }
        return self.content
    }
}
