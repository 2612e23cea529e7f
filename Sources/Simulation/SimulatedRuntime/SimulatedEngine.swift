package import Runtime
import Synchronization

/// A simulated key-value engine, which guarantees no more than ``KeyValueEngine`` does.
///
/// One writer takes all queued batches (group commit), applies them in order, and syncs if one of them is durable. All
/// synced batches survive a crash, and the first few after them, by the seed.
package final class SimulatedEngine: KeyValueEngine {
    private struct Commit: Sendable {
        let batch: RowBatch
        let isDurable: Bool
        let wakeup: Wakeup<EngineError?>
    }

    private struct State {
        /// What reads return.
        var rows = RowTable()
        /// What certainly survives a crash, and the batches that may.
        var durable = RowTable()
        var unsynced: [RowBatch] = []
        var waiting: [Commit] = []
        var inFlight: [Commit] = []
        var failure: EngineError?
        var syncCount = 0
        var writtenBytes = 0
        var iterationCounts = IterationCounts()
        /// Grows with each crash, which stops the writer.
        var generation = 0
        var failsNextSync = false
        /// Of 1,000 non-blocking reads, those whose row is not in memory.
        var missPermille = 250
        /// The row of a register that was written last.
        var newestRow: [UInt8]?
        /// Injected bug: batches that are acknowledged as durable although they are not.
        var lies: @Sendable (RowBatch) -> Bool = { _ in false }
        /// Injected bug: batches that are acknowledged as durable and are lost in a crash.
        var forgets: @Sendable (RowBatch) -> Bool = { _ in false }
    }

    private static let readMicroseconds = 2...40
    private static let writeMicroseconds = 5...60
    private static let syncMicroseconds = 80...3_000
    /// The error of all operations when the run is over.
    private static let afterTheEnd = EngineError.failed("after the end of the run")

    private let simulator: Simulator
    private let state = Mutex(State())

    init(_ simulator: Simulator) { self.simulator = simulator }

    package var syncCount: Int { self.state.withLock { $0.syncCount } }

    package var syncedSequence: UInt64 { self.state.withLock { $0.durable.sequence } }

    /// Bytes of the keys and values of all changes so far.
    ///
    /// For tests.
    package var writtenBytes: Int { self.state.withLock { $0.writtenBytes } }

    /// The cost of all iterations so far.
    ///
    /// For tests.
    package var iterationCounts: IterationCounts { self.state.withLock { $0.iterationCounts } }

    /// The keys of all rows of a family, in order, at once.
    ///
    /// For tests.
    package func keys(of family: ColumnFamily) -> [[UInt8]] {
        self.rows(of: family).map(\.key)
    }

    /// All rows of a family, in order, at once.
    package func rows(of family: ColumnFamily) -> [(key: [UInt8], value: [UInt8])] {
        self.state.withLock { $0.rows.rows(of: family) }
    }

    /// Those of ``keys(of:)`` that a crash may lose.
    package func unsyncedKeys(of family: ColumnFamily) -> [[UInt8]] {
        self.keys(of: family).filter { key in
            self.state.withLock { $0.durable.get(family, key) == nil }
        }
    }

    package func get(_ family: ColumnFamily, _ key: [UInt8]) async throws(EngineError) -> [UInt8]? {
        await self.simulator.randomDelay(microseconds: Self.readMicroseconds)
        guard !self.simulator.isOver else { throw Self.afterTheEnd }
        let (failure, value) = self.state.withLock { ($0.failure, $0.rows.get(family, key)) }
        if let failure { throw failure }
        return value
    }

    package func tryGet(_ family: ColumnFamily, _ key: [UInt8]) -> RowLookup {
        let permille = self.state.withLock { $0.missPermille }
        guard !self.simulator.isOver, !self.simulator.draw({ $0.chance(permille: permille) }) else {
            return .wouldBlock
        }
        return self.state.withLock {
            $0.failure == nil ? .known($0.rows.get(family, key)) : .wouldBlock
        }
    }

    /// Sets how many of 1,000 non-blocking reads miss the memory.
    package func setMisses(permille: Int) { self.state.withLock { $0.missPermille = permille } }

    package func iterate<State: Sendable>(
        _ family: ColumnFamily,
        from start: [UInt8],
        to end: [UInt8]?,
        _ state: State,
        visit: @escaping @Sendable (inout State, RawSpan, RawSpan) -> IterationStep
    ) async throws(EngineError) -> State {
        await self.simulator.randomDelay(microseconds: Self.readMicroseconds)
        guard !self.simulator.isOver else { throw Self.afterTheEnd }
        // Iterates over a snapshot, outside the lock.
        let (failure, rows) = self.state.withLock { ($0.failure, $0.rows) }
        if let failure { throw failure }
        var state = state
        var counts = IterationCounts(iterations: 1)
        rows.iterate(family, from: start, to: end) { key, value in
            let step = visit(&state, key, value)
            counts.rows += 1
            if case .seek = step { counts.seeks += 1 }
            return step
        }
        self.state.withLock { [counts] in $0.iterationCounts += counts }
        return state
    }

    package func commit(_ batch: RowBatch, durable: Bool) async throws(EngineError) {
        if self.simulator.isOver {
            await self.simulator.randomDelay(microseconds: Self.writeMicroseconds)
            throw Self.afterTheEnd
        }
        let failure: EngineError? = await suspended { wakeup in
            let isLie = durable && self.state.withLock { $0.lies }(batch)
            let commit = Commit(batch: batch, isDurable: durable && !isLie, wakeup: wakeup)
            let isIdle = self.state.withLock { state in
                state.waiting.append(commit)
                return state.inFlight.isEmpty
            }
            if isIdle { self.write() }
        }
        if let failure { throw failure }
    }

    /// Starts to write all queued batches.
    private func write() {
        let (isDurable, generation) = self.state.withLock { state in
            state.inFlight = state.waiting
            state.waiting = []
            return (state.inFlight.contains { $0.isDurable }, state.generation)
        }
        let range = isDurable ? Self.syncMicroseconds : Self.writeMicroseconds
        let delay = self.simulator.draw { $0.number(in: range) }
        self.simulator.after(.microseconds(delay)) {
            self.finish(isDurable: isDurable, generation: generation)
        }
    }

    private func finish(isDurable: Bool, generation: Int) {
        let (done, failure, goesOn): ([Commit], EngineError?, Bool) = self.state.withLock { state in
            guard state.generation == generation else { return ([], nil, false) }
            if isDurable, state.failsNextSync {
                state.failsNextSync = false
                state.failure = .failed("sync failed")
            }
            let done = state.inFlight
            state.inFlight = []
            if state.failure == nil { Self.apply(done.map(\.batch), isDurable, &state) }
            return (done, state.failure, !state.waiting.isEmpty)
        }
        for commit in done { commit.wakeup.resume(returning: failure) }
        if goesOn { self.write() }
    }

    private static func apply(_ batches: [RowBatch], _ isDurable: Bool, _ state: inout State) {
        for batch in batches {
            state.rows.apply(batch)
            state.writtenBytes += batch.writtenBytes
            if let row = batch.newestRow { state.newestRow = row }
        }
        state.unsynced += batches.filter { !state.forgets($0) }
        guard isDurable else { return }
        for batch in state.unsynced { state.durable.apply(batch) }
        state.unsynced = []
        state.syncCount += 1
    }

    /// The next sync fails, and the engine with it, until the machine is restarted.
    package func failNextSync() { self.state.withLock { $0.failsNextSync = true } }

    func crash() {
        let count = self.state.withLock { $0.unsynced.count + $0.inFlight.count }
        let survivors = self.simulator.draw { $0.number(in: 0...count) }
        let lost = self.state.withLock { state in
            let lost = (state.inFlight + state.waiting).map(\.wakeup)
            for batch in (state.unsynced + state.inFlight.map(\.batch)).prefix(survivors) where !state.forgets(batch) {
                state.durable.apply(batch)
            }
            state.rows = state.durable
            state.unsynced = []
            state.waiting = []
            state.inFlight = []
            state.failure = nil
            state.failsNextSync = false
            state.generation += 1
            return lost
        }
        guard !lost.isEmpty else { return }
        self.simulator.cut { for wakeup in lost { wakeup.resume(returning: Self.afterTheEnd) } }
    }

    /// Injected bug: acknowledges some batches as durable that are not.
    package func lie(about batches: @escaping @Sendable (RowBatch) -> Bool) {
        self.state.withLock { $0.lies = batches }
    }

    /// Injected bug: keeps some batches in memory only, and acknowledges them.
    package func forget(_ batches: @escaping @Sendable (RowBatch) -> Bool) {
        self.state.withLock { $0.forgets = batches }
    }

    /// Flips one bit of the value of a durable row, which the seed picks: of a register, of a detached segment list, or
    /// of the index.
    ///
    /// - Returns: the family; nil if there is no such row.
    package func flipBit() -> ColumnFamily? {
        let random = self.simulator.draw { SplitMix64(seed: $0.next()) }
        return self.state.withLock { state in
            var random = random
            let families: [[ColumnFamily]] = [[.rows, .detachedLists], [.rows, .detachedLists], [.partitions]]
            let rows = random.pick(families).flatMap { family in
                state.durable.rows(of: family).filter { !$0.value.isEmpty }.map { (family: family, key: $0.key) }
            }
            guard !rows.isEmpty else { return nil }
            let (family, key) = random.pick(rows)
            let index = random.next()
            let bit = random.number(in: 0...7)
            state.durable.flip(family, key, index, bit)
            state.rows.flip(family, key, index, bit)
            return family
        }
    }

    /// Flips one bit of a durable row of the chunk index, which the seed picks.
    ///
    /// - Returns: false if there is none.
    @discardableResult
    package func flipBitOfChunkIndex() -> Bool {
        let random = self.simulator.draw { SplitMix64(seed: $0.next()) }
        return self.state.withLock { state in
            var random = random
            let keys = state.durable.rows(of: .chunks).map(\.key)
            guard !keys.isEmpty else { return false }
            let key = random.pick(keys)
            let index = random.next()
            let bit = random.number(in: 0...7)
            state.durable.flip(.chunks, key, index, bit)
            state.rows.flip(.chunks, key, index, bit)
            return true
        }
    }

    /// Flips one bit of the register row that was written last.
    ///
    /// - Returns: false if there is none.
    package func flipBitOfNewestRow() -> Bool {
        let (index, bit) = self.simulator.draw { ($0.next(), $0.number(in: 0...7)) }
        return self.state.withLock { state in
            guard let key = state.newestRow, state.durable.get(.rows, key)?.isEmpty == false else { return false }
            state.durable.flip(.rows, key, index, bit)
            state.rows.flip(.rows, key, index, bit)
            return true
        }
    }

    /// What the engine would have after a crash now that loses all unsynced batches.
    package var snapshot: Snapshot { self.state.withLock { Snapshot(rows: $0.durable) } }

    /// Restores an earlier state.
    ///
    /// - Precondition: the machine is down.
    package func restore(_ snapshot: Snapshot) {
        self.state.withLock { state in
            state.durable = snapshot.rows
            state.rows = snapshot.rows
        }
    }

    /// An earlier state.
    package struct Snapshot: Sendable {
        fileprivate let rows: RowTable

        /// The sequence number of its last write.
        package var sequence: UInt64 { self.rows.sequence }
    }

    /// Removes all rows: a new engine.
    package func wipe() {
        self.state.withLock { state in
            let generation = state.generation + 1
            state = State()
            state.generation = generation
        }
    }
}

extension RowBatch {
    /// The row of a register that it writes, if it does.
    fileprivate var newestRow: [UInt8]? {
        for case .put(.rows, let key, _) in self.changes { return key }
        return nil
    }

    fileprivate var writtenBytes: Int {
        self.changes.reduce(0) { bytes, change in
            switch change {
            case .put(_, let key, let value): bytes + key.count + value.count
            case .delete(_, let key): bytes + key.count
            }
        }
    }
}

/// Cost of iterations over rows.
package struct IterationCounts: Hashable, Sendable {
    package var iterations = 0
    /// Rows that were visited.
    package var rows = 0
    /// Seeks to a row that is not the next.
    package var seeks = 0

    package init(iterations: Int = 0, rows: Int = 0, seeks: Int = 0) {
        self.iterations = iterations
        self.rows = rows
        self.seeks = seeks
    }

    package static func += (left: inout Self, right: Self) {
        left.iterations += right.iterations
        left.rows += right.rows
        left.seeks += right.seeks
    }

    package static func - (left: Self, right: Self) -> Self {
        Self(
            iterations: left.iterations - right.iterations,
            rows: left.rows - right.rows,
            seeks: left.seeks - right.seeks
        )
    }
}
