import Content
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel
import Synchronization

/// Sends one bucket to its target: it counts the bucket's pending replications, and passes their keys to
/// ``KeyReplicator``.
///
/// Small keys, large keys and failed keys each have their own queue, called a lane, so that no kind waits behind
/// another.
final class BucketReplicator: Sendable {
    /// Limits the keys that this node sends to one remote at a time, for all its buckets together.
    ///
    /// A bucket with a bandwidth limit has separate slots, because its keys occupy a slot while they wait for
    /// bandwidth.
    struct Slots {
        let small = AsyncSemaphore(permits: 40)
        let large = AsyncSemaphore(permits: 4)

        func of(_ pending: PendingReplication) -> AsyncSemaphore {
            pending.isLarge ? self.large : self.small
        }
    }

    /// The separate queues in which a bucket's keys wait to be replicated.
    ///
    /// Keys that have not failed are in `large` if they have more than one chunk's worth of bytes to send, and
    /// otherwise in `small`. Keys whose replication has failed are in `failed`, or in `changed` if they have changed
    /// since the failure.
    fileprivate enum Lane { case small, large, failed, changed }

    /// A summary of one listing of the pending replications that have never failed.
    ///
    /// `began` is when the listing started, and `count` has the totals for the backlog. `order` has the times of the
    /// unsent writes, from which `countFailed()` decides which deletions must wait.
    private struct WaitingList {
        let began: MonotonicInstant
        var order: DeletionOrder
        var count = ReplicationBacklog.Count()
    }

    /// The workers of a sender, by their names in `triolet workers`.
    private enum Loop: String, CaseIterable {
        case waiting = "replicate-changes"
        case failed = "replicate-failed-keys"
        case resync = "resync-target"
        case rounds = "take-recovery-points"
    }

    private struct LoopWorker: Worker {
        let loop: Loop
        let sender: BucketReplicator

        var name: String { self.loop.rawValue }
        var retryPauseMax: Duration { self.sender.link.interval * 4 }
        /// A failing background loop of a bucket's sender raises no worker warning, because the bucket's replication
        /// report already warns of the same error.
        var warnsOfFailures: Bool { false }

        func step() async throws -> NextStep { try await self.sender.step(of: self.loop) }
    }

    private struct State {
        var backlog: ReplicationBacklog
        var errors: [Loop: String] = [:]
        var lanes: Set<Lane> = []
        /// The keys that are being sent, each with its task; the task is nil for a moment while it starts.
        var active: [ObjectKey: Task<Void, Never>?] = [:]
        var workers: Task<Void, Never>?
        var gate: DeletionGate
        var waiting: WaitingList?
        /// The result of the last listing of the pending replications that have failed before; nil until the first such
        /// listing.
        ///
        /// `count` has the totals, `at` is when the listing ended, and `entries` is the number of pending replications
        /// that it returned.
        var failed: (count: ReplicationBacklog.Count, at: MonotonicInstant, entries: Int)?
        /// The time, in microseconds, from which deletions must wait because an earlier write has failed to replicate.
        ///
        /// The value is `UInt64.max` if no failed write holds deletions back. Each count of the failed keys updates it.
        var heldFrom = UInt64.max
        var needsDecision = false
        /// When the sender has last checked a sample of objects at the target; nil after an outage.
        var sampled: MonotonicInstant?
        /// When failed keys were last retried, and the pause until the next retry, which grows exponentially.
        var retry: (at: MonotonicInstant, pause: Duration) = (.zero, .zero)
    }

    /// The time between two checks of sample objects at the target, in multiples of ``ReplicatorSettings/interval``.
    private static let sampleIntervals = 120

    let link: TargetLink
    let slots: Slots
    private let resync: BucketResync
    /// Creates the recovery points; nil if the replication has none.
    private let rounds: RecoveryRounds?
    private let state: Mutex<State>

    init(_ link: TargetLink, slots: Slots) {
        self.link = link
        self.slots = slots
        self.resync = BucketResync(link)
        self.rounds = link.rules.hasPoints ? RecoveryRounds(link, slots: slots) : nil
        self.state = Mutex(
            State(
                backlog: ReplicationBacklog(of: link.name, by: link.rules),
                gate: DeletionGate(by: link.rules),
                sampled: link.time.now
            )
        )
    }

