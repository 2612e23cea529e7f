import NIOCore
import PeerProtocol
import Runtime
import StoreModel
import Wire

/// Reconstruction of coded chunks.
extension ChunkPuller {
    /// Reconstructs the wanted chunks from others of their stripe, and stores each on its node.
    ///
    /// - Returns: the stored bytes that were transferred over the network.
    /// - Throws: `sourceUnavailable` if too few chunks are intact, or the error of a write; the other wanted chunks may
    ///   be stored then.
    func rebuild(_ request: RebuildRequest) async throws(PeerFailure) -> UInt64 {
        var moved = 0
        var rebuild = StripeRebuild(request.stripe, sources: Array(request.sources.keys)) {
            place,
            blocks in
            let name = request.stripe.chunk(at: place)
            // A chunk that no source returns is replaced by another one of the stripe.
            let found = try? await self.hedged(request.sources[place] ?? [], since: self.time.now) {
                source throws(PeerFailure) -> (ChunkSlice, isRemote: Bool) in
                guard source != self.own else {
                    return (try await self.reader.source(name, blocks: blocks, priority: .repair), false)
                }
                return (try await self.request(name, blocks: blocks, priority: .repair, from: source), true)
            }
            if let (slice, isRemote) = found, isRemote { moved += slice.blocks.readableBytes }
            return found?.0
        } compute: {
            await self.threads.run($0)
        }
        guard let chunks = await rebuild.chunks(at: request.wanted.keys.sorted(), dataChunks: request.dataChunks) else {
            throw PeerFailure(.sourceUnavailable, "too few chunks of the stripe are intact")
        }
        var failure: PeerFailure?
        for (place, node) in request.wanted.sorted(by: { $0.key < $1.key }) {
            guard let chunk = chunks[place] else {
                preconditionFailure("Place \(place) is wanted.")
            }
            do throws(PeerFailure) {
                try await self.write(request.stripe.chunk(at: place), chunk, on: node)
                self.instruments.rebuilt(storedBytes: chunk.blocks.readableBytes)
                if node != self.own { moved += chunk.blocks.readableBytes }
            } catch { failure = error }
        }
        if let failure { throw failure }
        return UInt64(moved)
    }
}
