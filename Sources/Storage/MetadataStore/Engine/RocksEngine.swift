import NIOPosix
package import Runtime
import Synchronization

/// Key-value engine of production: RocksDB through its C interface.
///
/// Group commit: one thread writes all waiting batches as one, with one sync of the log if any of them must be durable;
/// batches that arrive during a sync share the next. Reads answered from memory, the page cache included, run on the
/// caller's thread and take microseconds; reads of the disk, and scans, run on reader threads.
///
/// After a failed write, or any damage found, the engine refuses all calls: the state on disk is unknown. A full disk
/// is no such failure: reads go on, and RocksDB resumes writes within 5 s once there is space.
/// Source: docs/decisions/0002-metadata-engine.md.
package final class RocksEngine: KeyValueEngine {
    fileprivate static let closed = EngineError.failed("closed")
    /// Maximum number of batches in one write.
    private static let groupBatchesMax = 1_024
    /// Maximum number of calls between two of ``trimIfIdle()`` with which the engine counts as idle.
    ///
    /// Large bodies need some hundred a second, small objects thousands.
    static let idleCallsMax = 2_000
    /// Smallest memtable that an idle engine flushes (2 MiB): each flush adds a table to compact.
    private static let flushedBytesMin = 2 << 20
    /// Idle checks in a row after which blocks are evicted: a pause between bursts keeps them.
    static let evictionChecks = 5
    /// Maximum bytes evicted then (24 MiB): a cache that was configured larger keeps nearly all.
    private static let evictedBytesMax = 24 << 20
    /// Maximum bytes that one compaction writes (2 GiB): 25 tables of 64 MiB, and a full level 0.
    private static let compactionBytesMax = 2 << 30

    fileprivate struct Waiter {
        let batch: RowBatch
        let isDurable: Bool
        let wakeup: Wakeup<EngineError?>
    }

    fileprivate struct State {
        var waiting: [Waiter] = []
        var isWriterScheduled = false
        var failure: EngineError?
        var syncCount = 0
        /// The syncs in a row that were slow, and the shortest of them.
        var slowSyncs: (count: Int, shortest: Duration)?
        var syncedSequence: UInt64 = 0
        /// Calls in flight.
        var callCount = 0
        /// Calls since the last ``RocksEngine/trimIfIdle()``.
        var recentCallCount = 0
        /// Consecutive calls of it that have found the engine idle.
        var idleChecks = 0
        var closing: Wakeup<Void>?
    }

    /// A spinning disk needs one rotation for a sync at least, and an SSD a fraction of that.
    private static let slowSync = Duration.milliseconds(8)
    /// An SSD may have fewer slow syncs in a row while it is busy.
    private static let slowSyncsMin = 32

    private let database: RocksDatabase
    private let writer: NIOThreadPool
    private let readers: NIOThreadPool
    private let budget: MemoryLimiter
    /// Called after each sync of the log with the number of durable commits that it served.
    private let onSync: @Sendable (Int) -> Void
    /// Times the syncs.
    private let time: (any TimeSource)?
    private let makeRoom: @Sendable (Int) -> Bool
    private let state = Mutex(State())

    /// Opens the engine in a directory of its own; creates it if it is missing.
    ///
    /// Blocks the thread. `onSync` is called after each sync of the log with the number of durable commits that it
    /// served. `makeRoom` is called before each write with its bytes, and returns whether the disk has space for them;
    /// if not, the write fails and RocksDB never sees it.
    ///
    /// - Throws: ``EngineError/failed(_:)`` if another process has it open, or if it is damaged.
    package init(
        path: String,
        settings: RocksSettings = RocksSettings(),
        time: (any TimeSource)? = nil,
        makeRoom: @escaping @Sendable (Int) -> Bool = { _ in true },
        onSync: @escaping @Sendable (Int) -> Void = { _ in }
    ) throws(EngineError) {
        self.database = try RocksDatabase(path: path, settings: settings)
        self.writer = NIOThreadPool(numberOfThreads: 1)
        self.readers = NIOThreadPool(numberOfThreads: settings.readerCount)
        self.budget = MemoryLimiter(bytes: settings.waitingBytesMax)
        self.onSync = onSync
        self.time = time
        self.makeRoom = makeRoom
        self.state.withLock { $0.syncedSequence = self.database.sequence }
        self.writer.start()
        self.readers.start()
    }

    /// Closes the database if ``close()`` was not called; blocks until RocksDB's threads end.
    deinit {
        guard self.state.withLock({ $0.failure != Self.closed }) else { return }
        self.database.close()
        self.readers.shutdownGracefully { _ in }
        self.writer.shutdownGracefully { _ in }
    }

    package var syncCount: Int { self.state.withLock { $0.syncCount } }

    package var slowSyncTime: Duration? {
        self.state.withLock { $0.slowSyncs }.flatMap {
            $0.count >= Self.slowSyncsMin ? $0.shortest : nil
        }
    }

    package var syncedSequence: UInt64 { self.state.withLock { $0.syncedSequence } }

    /// A compaction writes its new tables before it deletes the old ones.
    package func headroomBytes() async -> UInt64 {
        guard (try? self.enter()) != nil else { return 0 }
        defer { self.leave() }
        let bytes = try? await Self.run(on: self.readers) { [database] in database.tableBytes }
        return UInt64(min(bytes ?? 0, Self.compactionBytesMax))
    }

    package func compact() async throws(EngineError) {
        try self.enter()
        defer { self.leave() }
        try await Self.run(on: self.readers) { [database] in
            for family in ColumnFamily.allCases { database.compact(family) }
        }
    }

    /// Bytes in the block cache.
    ///
    /// - Precondition: the engine is not closed.
    var cachedBytes: Int { self.database.cachedBytes }

    /// Commits that wait for the writer thread.
    package var waitingCount: Int { self.state.withLock { $0.waiting.count } }

    package func get(_ family: ColumnFamily, _ key: [UInt8]) async throws(EngineError) -> [UInt8]? {
        try self.enter()
        defer { self.leave() }
        do throws(EngineError) {
            switch try self.database.tryGet(family, key) {
            case .known(let value): return value
            case .wouldBlock: break
            }
            let database = self.database
            return try await Self.run(on: self.readers) { () throws(EngineError) in
                try database.get(family, key)
            }
        } catch {
            throw self.failed(error)
        }
    }

    package func tryGet(_ family: ColumnFamily, _ key: [UInt8]) -> RowLookup {
        do throws(EngineError) {
            try self.enter()
            defer { self.leave() }
            return try self.database.tryGet(family, key)
        } catch {
            // The next `get` throws it.
            _ = self.failed(error)
            return .wouldBlock
        }
    }

    package func iterate<State: Sendable>(
        _ family: ColumnFamily,
        from start: [UInt8],
        to end: [UInt8]?,
        _ state: State,
        visit: @escaping @Sendable (inout State, RawSpan, RawSpan) -> IterationStep
    ) async throws(EngineError) -> State {
        try self.enter()
        defer { self.leave() }
        // Seeking with the end before the start is an error to RocksDB.
        if let end, !start.lexicographicallyPrecedes(end) { return state }
        let database = self.database
        do throws(EngineError) {
            return try await Self.run(on: self.readers) { () throws(EngineError) in
                var state = state
                try database.iterate(family, from: start, to: end) { visit(&state, $0, $1) }
                return state
            }
        } catch {
            throw self.failed(error)
        }
    }

    package func commit(_ batch: RowBatch, durable: Bool) async throws(EngineError) {
        try self.enter()
        defer { self.leave() }
        let bytes = min(batch.byteCount, self.budget.total)
        await self.budget.take(bytes)
        defer { self.budget.release(bytes) }
        let failure = await suspended { (wakeup: Wakeup<EngineError?>) in
            let mustSchedule = self.state.withLock { state in
                state.waiting.append(Waiter(batch: batch, isDurable: durable, wakeup: wakeup))
                defer { state.isWriterScheduled = true }
                return !state.isWriterScheduled
            }
            // Not cancelled before `close` has seen every call leave.
            if mustSchedule { self.writer.submit { _ in self.writeWaiting() } }
        }
        if let failure { throw failure }
    }

    /// Frees memory if the engine has been nearly idle since the last call; call it every few seconds.
    ///
    /// Flushes large memtables, which RocksDB would keep until they are full. Once in a longer idle period it also
    /// evicts the oldest blocks from the cache.
    package func trimIfIdle() async throws(EngineError) {
        let idleChecks = self.state.withLock { state in
            let isIdle = state.recentCallCount <= Self.idleCallsMax
            state.idleChecks = isIdle ? state.idleChecks + 1 : 0
            state.recentCallCount = 0
            return state.idleChecks
        }
        guard idleChecks > 0 else { return }
        try self.enter()
        defer { self.leave() }
        let database = self.database
        do throws(EngineError) {
            try await Self.run(on: self.readers) { () throws(EngineError) in
                for family in ColumnFamily.allCases where database.memtableBytes(family) >= Self.flushedBytesMin {
                    try database.flush(family)
                }
                if idleChecks == Self.evictionChecks { database.evict(Self.evictedBytesMax) }
            }
        } catch {
            throw self.failed(error)
        }
    }

    /// Waits for the calls in flight, then closes the database; later calls fail.
    package func close() async {
        let isFirst = self.state.withLock { state in
            defer { state.failure = Self.closed }
            return state.failure != Self.closed
        }
        guard isFirst else { return }
        self.database.stopCompactions()
        await suspended { (wakeup: Wakeup<Void>) in
            let isQuiet = self.state.withLock { state in
                if state.callCount > 0 { state.closing = wakeup }
                return state.callCount == 0
            }
            if isQuiet { wakeup.resume() }
        }
        let database = self.database
        await suspended { (wakeup: Wakeup<Void>) in
            self.writer.submit { _ in
                database.close()
                wakeup.resume()
            }
        }
        // Errors only say that a pool was shut down already.
        try? await self.readers.shutdownGracefully()
        try? await self.writer.shutdownGracefully()
    }
}

