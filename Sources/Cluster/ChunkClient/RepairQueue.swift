import Runtime
package import StoreModel
import Synchronization

/// Queue of chunk copies that are damaged or missing.
///
/// Bounded and in memory: what it drops is found again by the next repair round or scrub. Reads and
/// writes add to it, ``ChunkRepair`` empties it. Source: docs/protocol/content.md, "Repair".
package final class RepairQueue: Sendable {
    /// What has found a copy that is damaged or missing.
    package enum Reason: Sendable, CaseIterable {
        case read, scrub, write, round
    }

    /// A copy to repair.
    package struct Entry: Sendable {
        package let copy: Copy
        package let reason: Reason
        fileprivate let since: MonotonicInstant
        fileprivate var due: MonotonicInstant
        fileprivate var attempts = 0
    }

    package struct Copy: Hashable, Sendable {
        package let chunk: ChunkName
        package let node: NodeID
    }

    /// Counts since the start, and the state of the queue.
    package struct Status: Sendable {
        package var waiting = 0
        /// How long the oldest entry has waited.
        package var oldest = Duration.zero
        package var repaired = 0
        package var givenUp = 0
    }

    private struct State {
        var entries: [Entry] = []
        var known: Set<Copy> = []
        var repaired = 0
        var givenUp = 0
        /// Whether the queue has dropped a repair for a replica that a write missed.
        var isIncomplete = false
    }

    /// Maximum number of entries; further copies are left to the periodic repair rounds.
    package static let entriesMax = 4_096
    /// Attempts for one copy, with pauses of 2, 4, 8, 16 and 32 s.
    static let attemptsMax = 6
    /// Delay before repairing a replica that a write missed, as the write may still be in flight.
    private static let writeDelay = Duration.seconds(1)

    private let time: any TimeSource
    private let state = Mutex(State())

    init(time: any TimeSource) { self.time = time }

    package func add(_ chunk: ChunkName, at node: NodeID, _ reason: Reason) {
        let copy = Copy(chunk: chunk, node: node)
        let now = self.time.now
        let due = reason == .write ? now.advanced(by: Self.writeDelay) : now
        self.state.withLock { state in
            guard state.entries.count < Self.entriesMax else {
                if reason == .write { state.isIncomplete = true }
                return
            }
            guard state.known.insert(copy).inserted else { return }
            state.entries.append(Entry(copy: copy, reason: reason, since: now, due: due))
        }
    }

    /// Removes chunks that were deleted everywhere although their manifest is live.
    package func remove(_ chunks: [ChunkName]) {
        let chunks = Set(chunks)
        self.state.withLock { state in
            state.entries.removeAll { chunks.contains($0.copy.chunk) }
            state.known = state.known.filter { !chunks.contains($0.chunk) }
        }
    }

    /// Whether a repair for a replica that a write missed was dropped since the last call.
    package func takeIncomplete() -> Bool {
        self.state.withLock { state in
            defer { state.isIncomplete = false }
            return state.isIncomplete
        }
    }

    package var status: Status {
        let now = self.time.now
        return self.state.withLock { state in
            Status(
                waiting: state.entries.count,
                oldest: state.entries.map(\.since).min()?.duration(to: now) ?? .zero,
                repaired: state.repaired,
                givenUp: state.givenUp
            )
        }
    }

    /// Takes all entries that are due; each is followed by one ``finish(_:isRepaired:retry:)``.
    package func takeDue() -> [Entry] {
        let now = self.time.now
        return self.state.withLock { state in
            let due = state.entries.filter { $0.due <= now }
            state.entries.removeAll { $0.due <= now }
            return due
        }
    }

    /// Records the result of an attempt; `retry` puts the entry back, for a limited number of
    /// times.
    ///
    /// - Returns: whether a failed attempt was the last.
    @discardableResult
    package func finish(_ entry: Entry, isRepaired: Bool, retry: Bool) -> Bool {
        let now = self.time.now
        return self.state.withLock { state in
            if isRepaired { state.repaired += 1 }
            // The entry was removed while its repair was running.
            guard state.known.contains(entry.copy) else { return false }
            guard retry, entry.attempts + 1 < Self.attemptsMax else {
                if retry {
                    state.givenUp += 1
                    if entry.reason == .write { state.isIncomplete = true }
                }
                state.known.remove(entry.copy)
                return retry
            }
            var again = entry
            again.attempts += 1
            again.due = now.advanced(by: .seconds(1 << again.attempts))
            state.entries.append(again)
            return false
        }
    }
}
