import NIOCore
import Runtime
import StoreModel
import Synchronization
import Wire

/// Chunks that this node has just stored as a relay, kept in memory until others have pulled them.
///
/// It only saves reads: a chunk that does not fit, or that is pulled late, comes from the disk. Source:
/// docs/protocol/relays.md.
final class RelayBuffer: Sendable {
    /// How long a chunk waits for its pulls.
    private static let ageMax = Duration.seconds(2)

    private let entries = Mutex<[ChunkName: (chunk: StoredChunk, pulls: Int)]>([:])
    private let memory: MemoryLimiter
    private let environment: Environment

    init(bytes: Int, environment: Environment) {
        self.memory = MemoryLimiter(bytes: bytes)
        self.environment = environment
    }

    /// - Precondition: the chunk is verified.
    func keep(_ chunk: StoredChunk, as name: ChunkName, forPulls pulls: Int) {
        let isKept = self.entries.withLock { entries in
            guard entries[name] == nil, self.memory.tryTake(chunk.blocks.readableBytes) else { return false }
            entries[name] = (chunk, pulls)
            return true
        }
        guard isKept else { return }
        self.environment.background.run {
            await self.environment.time.sleep(for: Self.ageMax)
            _ = self.take(name, forPulls: pulls)
        }
    }

    /// Returns a chunk for some of its pulls, and forgets it with the last of them.
    func take(_ name: ChunkName, forPulls count: Int = 1) -> StoredChunk? {
        self.entries.withLock { entries in
            guard let (chunk, pulls) = entries.removeValue(forKey: name) else { return nil }
            if pulls > count {
                entries[name] = (chunk, pulls - count)
            } else {
                self.memory.release(chunk.blocks.readableBytes)
            }
            return chunk
        }
    }
}