    private var background: any Background { self.link.metadata.environment.background }

    /// What the target lacks, by the sender's last counts.
    var backlog: ReplicationBacklog {
        self.state.withLock { state in
            var backlog = state.backlog
            backlog.count = state.failed.flatMap { state.waiting?.count.adding($0.count) }
            backlog.contact = self.link.contact
            backlog.rounds = self.rounds?.progress.rounds
            // A sender that has stopped because the rules have changed reports no errors, since those only come from
            // its cancellation.
            guard !self.link.isStopped else { return backlog }
            backlog.pointObstacle = self.rounds?.progress.obstacle
            backlog.error =
                self.link.error ?? self.rounds?.progress.error ?? Loop.allCases.compactMap { state.errors[$0] }.first
                ?? backlog.count?.error
            return backlog
        }
    }

    func start() {
        let workers = Loop.allCases.filter { $0 != .rounds || self.rounds != nil }.map {
            LoopWorker(loop: $0, sender: self)
        }
        let task = self.background.runLong { await self.link.replicator.runner.run(workers, for: self.link.name.text) }
        self.state.withLock { state in
            assert(state.workers == nil, "A sender starts once.")
            state.workers = task
        }
    }

    /// Stops the sender's workers, and cancels the transfers in progress.
    func stop() {
        self.link.stop()
        let tasks = self.state.withLock {
            [$0.workers] + $0.active.sorted { $0.key < $1.key }.map(\.value)
        }
        for task in tasks { task?.cancel() }
    }

    /// Runs one step of one of this sender's background loops, records its error, and returns when that loop should run
    /// again.
    ///
    /// If the step finds that the bucket's replication rules have changed since this sender started, all loops of the
    /// sender are stopped.
    private func step(of loop: Loop) async throws -> NextStep {
        let result: Result<Duration, any Error>
        do { result = .success(try await self.work(of: loop)) } catch { result = .failure(error) }
        guard !self.link.isStopped, !Task.isCancelled else {
            self.stop()
            return .never
        }
        self.state.withLock { state in
            state.errors[loop] = if case .failure(let error) = result { "\(error)" } else { nil }
        }
        return .after(try result.get())
    }

    /// Runs one step of one of the sender's background loops.
    ///
    /// Depending on `loop`, it counts the waiting keys, counts the failed keys, advances the work on the next recovery
    /// point, or compares one page of keys with the target (a resync).
    ///
    /// - Returns: the pause before the next step.
    private func work(of loop: Loop) async throws -> Duration {
        let interval = self.link.interval
        guard !self.link.isStopped else { return .zero }
        switch loop {
        case .waiting:
            // The pause grows by one interval for every 2,000 pending replications, so that listing a long backlog does
            // not put much load on the cluster.
            return try await interval * (1 + self.countWaiting() / 2_000)
        case .failed:
            if self.isFailedCountDue { try await self.countFailed() }
            return interval / 2
        case .rounds: return try await self.advanceRound() ? .zero : interval
        case .resync: return try await self.compare() ? .zero : interval * 4
        }
    }

    /// Takes the next step towards a recovery point.
    ///
    /// - Returns: whether the round can take a further step at once.
    private func advanceRound() async throws -> Bool {
        guard let rounds = self.rounds else { return false }
        let wasFlowing = rounds.phase == .flowing
        let hasAdvanced = try await rounds.step(
            count: self.backlog.count,
            isIdle: self.state.withLock { $0.active.isEmpty }
        )
        // While a recovery point is being created, newer changes are not sent. That has just ended, so sending resumes
        // at once for small and large objects. Otherwise it would wait for the next count of the pending keys, which
        // may be far off if there are many.
        if !wasFlowing, rounds.phase == .flowing {
            self.open(.small)
            self.open(.large)
        }
        return hasAdvanced
    }

