package import Placement
import Runtime
package import StoreModel
import Synchronization

/// Queue of chunk copies that are damaged or missing.
///
/// Bounded and in memory: what it drops is found again by the next repair round or scrub. Reads and writes add to it,
/// ``ChunkRepair`` empties it. Source: docs/protocol/content.md, "Repair".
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

    /// A write that has missed a copy.
    private struct Write {
        let copyset: Copyset
        /// As in ``NodeEvents/incompleteWrite``.
        let number: UInt64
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
        /// The copies that wait or are being repaired, each with the write that has missed it.
        var known: [Copy: Write?] = [:]
        var repaired = 0
        var givenUp = 0
        /// The numbers of the last incomplete write, and of the last whose repair was dropped.
        var lastWrite: UInt64 = 0
        var lastDropped: UInt64 = 0
        /// The copysets of the dropped writes, each with its last number.
        var dropped: [Copyset: UInt64] = [:]

        mutating func drop(_ write: Write?) {
            guard let write else { return }
            self.lastDropped = max(self.lastDropped, write.number)
            self.dropped.record(write.number, for: write.copyset)
        }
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
        self.add(chunk, at: node, reason, copyset: nil)
    }

    /// Queues a copy that a write has missed; `copyset` says where the write has ended up.
    package func add(_ chunk: ChunkName, missedAt node: NodeID, by copyset: Copyset) {
        self.add(chunk, at: node, .write, copyset: copyset)
    }

    private func add(_ chunk: ChunkName, at node: NodeID, _ reason: Reason, copyset: Copyset?) {
        let copy = Copy(chunk: chunk, node: node)
        let now = self.time.now
        let due = reason == .write ? now.advanced(by: Self.writeDelay) : now
        self.state.withLock { state in
            if copyset != nil { state.lastWrite += 1 }
            let write = copyset.map { Write(copyset: $0, number: state.lastWrite) }
            guard state.entries.count < Self.entriesMax else { return state.drop(write) }
            let earlier = state.known[copy]
            state.known[copy] = .some(write ?? earlier ?? nil)
            guard earlier == nil else { return }
            state.entries.append(Entry(copy: copy, reason: reason, since: now, due: due))
        }
    }

    /// Removes chunks that were deleted everywhere although their manifest is live.
    package func remove(_ chunks: [ChunkName]) {
        let chunks = Set(chunks)
        self.state.withLock { state in
            state.entries.removeAll { chunks.contains($0.copy.chunk) }
            state.known = state.known.filter { !chunks.contains($0.key.chunk) }
        }
    }

    /// The incomplete writes as ``NodeEvents`` and ``RedundancyReport`` have them.
    package var incompleteWrites: (last: UInt64, lastDropped: UInt64, copysets: [Copyset: UInt64]) {
        let state = self.state.withLock { $0 }
        var copysets = state.dropped
        for write in state.known.values.compactMap(\.self).sorted(by: { $0.number < $1.number }) {
            copysets.record(write.number, for: write.copyset)
        }
        return (state.lastWrite, state.lastDropped, copysets)
    }

    /// The waiting copies whose first repair has failed.
    package var overdueCopies: Int { self.state.withLock { $0.entries.count { $0.attempts > 0 } } }

    /// Makes those copies due now, so that they stop counting as missing if their cause has ended.
    package func retryOverdue() {
        let now = self.time.now
        self.state.withLock { state in
            for index in state.entries.indices where state.entries[index].attempts > 0 {
                state.entries[index].due = now
            }
        }
    }

    /// Forgets the copysets of dropped writes that the surveys of all nodes have seen.
    package func forgetDroppedWrites(upTo number: UInt64) {
        self.state.withLock { $0.dropped = $0.dropped.filter { $0.value > number } }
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

    /// Records the result of an attempt; `retry` puts the entry back, for a limited number of times.
    ///
    /// - Returns: whether a failed attempt was the last.
    @discardableResult
    package func finish(_ entry: Entry, isRepaired: Bool, retry: Bool) -> Bool {
        let now = self.time.now
        return self.state.withLock { state in
            if isRepaired { state.repaired += 1 }
            // The entry was removed while its repair was running.
            guard let write = state.known[entry.copy] else { return false }
            guard retry, entry.attempts + 1 < Self.attemptsMax else {
                if retry {
                    state.givenUp += 1
                    state.drop(write)
                }
                state.known.removeValue(forKey: entry.copy)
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

extension [Copyset: UInt64] {
    /// Raises the number of a copyset; beyond ``Copyset/countMax`` that of ``Copyset/any``.
    fileprivate mutating func record(_ number: UInt64, for copyset: Copyset) {
        let key = copyset.bounded(among: self.keys)
        self[key] = Swift.max(number, self[key] ?? 0)
    }
}
