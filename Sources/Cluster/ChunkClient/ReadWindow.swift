import NIOCore
import Runtime
import StoreModel

/// The read-ahead window of one read, in blocks, which grows with the bandwidth-delay product.
///
/// It is a fixed minimum plus what the client has taken within the last ``gain`` round trips. So it grows exponentially
/// while latency limits the rate, as in TCP's slow start, and it stays small for a slow client or a slow link. Blocks
/// beyond the minimum take memory that all reads share; a read never waits for that. Source: docs/protocol/network.md.
struct ReadWindow: ~Copyable {
    /// More than one round trip is needed, because local and remote chunks alternate in a stripe.
    private static let gain = 4
    /// The most blocks beyond the minimum (24 MiB): 200 ms of 1 Gbit/s.
    private static let extraBlocksMax = 192

    let minimum: Int
    private let memory: MemoryLimiter
    /// The longest round trip that a step has needed.
    private var roundTrip = Duration.zero
    /// Blocks that were requested, and that the client has not taken yet.
    private var blocks = 0
    /// The last steps that the client has taken, oldest first; ``extraBlocksMax`` at most.
    private var taken = CircularBuffer<(blocks: Int, at: MonotonicInstant)>()

    /// - Precondition: no step has more than `minimum` blocks.
    init(minimum: Int, memory: MemoryLimiter) {
        self.minimum = minimum
        self.memory = memory
    }

    deinit {
        if self.blocks > self.minimum { self.memory.release(self.sharedBytes(of: self.blocks)) }
    }

    /// Adds a step from a replica at this distance, and returns false if there is no room for it.
    mutating func tryAdd(blocks: Int, roundTrip: @autoclosure () -> Duration) -> Bool {
        let total = self.blocks + blocks
        if total > self.minimum {
            self.roundTrip = max(self.roundTrip, roundTrip())
            // The newest step is recent for every client, however slow, so it does not count.
            let extra = min(self.taken.dropLast().reduce(0) { $0 + $1.blocks }, Self.extraBlocksMax)
            let bytes = self.sharedBytes(of: total) - self.sharedBytes(of: self.blocks)
            guard total <= self.minimum + extra, self.memory.tryTake(bytes) else { return false }
        }
        self.blocks = total
        return true
    }

    /// Removes a step that the client has taken.
    mutating func remove(blocks: Int, at now: MonotonicInstant) {
        precondition(blocks <= self.blocks, "The step was added before.")
        let freed = self.sharedBytes(of: self.blocks) - self.sharedBytes(of: self.blocks - blocks)
        if freed > 0 { self.memory.release(freed) }
        self.blocks -= blocks
        guard self.roundTrip > .zero else { return }
        self.taken.append((blocks, now))
        while let oldest = self.taken.first,
            now.elapsed(since: oldest.at) > self.roundTrip * Self.gain || self.taken.count > Self.extraBlocksMax
        {
            self.taken.removeFirst()
        }
    }

    private func sharedBytes(of blocks: Int) -> Int {
        max(0, blocks - self.minimum) * Limit.blockBytes
    }
}
