import Runtime
import StoreModel
import Synchronization

/// The reads, or the writes, of one disk: their memory, and how long their callers wait.
///
/// Problem: a request that waits for a disk holds memory and locks of the whole node. Idea: the disk's part of the
/// request runs in a task that holds only the disk's memory, and the caller leaves it behind when the disk stalls.
/// Invariant: at most ``waitersMax`` callers wait for the data disks that are stalled, and no request for one that
/// is overdue.
///
/// Source: docs/protocol/disks.md.
final class DiskQueue: Sendable {
    /// How long a caller waits for a data disk that does not answer.
    enum Patience: Sendable {
        /// Until it is stalled; the caller has an alternative.
        case short
        /// Until it is overdue.
        case long
        /// Until it is out of service; the caller does not begin while it is stalled.
        ///
        /// A disk may need half a minute to report a bad sector. Background work that left earlier would read that
        /// sector again and again, and never get past it.
        case untilFailure
    }

    private struct Waiter {
        let number: UInt64
        let patience: Patience
        /// Ends the caller's wait with an error; nil if the caller does the work itself.
        let abort: (@Sendable () -> Void)?
    }

    private struct State {
        /// Oldest first.
        var waiters: [Waiter] = []
        var lastNumber: UInt64 = 0
        /// This disk's part of ``DiskQueue/waitersMax``.
        var waitersMax = DiskQueue.waitersMax

        func admits(_ patience: Patience, behind others: Int, at response: DiskMonitor.Response) -> Bool {
            response == .timely || response == .stalled && patience == .long && others < self.waitersMax
        }
    }

    /// The callers that may wait for stalled disks: a quarter of the requests of a node.
    ///
    /// With fewer, one long sync of a busy disk would fail requests.
    static let waitersMax = 256
    /// The least memory that a request takes, in bytes, which bounds the operations in flight.
    private static let requestBytesMin = 128 << 10

    private let monitor: DiskMonitor
    private let scheduler: DiskScheduler
    /// What each request costs the disk besides its bytes; see ``DiskShares``.
    private let overhead: Int
    private let memory: MemoryLimiter
    private let state = Mutex(State())

    init(bytes: Int, overhead: Int, monitor: DiskMonitor, scheduler: DiskScheduler) {
        self.monitor = monitor
        self.scheduler = scheduler
        self.overhead = overhead
        self.memory = MemoryLimiter(bytes: bytes)
    }

    /// Runs `work` once its priority may use the disk, and the disk has memory for it.
    ///
    /// - Parameters:
    ///   - bytes: the size of what it reads or writes; with 0 it waits for no memory.
    ///   - priority: see ``DiskScheduler``.
    ///   - patience: has no effect on the disk of the data directory.
    ///   - work: must take no lock that other disks need.
    ///   - abandoned: gets the result of work that has succeeded after its caller has left.
    /// - Returns: the result of `work`.
    /// - Throws: the error of `work`, or ``ChunkStoreError/busy`` if the caller leaves.
    func run<Value: Sendable>(
        bytes: Int,
        priority: IOPriority,
        patience: Patience,
        _ work: @escaping @Sendable () async throws(ChunkStoreError) -> Value,
        abandoned: @escaping @Sendable (Value) async -> Void = { _ in }
    ) async throws(ChunkStoreError) -> Value {
        guard self.monitor.failsAlone else {
            guard let number = self.enter(.long, abort: nil) else { throw .busy }
            defer { self.leave(number) }
            return try await self.schedule(bytes: bytes, priority: priority, work)
        }
        let result = await suspended { (wakeup: Wakeup<Result<Value, ChunkStoreError>>) in
            let abort: @Sendable () -> Void = { wakeup.resume(returning: .failure(.busy)) }
            guard let number = self.enter(patience, abort: abort) else { return abort() }
            let task = self.monitor.environment.background.run {
                do throws(ChunkStoreError) {
                    let value = try await self.schedule(bytes: bytes, priority: priority) {
                        () async throws(ChunkStoreError) in
                        guard self.isWaiting(number) else { throw .busy }
                        return try await work()
                    }
                    guard self.leave(number) else { return await abandoned(value) }
                    wakeup.resume(returning: .success(value))
                } catch {
                    if self.leave(number) { wakeup.resume(returning: .failure(error)) }
                }
            }
            if task == nil, self.leave(number) { abort() }
        }
        return try result.get()
    }

    private func schedule<Value>(
        bytes: Int,
        priority: IOPriority,
        _ work: () async throws(ChunkStoreError) -> Value
    ) async throws(ChunkStoreError) -> Value {
        let cost = bytes == 0 ? Limit.seekBytes : bytes + self.overhead
        return try await self.scheduler.run(priority, cost: cost) { () async throws(ChunkStoreError) in
            guard bytes > 0 else { return try await work() }
            let share = min(max(bytes, Self.requestBytesMin), self.memory.total)
            await self.memory.take(share)
            defer { self.memory.release(share) }
            return try await work()
        }
    }

    /// Ends the waits that a disk in this state must not have, if so many disks are stalled.
    func shed(at response: DiskMonitor.Response, sharingWith stalledDisks: Int) {
        guard self.monitor.failsAlone else { return }
        let ended = self.state.withLock { state in
            state.waitersMax = Self.waitersMax / stalledDisks
            var kept: [Waiter] = []
            var ended: [Waiter] = []
            for waiter in state.waiters {
                let mayWait =
                    waiter.patience == .untilFailure && response < .dead
                    || state.admits(waiter.patience, behind: kept.count, at: response)
                if mayWait { kept.append(waiter) } else { ended.append(waiter) }
            }
            state.waiters = kept
            return ended
        }
        for waiter in ended { waiter.abort?() }
    }

    /// - Returns: the number of the waiter; nil if it is refused.
    private func enter(_ patience: Patience, abort: (@Sendable () -> Void)?) -> UInt64? {
        let response = self.monitor.response
        return self.state.withLock { state in
            guard state.admits(patience, behind: state.waiters.count, at: response) else { return nil }
            state.lastNumber += 1
            state.waiters.append(Waiter(number: state.lastNumber, patience: patience, abort: abort))
            return state.lastNumber
        }
    }

    private func isWaiting(_ number: UInt64) -> Bool {
        self.state.withLock { $0.waiters.contains { $0.number == number } }
    }

    /// - Returns: false if the wait has been ended already.
    @discardableResult
    private func leave(_ number: UInt64) -> Bool {
        self.state.withLock { state in
            guard let index = state.waiters.firstIndex(where: { $0.number == number }) else { return false }
            state.waiters.remove(at: index)
            return true
        }
    }
}