    /// Probes the target, and compares one page of keys if a resync is running or due.
    ///
    /// - Returns: whether the resync has further keys.
    private func compare() async throws -> Bool {
        let bucket = try await self.link.bucket(isFresh: true)
        let progress = bucket.settings.resync(of: self.link.rules)
        self.state.withLock { $0.backlog.resync = progress }
        guard !self.link.rules.isPaused else { return false }
        // The resync waits until the target has begun the current epoch, because until then the target may still accept
        // requests of an earlier epoch.
        guard bucket.phase(of: self.link.rules) != .closed else {
            await self.link.time.sleep(for: self.link.interval)
            return true
        }
        let now = self.link.time.now
        let readsSample = self.state.withLock { state in
            if self.link.error != nil { state.sampled = nil }
            let pause = self.link.interval * Self.sampleIntervals
            return state.sampled.map { now.elapsed(since: $0) >= pause } ?? true
        }
        do {
            guard try await self.resync.verify(bucket, readsSample: readsSample) else { return true }
            if readsSample { self.state.withLock { $0.sampled = now } }
        } catch let error as RemoteError where error.problem != .sourceDenied && progress.finished == nil {
            // The initial sync goes on while the target is down: it only marks keys as pending, which lets the status
            // show the lag.
        }
        if progress.position?.isEmpty == true, progress.finished != nil {
            self.state.withLock { $0.retry = (.zero, .zero) }
        }
        return try await self.resync.advance(progress, of: bucket)
    }

    /// Counts the pending replications that have never failed, and starts sending those that are due.
    ///
    /// Each pending replication belongs to a lane, which is a queue such as that for small or for large objects. A
    /// background pass is started for each lane that has a due key.
    private func countWaiting() async throws -> Int {
        let began = self.link.time.now
        let progress = try await self.link.bucket().settings.resync(of: self.link.rules)
        var list = WaitingList(began: began, order: self.resync.deletionOrder(at: progress))
        var entries = 0
        let unreadable = try await self.forEachPending(failed: false) { key, pending in
            entries += 1
            self.add(pending, of: key, to: &list.count, and: &list.order)
            if self.isDue(pending, of: key) { self.open(pending.lane) }
        }
        list.count.unreadable = unreadable
        if unreadable != nil { list.order.addUnreadableKey() }
        self.state.withLock { [list] in $0.waiting = list }
        return entries
    }

    /// Whether it is time to count the keys whose replication has failed again.
    ///
    /// The more entries the last count has read, the longer the pause. The pause is much shorter while deletions are
    /// waiting, because the count also decides which deletions may be sent.
    private var isFailedCountDue: Bool {
        self.state.withLock { state in
            guard let waiting = state.waiting else { return false }
            guard let last = state.failed else { return true }
            let isUrgent = waiting.order.isNeeded || state.needsDecision
            let intervals = isUrgent ? last.entries / 2_000 : 4 + last.entries / 200
            return self.link.time.now.elapsed(since: last.at) >= self.link.interval * intervals
        }
    }

    /// Counts the pending replications that have failed before, and updates which deletions are held back (rule
    /// REPL-7).
    ///
    /// A deletion must wait for the bucket's earlier writes, so the decision uses both these failed entries and the
    /// last listing of the entries that have not failed (`state.waiting`).
    private func countFailed() async throws {
        guard let waiting = self.state.withLock({ $0.waiting }) else { return }
        var order = waiting.order
        var count = ReplicationBacklog.Count()
        var entries = 0
        let unreadable = try await self.forEachPending(failed: true) { key, pending in
            entries += 1
            self.add(pending, of: key, to: &count, and: &order)
            if pending.problem == nil, self.isDue(pending, of: key) { self.open(.changed) }
        }
        count.unreadable = unreadable
        if unreadable != nil { order.addUnreadableKey() }
        let now = self.link.time.now
        let isRetryDue = self.state.withLock { [count, entries, order] state in
            if count.oldest != state.failed?.count.oldest || count.failed == 0 {
                state.retry.pause = .zero
            }
            state.failed = (count, now, entries)
            state.heldFrom = order.heldFrom
            state.needsDecision = order.isNeeded
            guard count.failed > 0, now.elapsed(since: state.retry.at) >= state.retry.pause else { return false }
            let pause = state.retry.pause * 2 + self.link.interval * 4
            state.retry = (now, min(pause, self.link.replicator.settings.retryPauseMax))
            return true
        }
        if isRetryDue { self.open(.failed) }
        guard order.isNeeded else { return }
        let copies = try await self.link.replicator.unsentCopies.sources(for: self.link, since: waiting.began)
        self.state.withLock { [order] in
            $0.gate.update(
                order,
                copies: copies,
                listed: waiting.began...now,
                at: self.link.wallTime,
                isTargetUp: self.link.error == nil
            )
        }
    }

