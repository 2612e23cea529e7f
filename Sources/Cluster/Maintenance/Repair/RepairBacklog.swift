import PeerProtocol
import StoreModel
import Synchronization

/// What the count of a round has found to repair, for the repair that runs beside it.
///
/// It names partitions and not chunks, so its size is bounded and the count never waits.
final class RepairBacklog: Sendable {
    /// The rows that one pass reads.
    struct Scope: Sendable {
        /// Whether it has the parts of the open uploads of the whole share.
        var hasParts = false
        /// The partitions whose manifests it has.
        var partitions: Set<PartitionID> = []

        var isEmpty: Bool { !self.hasParts && self.partitions.isEmpty }

        mutating func formUnion(_ other: Scope) {
            self.hasParts = self.hasParts || other.hasParts
            self.partitions.formUnion(other.partitions)
        }

        func subtracting(_ other: Scope) -> Scope {
            Scope(hasParts: self.hasParts && !other.hasParts, partitions: self.partitions.subtracting(other.partitions))
        }
    }

    private struct Queue {
        var found = Scope()
        var done = Scope()

        var left: Scope { self.found.subtracting(self.done) }
    }

    private struct State {
        /// Where content without a spare is, and where any copy is missing.
        var urgent = Queue()
        var all = Queue()
    }

    /// Yields after each finding, and ends with the count.
    private let findings: AsyncStream<Void>
    private let count: AsyncStream<Void>.Continuation
    private let state = Mutex(State())

    init() {
        (self.findings, self.count) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    }

    /// Adds rows that have missing copies; `isUrgent` if some of their content has no spare.
    func add(_ scope: Scope, isUrgent: Bool) {
        self.state.withLock { state in
            state.all.found.formUnion(scope)
            if isUrgent { state.urgent.found.formUnion(scope) }
        }
        self.count.yield()
    }

    func endCount() { self.count.finish() }

    var hasUrgent: Bool { self.state.withLock { !$0.urgent.left.isEmpty } }

    /// Records the partitions that have been found and not repaired.
    func store(in record: inout RepairRecord) {
        let (urgent, all) = self.state.withLock { ($0.urgent.left, $0.all.left) }
        record.unrepaired = all.partitions
        record.urgent = urgent.partitions
    }

    /// Adds what an earlier round has left in these partitions.
    func restore(from record: RepairRecord, in share: Set<PartitionID>) {
        self.add(Scope(partitions: record.unrepaired.intersection(share)), isUrgent: false)
        self.add(Scope(partitions: record.urgent.intersection(share)), isUrgent: true)
    }

    /// Waits for the next rows to repair; each is returned until ``finish(_:in:)`` names it.
    ///
    /// - Returns: nil once the count has ended and nothing is left, or if the task is cancelled.
    func next() async -> (scope: Scope, mode: RepairBatch.Mode)? {
        var findings = self.findings.makeAsyncIterator()
        var isCounting = true
        while !Task.isCancelled {
            let (urgent, all) = self.state.withLock { ($0.urgent.left, $0.all.left) }
            if !urgent.isEmpty { return (urgent, .urgent) }
            if !all.isEmpty { return (all, .all) }
            guard isCounting else { break }
            isCounting = await findings.next() != nil
        }
        return nil
    }

    func finish(_ scope: Scope, in mode: RepairBatch.Mode) {
        self.state.withLock { state in
            state.urgent.done.formUnion(scope)
            if mode == .all { state.all.done.formUnion(scope) }
        }
    }
}
