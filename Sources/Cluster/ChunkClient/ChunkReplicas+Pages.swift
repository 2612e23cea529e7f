import NIOCore
package import ObjectStore
import PeerProtocol
import Runtime
package import StoreModel
import Wire

/// Metadata that is stored as one chunk of the class STANDARD: archive pages.
extension ChunkReplicas {
    /// Stores the chunk, and waits for all replicas that respond within the chunk timeout.
    ///
    /// - Throws: as ``store(_:as:_:)``, if fewer than a write quorum have it.
    package func storePage(_ bytes: [UInt8], as segment: SegmentRun) async throws(ClusterError) {
        let chunk = await self.environment.threads.run {
            StoredChunk.encode(ByteBuffer(bytes: bytes), with: self.local.blockCodec)
        }
        let finished = AsyncPromise<Void>()
        _ = try await self.store(
            segment.chunk(0),
            as: .standard,
            transfer: .writeChunk(chunk),
            observer: ChunkObserver(finished: { finished.fulfil(()) })
        )
        await finished.value
    }

    /// - Throws: `dataUnavailable` if no node returns the chunk.
    package func readPage(_ segment: SegmentRun) async throws(ClusterError) -> [UInt8] {
        let step = ReadPlan.Step(segment.chunk(0), bytes: segment.bytes(ofChunk: 0))
        let result = AsyncPromise<Result<ByteBuffer, ClusterError>>()
        self.environment.background.run {
            await self.read(step, as: .standard) { result.fulfil($0) }
        }
        return Array(try await result.value.get().readableBytesView)
    }
}