    private func add(
        _ pending: PendingReplication,
        of key: ObjectKey,
        to count: inout ReplicationBacklog.Count,
        and order: inout DeletionOrder
    ) {
        let (heldFrom, obstacle, isInFlight) = self.state.withLock {
            ($0.heldFrom, $0.gate.obstacle(to: pending, of: key), $0.active[key] != nil)
        }
        count.add(pending, of: key, heldFrom: heldFrom, obstacle: obstacle)
        #if INJECTED_BUGS
        let settings = self.link.metadata.settings
        if settings.injects(.deletionOvertakesWrites), pending.hasVersions { return }
        if settings.injects(.deletionOvertakesFailure), pending.problem != nil { return }
        #endif
        order.add(pending, isInFlight: isInFlight)
    }

    private func isDue(_ pending: PendingReplication, of key: ObjectKey) -> Bool {
        guard let rounds = self.rounds else {
            return pending.confirms || self.state.withLock { $0.gate.isDue(pending, of: key) }
        }
        return self.link.admits(pending, in: rounds.phase) && self.state.withLock { $0.gate.isDue(pending, of: key) }
    }

    /// Starts a background task that goes once through the pending replications, and sends the keys in one lane
    /// (queue).
    ///
    /// It does nothing if the replication is paused, or if such a task is already running for this lane.
    private func open(_ lane: Lane) {
        guard !self.link.rules.isPaused, self.state.withLock({ $0.lanes.insert(lane).inserted }) else { return }
        self.background.runLong {
            do { try await self.pass(lane) } catch {
                // Ignore the error, and pause before this lane can start another pass. The error is reported elsewhere:
                // `TargetLink` reports a target that is down, and if listing the pending replications has failed, the
                // next count of them reports that.
                await self.link.time.sleep(for: self.link.interval)
            }
            let closed = self.state.withLock { $0.lanes.remove(lane) }
            assert(closed != nil, "Each lane has one pass at a time.")
        }
    }

    private func pass(_ lane: Lane) async throws {
        try await self.link.store()
        _ = try await self.forEachPending(failed: [.failed, .changed].contains(lane)) { key, pending in
            guard pending.lane == lane, self.isDue(pending, of: key),
                pending.problem != .customerKey || self.link.rules.rule(for: key) == nil,
                self.state.withLock({ $0.active[key] == nil })
            else { return }
            try await self.link.store()
            await self.send(key, from: pending)
        }
    }

    /// Waits for a slot, and then sends the key in the background.
    private func send(_ key: ObjectKey, from pending: PendingReplication) async {
        let slots = self.slots.of(pending)
        await slots.acquire()
        let isFree = self.state.withLock { state in
            guard state.active[key] == nil, !self.link.isStopped else { return false }
            state.active[key] = .some(nil)
            return true
        }
        guard isFree else { return slots.release() }
        let task = self.background.run {
            await RequestBatcher.batching {
                // The pending replication stays after an error, so a later pass tries again.
                _ = try? await KeyReplicator(key, link: self.link).run(from: pending) {
                    self.isDue($0, of: key)
                }
            }
            let wasActive = self.state.withLock { $0.active.removeValue(forKey: key) != nil }
            assert(wasActive, "One task of this sender works on a key at a time.")
            slots.release()
        }
        self.state.withLock { if $0.active[key] != nil { $0.active[key] = .some(task) } }
    }

    private func forEachPending(failed: Bool, visit: (ObjectKey, PendingReplication) async throws -> Void) async throws
        -> ObjectKey?
    {
        try await self.link.replicator.forEachPending(
            in: self.link.name,
            failed: failed,
            bucket: { try await self.link.bucket() },
            visit: visit
        )
    }
}

extension PendingReplication {
    fileprivate var isLarge: Bool { self.bytes > Limit.chunkBytes }

    fileprivate var lane: BucketReplicator.Lane {
        guard self.hasFailed else { return self.isLarge ? .large : .small }
        return self.problem == nil ? .changed : .failed
    }
}
