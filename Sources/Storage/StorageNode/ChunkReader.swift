import ChunkStore
import PeerProtocol
import Runtime
import StoreModel
import Synchronization
import Wire

/// Reads chunks for clients and other nodes, and reports damaged copies for repair.
///
/// The requesting node falls back to another copy and may never ask again, so this node must queue the repair of its
/// damaged copy.
final class ChunkReader: Sendable {
    private let chunks: ChunkStore
    private let handler = Mutex<(any ChangeHandler)?>(nil)

    init(_ chunks: ChunkStore) { self.chunks = chunks }

    /// Executes forwarded changes, and queues damaged copies for repair; nil before there is a coordinator.
    var changeHandler: (any ChangeHandler)? { self.handler.withLock { $0 } }

    func use(_ handler: (any ChangeHandler)?) { self.handler.withLock { $0 = handler } }

    /// Some blocks of a chunk as stored, verified; nil reads all.
    func read(_ name: ChunkName, blocks: Range<Int>?, priority: IOPriority) async throws(PeerFailure) -> ChunkSlice {
        try await self.reportingDamage(of: name) { () async throws(ChunkStoreError) in
            try await self.chunks.read(name, blocks: blocks, priority: priority)
        }
    }

    /// Blocks of the own copy for a pull, which turns to other sources if the disk is stalled.
    ///
    /// - Throws: as ``read(_:blocks:priority:)``, but `unconfirmed` for a stalled disk.
    func source(
        _ name: ChunkName,
        blocks: Range<Int>?,
        _ cache: CacheUse = .kept,
        priority: IOPriority = .client
    ) async throws(PeerFailure) -> ChunkSlice {
        do throws(PeerFailure) {
            return try await self.reportingDamage(of: name) { () async throws(ChunkStoreError) in
                try await self.chunks.read(name, blocks: blocks, cache, priority: priority, hasOtherSources: true)
            }
        } catch { throw error.code.leavesDoubt ? PeerFailure(.unconfirmed, error.text) : error }
    }

    private func reportingDamage<Value>(
        of name: ChunkName,
        _ read: () async throws(ChunkStoreError) -> Value
    ) async throws(PeerFailure) -> Value {
        do throws(PeerFailure) {
            return try await onChunks(read)
        } catch {
            if error.code == .corrupt { self.changeHandler?.foundDamaged(name) }
            throw error
        }
    }
}