extension RocksEngine {
    /// Runs on the writer thread until no batch waits.
    private func writeWaiting() {
        while true {
            let (group, failure) = self.state.withLock { state in
                let count = min(state.waiting.count, Self.groupBatchesMax)
                let group = Array(state.waiting.prefix(count))
                state.waiting.removeFirst(count)
                if group.isEmpty { state.isWriterScheduled = false }
                return (group, state.isBroken ? state.failure : nil)
            }
            if group.isEmpty { return }
            let error = failure ?? self.write(group)
            for waiter in group { waiter.wakeup.resume(returning: error) }
        }
    }

    private func write(_ group: [Waiter]) -> EngineError? {
        let durableCount = group.count { $0.isDurable }
        guard self.makeRoom(group.reduce(0) { $0 + $1.batch.byteCount }) else { return .full }
        do throws(EngineError) {
            if durableCount > 0 { self.state.withLock { $0.syncCount += 1 } }
            let start = self.time?.now
            try self.database.write(group.map(\.batch), durable: durableCount > 0)
            guard durableCount > 0 else { return nil }
            // No other thread writes.
            let sequence = self.database.sequence
            let time = start.flatMap { self.time?.now.elapsed(since: $0) } ?? .zero
            self.state.withLock { state in
                let (count, shortest) = state.slowSyncs ?? (0, time)
                state.syncedSequence = sequence
                state.slowSyncs = time < Self.slowSync ? nil : (count + 1, min(shortest, time))
            }
            self.onSync(durableCount)
            return nil
        } catch {
            return self.failed(error)
        }
    }

