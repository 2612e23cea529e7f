import Logging
import Runtime
import Synchronization

/// Times the operations of one disk, notices when it hangs, and ends their waits when it fails.
///
///     timely ── 2 s ──► stalled ── 6 s ──► overdue ── 52 s ──► dead
///        ▲─────────────────┴──────────────────┘ the oldest operation ends
///
/// An operation's time counts from when it is the oldest one in flight. So a long queue on a healthy disk is no stall,
/// and one bad sector is, although the cache answers other reads. Source: docs/protocol/disks.md.
final class DiskMonitor: Sendable {
    enum Response: Comparable, Sendable {
        case timely, stalled, overdue, dead
    }

    private struct Operation {
        let number: UInt64
        /// Ends the caller's wait with an error; nil if the caller executes the operation itself.
        let abort: (@Sendable () -> Void)?
    }

    private struct Observer {
        let call: @Sendable (Response) -> Void
    }

    private struct State {
        /// Oldest first.
        var running: [Operation] = []
        var lastNumber: UInt64 = 0
        /// When the oldest operation became that, and the ticks of the watchdog since then.
        var oldestSince = MonotonicInstant.zero
        var oldestTicks = 0
        var isWatched = false
        var isClosed = false
        var latency = DiskLatency()
        var observer: Observer?
        /// The times of the last ``DiskMonitor/recentSyncs`` syncs.
        var syncTimes: [Duration] = []
    }

    /// What each operation throws once the disk is given up: ETIMEDOUT of Linux.
    static let failure = DiskError.failed(operation: "the wait for the disk", errno: 110)

    /// The watchdog counts ticks and not time, so that a suspended process blames no disk.
    private static let tick = Duration.milliseconds(100)
    private static let stalledTicks = 20
    /// This is less than the timeout of a chunk request, so that the caller learns the reason.
    private static let overdueTicks = 80
    private static let deadTicks = 600
    private static let recentSyncs = 3

    /// False for the disk of the data directory, without which the node cannot go on.
    let failsAlone: Bool
    let environment: Environment
    private let path: String
    private let logger: Logger
    private let stallLog: LogLimiter
    private let state = Mutex(State())

    init(of path: String, failsAlone: Bool, environment: Environment, logger: Logger) {
        self.path = path
        self.logger = logger
        self.stallLog = LogLimiter(environment.time, messagesMax: 1)
        self.failsAlone = failsAlone
        self.environment = environment
    }

    /// Sets what the watchdog calls at each tick at which the disk is not timely.
    func observe(_ observer: @escaping @Sendable (Response) -> Void) {
        self.state.withLock { $0.observer = Observer(call: observer) }
    }

    /// At most ``Response/stalled`` unless the disk ``failsAlone``.
    var response: Response {
        let ticks = self.state.withLock { $0.oldestTicks }
        guard ticks >= Self.stalledTicks else { return .timely }
        guard self.failsAlone, ticks >= Self.overdueTicks else { return .stalled }
        return ticks < Self.deadTicks ? .overdue : .dead
    }

    /// The operations that have ended lately, and how long the oldest one in flight has taken.
    var latency: (ended: DiskLatency, running: Duration) {
        let now = self.environment.time.now
        return self.state.withLock { state in
            state.latency.advance(to: now)
            let running = state.running.isEmpty ? .zero : now.elapsed(since: state.oldestSince)
            return (state.latency, running)
        }
    }

    /// The shortest time that one of the last syncs has taken; zero before there were enough.
    var syncTime: Duration {
        self.state.withLock {
            $0.syncTimes.count == Self.recentSyncs ? $0.syncTimes.min() ?? .zero : .zero
        }
    }

    func recordSync(since start: MonotonicInstant) {
        let time = self.environment.time.now.elapsed(since: start)
        self.state.withLock { state in
            if state.syncTimes.count == Self.recentSyncs { state.syncTimes.removeFirst() }
            state.syncTimes.append(time)
        }
    }

    /// Executes one operation of the disk.
    ///
    /// A system call cannot be interrupted. So the operation of a disk that fails alone has a task of its own, which
    /// the caller can leave behind.
    ///
    /// - Throws: the operation's error, or ``failure`` after ``close()``. The operation may still take effect then.
    func run<Value: Sendable>(
        _ operation: @escaping @Sendable () async throws(DiskError) -> Value
    ) async throws(DiskError) -> Value {
        guard self.failsAlone else {
            guard let number = self.begin(abort: nil) else { throw Self.failure }
            defer { self.end(number) }
            return try await operation()
        }
        let result = await suspended { (wakeup: Wakeup<Result<Value, DiskError>>) in
            let abort: @Sendable () -> Void = { wakeup.resume(returning: .failure(Self.failure)) }
            guard let number = self.begin(abort: abort) else { return abort() }
            let task = self.environment.background.run {
                let result: Result<Value, DiskError>
                do throws(DiskError) { result = .success(try await operation()) } catch {
                    result = .failure(error)
                }
                if self.end(number) { wakeup.resume(returning: result) }
            }
            if task == nil, self.end(number) { abort() }
        }
        return try result.get()
    }

    /// Gives the disk up: the operations in flight and all later ones throw ``failure``.
    func close() {
        let running = self.state.withLock { state in
            defer { state.running = [] }
            state.isClosed = true
            state.oldestTicks = 0
            return state.running
        }
        for operation in running { operation.abort?() }
    }

    /// - Returns: the number of the operation; nil if the disk is given up.
    private func begin(abort: (@Sendable () -> Void)?) -> UInt64? {
        let now = self.environment.time.now
        let (number, needsWatchdog): (UInt64?, Bool) = self.state.withLock { state in
            guard !state.isClosed else { return (nil, false) }
            if state.running.isEmpty { state.oldestSince = now }
            state.lastNumber += 1
            state.running.append(Operation(number: state.lastNumber, abort: abort))
            defer { state.isWatched = true }
            return (state.lastNumber, !state.isWatched)
        }
        if needsWatchdog { self.environment.background.runLong { await self.watch() } }
        return number
    }

    /// - Returns: false if the wait of the operation's caller has been ended already.
    @discardableResult
    private func end(_ number: UInt64) -> Bool {
        let now = self.environment.time.now
        return self.state.withLock { state in
            guard let index = state.running.firstIndex(where: { $0.number == number }) else { return false }
            state.running.remove(at: index)
            guard index == 0 else { return true }
            state.latency.record(now.elapsed(since: state.oldestSince), at: now)
            state.oldestSince = now
            state.oldestTicks = 0
            return true
        }
    }

    /// The watchdog, which runs as long as it finds an operation in flight.
    private func watch() async {
        while true {
            await self.environment.time.sleep(for: Self.tick)
            let (isWatched, observer) = self.state.withLock { state in
                state.isWatched = !state.running.isEmpty && !Task.isCancelled
                if state.isWatched { state.oldestTicks += 1 }
                return (state.isWatched, state.observer)
            }
            guard isWatched else { return }
            let response = self.response
            guard response > .timely else { continue }
            if self.stallLog.admit() != nil {
                self.logger.warning(
                    "disk does not answer: check its health (smartctl, kernel log)",
                    metadata: ["disk.path": "\(self.path)"]
                )
            }
            observer?.call(response)
            if response == .dead { self.close() }
        }
    }
}
