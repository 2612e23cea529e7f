package import NIOCore
import OutgoingHTTP
import Runtime
package import S3Protocol
import Synchronization

/// A response before its body is read; releasing it ends the download of the body.
package struct S3Stream: Sendable {
    /// Each minute of waiting has to bring 64 KiB.
    private static let window = (time: Duration.seconds(60), bytes: 64 << 10)
    /// How long a store may send only blanks while it copies or completes an object; Amazon says "several minutes".
    private static let resultTime = Duration.seconds(3_600)

    private final class Progress: Sendable {
        let time: any TimeSource
        let window = Mutex((waited: Duration.zero, bytes: 0))

        init(_ time: any TimeSource) { self.time = time }
    }

    package let status: Int
    /// Names are in lower case.
    package let headers: [HeaderField]
    private let part: @Sendable () async throws -> ByteBuffer?
    private var progress: Progress?
    /// The error in the body, once that has been read.
    private var knownFailure: S3Failure?

    init(status: Int, headers: [HeaderField], next: @escaping @Sendable () async throws -> ByteBuffer?) {
        self.status = status
        self.headers = headers
        self.part = next
    }

    var isSuccess: Bool { (200..<300).contains(self.status) }

    /// Whether the same request may succeed later.
    package var isTransientError: Bool { S3Failure.isTransient(status: self.status) }

    /// False if a store has unpacked or compressed an object on its way, which leaves its length open.
    var hasStoredBytes: Bool { self.isSuccess && self.headers.first("content-length") != nil }

    /// Makes ``next()`` fail if the body only trickles in.
    mutating func demandProgress(by time: any TimeSource) { self.progress = Progress(time) }

    /// Returns the next bytes of the body, and nil at the end; calls must not overlap.
    package func next() async throws -> ByteBuffer? { try await self.next(patience: Self.window.time) }

    private func next(patience: Duration) async throws -> ByteBuffer? {
        guard let progress else { return try await self.part() }
        guard progress.window.withLock({ $0.waited < patience }) else {
            throw HTTPFailure.broken("it sends too slowly")
        }
        let start = progress.time.now
        let part = try await self.part()
        progress.window.withLock { window in
            window.waited += progress.time.now.elapsed(since: start)
            window.bytes += part?.readableBytes ?? 0
            if window.bytes >= Self.window.bytes { window = (.zero, 0) }
        }
        return part
    }

    /// The whole body; with `awaitingResult` it is short, and may begin with blanks for a long time.
    func bytes(upTo limit: Int, awaitingResult: Bool = false) async throws -> [UInt8] {
        // A full window would renew the patience.
        let limit = awaitingResult && self.progress != nil ? min(limit, Self.window.bytes - 1) : limit
        var bytes: [UInt8] = []
        while let part = try await self.next(patience: awaitingResult ? Self.resultTime : Self.window.time) {
            guard bytes.count + part.readableBytes <= limit else { throw HTTPFailure.tooLong(limit: limit) }
            bytes += part.readableBytesView
        }
        return bytes
    }

    /// Reads the error of a response that is no success; without a readable body it has only the status.
    package func failure() async -> S3Failure {
        if let knownFailure { return knownFailure }
        let body = (try? await self.bytes(upTo: 64 << 10)) ?? []
        var failure = S3Failure(status: self.status, body: body) ?? S3Failure(status: self.status)
        failure.retryAfter = self.headers.first("retry-after").flatMap { Int($0) }
        return failure
    }

    /// This response, after ``failure()`` has used up its body.
    func failing(with failure: S3Failure) -> S3Stream {
        var response = S3Stream(status: self.status, headers: self.headers) { nil }
        response.knownFailure = failure
        return response
    }
}