    private func enter() throws(EngineError) {
        let failure: EngineError? = self.state.withLock { state in
            if state.failure == nil { state.callCount += 1 }
            state.recentCallCount += 1
            return state.failure
        }
        if let failure { throw failure }
    }

    private func leave() {
        let closing: Wakeup<Void>? = self.state.withLock { state in
            state.callCount -= 1
            guard state.callCount == 0 else { return nil }
            defer { state.closing = nil }
            return state.closing
        }
        closing?.resume()
    }

    /// Takes the engine out of service, unless the disk is full.
    private func failed(_ error: EngineError) -> EngineError {
        if error != .full {
            self.state.withLock { state in state.failure = state.failure ?? error }
        }
        return error
    }

    private static func run<Value: Sendable>(
        on pool: NIOThreadPool,
        _ work: @escaping @Sendable () throws(EngineError) -> Value
    ) async throws(EngineError) -> Value {
        let result = await suspended { (wakeup: Wakeup<Result<Value, EngineError>>) in
            pool.submit { _ in
                do throws(EngineError) {
                    wakeup.resume(returning: .success(try work()))
                } catch {
                    wakeup.resume(returning: .failure(error))
                }
            }
        }
        return try result.get()
    }
}

extension RocksEngine.State {
    /// Closing lets calls in flight finish; a failure does not.
    fileprivate var isBroken: Bool { self.failure != nil && self.failure != RocksEngine.closed }
}

extension RowBatch {
    /// Approximate size in memory, in bytes.
    var byteCount: Int {
        self.changes.reduce(0) { bytes, change in
            switch change {
            case .put(_, let key, let value): bytes + key.count + value.count + 32
            case .delete(_, let key): bytes + key.count + 32
            }
        }
    }
}
