import NIOCore
package import ObjectStore
package import Runtime
import Synchronization

/// Keeps the uploads to one target within a limit of bandwidth, without starving any upload.
///
/// A store ends a request whose body arrives too slowly. Therefore only a few long bodies are sent at a time, in small
/// pieces, and a short body waits for its turn before its request begins.
package final class UploadThrottle: Sendable {
    private static let pieceBytes = 32 << 10

    private let limit: BandwidthLimit
    private let longBodies: AsyncSemaphore
    private let shortBodies = AsyncMutex()

    package init(_ limit: BandwidthLimit) {
        self.limit = limit
        self.longBodies = AsyncSemaphore(permits: limit.requestsMax)
    }

    /// Runs an upload within the bandwidth limit, by calling `request` with the reader from which it must send the
    /// body.
    ///
    /// A body of up to 32 KiB waits for its bandwidth first, and is then passed on unchanged. A longer body waits for a
    /// free slot, and is passed on through a reader that delivers it in paced pieces.
    package func upload<Value>(
        _ body: any BodyReader,
        bytes: UInt64,
        request: (any BodyReader) async throws -> Value
    ) async throws -> Value {
        guard bytes > Self.pieceBytes else {
            await self.shortBodies.acquire()
            await self.limit.pace(bytes: Int(bytes))
            self.shortBodies.release()
            try Task.checkCancellation()
            return try await request(body)
        }
        await self.longBodies.acquire()
        defer { self.longBodies.release() }
        try Task.checkCancellation()
        return try await request(PacedReader(body, limit: self.limit))
    }

    private final class PacedReader: BodyReader {
        private let base: any BodyReader
        private let limit: BandwidthLimit
        private let unsent = Mutex<ByteBuffer?>(nil)

        init(_ base: any BodyReader, limit: BandwidthLimit) {
            self.base = base
            self.limit = limit
        }

        func next() async throws(ClusterError) -> ByteBuffer? {
            var found = self.unsent.withLock { $0.take() }
            if found == nil { found = try await self.base.next() }
            guard var buffer = found else { return nil }
            let count = min(buffer.readableBytes, UploadThrottle.pieceBytes)
            let piece = buffer.readSlice(length: count)
            if buffer.readableBytes > 0 { self.unsent.withLock { [buffer] in $0 = buffer } }
            await self.limit.pace(bytes: count)
            return piece
        }
    }
}
