import Content
import Coordinator
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import Snapshots
import StoreModel
import Synchronization

/// Creates recovery points at the source: it leads a bucket's sender through the phases of a round, which ends with one
/// point.
///
/// Problem: keys arrive in any order, so the target never shows a state that the source has had. Idea: the source takes
/// a snapshot, and sends nothing newer until the target equals that snapshot. The target then takes a snapshot, too.
///
///     source   ─ flowing ─┤ snapshot ├─ draining ─┬─ confirming ─┬─ resting ─┬─ flowing ─
///     target   ─ even epoch ──────────────────────┴─ odd epoch ──┴─ point ───┴─ even epoch ─
///
/// Invariant: the target begins each epoch before the source records it, and an odd epoch has at most one snapshot as
/// its goal. All state is in the bucket's record, so any node can go on, and two nodes may do so at once.
///
/// Source: docs/protocol/replication.md.
final class RecoveryRounds: Sendable {
    /// A round is given up after this many consecutive failed steps.
    private static let failuresMax = 3
    /// How long the target may be unreachable before an attempt at a recovery point (a round) is given up, as a
    /// multiple of the sender's polling interval.
    ///
    /// Giving up lets the round's snapshot be deleted. The same limit applies to a round that is stuck at one key.
    private static let outageIntervals = 120
    /// The longest pause between giving up an attempt at a recovery point (a round) and starting the next, as a
    /// multiple of the sender's polling interval.
    private static let retryIntervals = 20
    private static let parallelKeys = 32

    private struct State {
        var phase = RoundPhase.closed
        var rounds: RoundState?
        /// Why there is no newer recovery point.
        var obstacle: String?
        /// Whether the target has refused the last step, so that only an operator can help.
        var isRefused = false
        /// Whether this sender, since it started, has asked the target to begin a new even epoch, which is a period in
        /// which changes are sent freely.
        ///
        /// A sender does so when it starts, so that a later restore of this cluster from an older backup shows up as an
        /// outdated epoch number. If that initial request fails, it still counts.
        var hasOwnEpoch = false
        var failures = 0
        /// The first pending replication that the current round waits for, and since when the round has waited for it.
        var firstPending: (pending: PendingReplication, since: MonotonicInstant)?
        var notBefore = MonotonicInstant.zero
        /// The generation of the snapshot with which this node has begun a round, and the value of
        /// `RoundState.requested` before that snapshot was taken.
        ///
        /// The round's recovery point answers the requests up to that number, because the snapshot has all writes from
        /// before them.
        var begun: (generation: UInt64, requested: UInt64)?
    }

    private let link: TargetLink
    private let slots: BucketReplicator.Slots
    private let state = Mutex(State())

    init(_ link: TargetLink, slots: BucketReplicator.Slots) {
        self.link = link
        self.slots = slots
    }

    private var rules: ReplicationSettings { self.link.rules }
    private var buckets: BucketRegistry { self.link.replicator.operations.buckets }
    private var reference: BucketReference { BucketReference(self.link.name, id: self.link.id) }

    /// The phase of the current round (one attempt to create a recovery point), as the last call of `step` has seen it.
    ///
    /// The value may be outdated, so `KeyReplicator` checks the phase again in the bucket's record before it sends a
    /// key.
    var phase: RoundPhase { self.state.withLock { $0.phase } }

    /// The progress of creating recovery points, for status reports.
    ///
    /// `rounds` is the stored state as it was last read, and `obstacle` says why no newer recovery point exists.
    /// `error` has the same text as `obstacle` if the target has refused a step and no key can be sent as a result;
    /// otherwise it is nil.
    var progress: (rounds: RoundState?, obstacle: String?, error: String?) {
        self.state.withLock {
            ($0.rounds, $0.obstacle, $0.isRefused && $0.phase == .closed ? $0.obstacle : nil)
        }
    }

    /// Advances the creation of the bucket's next recovery point by one step, if a step is possible now.
    ///
    /// - Parameters:
    ///   - count: The last count of the pending replications; nil if there is none yet.
    ///   - isIdle: Whether this node is sending no key of the bucket at the moment.
    /// - Returns: whether the ``RoundPhase``, which decides what may be sent, may have changed.
    /// - Throws: if the bucket's record cannot be read or changed, or if this node has stopped sending the bucket.
    func step(count: ReplicationBacklog.Count?, isIdle: Bool) async throws -> Bool {
        let bucket = try await self.link.bucket(isFresh: true)
        self.state.withLock { $0.rounds = bucket.settings.rounds(of: self.rules) }
        guard !self.rules.isPaused else {
            try await self.giveUp(bucket, because: nil)
            return false
        }
        do { try await self.link.store() } catch {
            guard self.link.outage >= self.link.interval * Self.outageIntervals else { return false }
            try await self.giveUp(bucket, because: "the target was away")
            return false
        }
        do {
            let hasAdvanced = try await self.advance(bucket, count: count, isIdle: isIdle)
            self.state.withLock { state in
                if hasAdvanced { state.failures = 0 }
                if state.isRefused { state.obstacle = nil }
                state.isRefused = false
            }
            return hasAdvanced
        } catch {
            guard !self.link.isStopped else { throw error }
            let detail = (error as? ClusterError)?.detail ?? ""
            let reason = detail.isEmpty ? "\(error)" : detail
            let failures = self.state.withLock { state in
                state.obstacle = reason
                state.isRefused = (error as? RemoteError)?.problem == .sourceDenied
                state.failures += 1
                return state.failures
            }
            if failures >= Self.failuresMax { try await self.giveUp(bucket, because: reason) }
            await self.link.time.sleep(for: self.link.interval * min(failures, 4))
            return false
        }
    }

    private func advance(_ bucket: BucketRecord, count: ReplicationBacklog.Count?, isIdle: Bool) async throws -> Bool {
        let rounds = bucket.settings.rounds(of: self.rules)
        var profile = try await self.link.store().profile
        if profile.points?.target?.epoch != rounds.epoch {
            profile = try await self.link.store(after: self.link.time.now).profile
            // The target's epoch differed from the epoch in the bucket's record. Read that record again before acting
            // on the difference: another node that sends this bucket may have moved both the target and the record to a
            // later epoch meanwhile.
            let again = try await self.link.bucket(isFresh: true)
            guard again.settings.rounds(of: self.rules).epoch == rounds.epoch else { return true }
            guard profile.points?.target?.epoch == rounds.epoch else {
                self.state.withLock { $0.phase = .closed }
                try await self.catchUp(with: profile, from: again)
                return true
            }
        }
        let phase = bucket.phase(of: self.rules)
        guard phase != .flowing || self.state.withLock({ $0.hasOwnEpoch }) else {
            // A sender that has just started begins a new epoch at the target. If this cluster is later restored from
            // an older backup, its recorded epoch is then behind the target's, which reveals the restore. A failure is
            // ignored, because beginning the epoch may need all nodes of the target, and changes must be sent even
            // while one of them is down.
            try? await self.beginNextEpoch(of: bucket, identity: profile.identity)
            self.state.withLock { $0.hasOwnEpoch = true }
            return true
        }
        self.state.withLock { $0.phase = phase }
        let progress = bucket.settings.resync(of: self.rules)
        let isComplete = progress.isComplete && progress.target == profile.identity
        switch phase {
        case .flowing:
            return try await self.beginRound(of: rounds, isComplete: isComplete, count: count)
        case .draining where !isComplete, .confirming where !isComplete:
            try await self.giveUp(bucket, because: "the target has to be compared first")
        case .draining(let snapshot):
            guard snapshot.isSealed, try await self.isDrained(bucket, for: snapshot, isIdle: isIdle), isIdle else {
                return false
            }
            try await self.beginNextEpoch(of: bucket, identity: profile.identity)
        case .confirming(let snapshot):
            try await self.confirm(snapshot, in: rounds.epoch)
            let requested = self.state.withLock {
                $0.begun?.generation == snapshot.generation ? $0.begun?.requested : nil
            }
            try await self.takePoint(of: bucket, at: snapshot.created, answering: requested ?? 0)
        case .resting where isComplete:
            // The sender's last count of changed keys may be missing or older than the last recovery point, so it only
            // decides whether a check is worthwhile. `isUnchanged` below lists the pending replications again to find
            // out whether the bucket has really changed.
            let isDue = self.isDue(rounds)
            guard isDue || count?.unconfirmed != 0 else { return false }
            let now = self.link.wallTime
            if try await self.isUnchanged(bucket) {
                guard isDue else { return false }
                try await self.takePoint(of: bucket, at: now, answering: rounds.requested)
            } else {
                try await self.beginNextEpoch(of: bucket, identity: profile.identity)
            }
        case .resting, .closed:
            try await self.beginNextEpoch(of: bucket, identity: profile.identity)
        }
        return true
    }

    // MARK: - Epochs

    /// Handles a target whose epoch (the numbered stage of replication from which it accepts writes) differs from the
    /// epoch in the source bucket's record.
    ///
    /// If the replication is new, or a change of epoch was interrupted, the next epoch is begun. If the target is
    /// ahead, replication starts over, provided that the target's operator allows it. Otherwise the target may have
    /// lost data, so a resync is requested before the next epoch begins.
    private func catchUp(with profile: TargetProfile, from bucket: BucketRecord) async throws {
        guard let points = profile.points else {
            throw RemoteError(.sourceInvalid, "the target has no recovery points")
        }
        let rounds = bucket.settings.rounds(of: self.rules)
        // The target may be one epoch ahead merely because a sender stopped after the target began that epoch, and
        // before the sender recorded it. In that case the request is simply repeated. The case is recognized as
        // follows: if the recorded epoch is odd, the bucket is in the phase `closed`; if it is even, the target has no
        // recovery point of the next epoch yet.
        let isInterrupted =
            points.target?.epoch == rounds.epoch.next
            && (rounds.epoch.isOdd ? self.isClosed(bucket) : points.newestTicket != rounds.epoch.next.ticket)
        if isInterrupted || rounds.isNew && points.target?.epoch.incarnation != rounds.epoch.incarnation {
            return try await self.beginNextEpoch(of: bucket, identity: profile.identity)
        }
        let isAhead =
            points.target.map {
                $0.epoch.incarnation != rounds.epoch.incarnation || $0.epoch.number > rounds.epoch.number
            } ?? false
        guard !isAhead else { return try await self.startOver(ifAcceptedBy: points) }
        let now = self.link.wallTime
        let closed = try await self.edit(in: rounds.epoch) { [rules] state, record in
            var progress = record.settings.resync(of: rules)
            progress.doubt(at: now)
            record.settings[.resync] = progress.encoded
            record.removeRound()
            state.leaveEpoch()
            state.pointTime = nil
        }
        try await self.beginNextEpoch(of: closed, identity: profile.identity)
    }

    private func isClosed(_ bucket: BucketRecord) -> Bool {
        #if INJECTED_BUGS
        if self.link.metadata.settings.injects(.olderSourceGoesOn) { return true }
        #endif
        return bucket.phase(of: self.rules) == .closed
    }

    /// Restarts the replication after this cluster was restored to an earlier state than the target's, if the target's
    /// operator has accepted that (rule POINT-9).
    private func startOver(ifAcceptedBy points: PointProfile) async throws {
        guard points.target?.mayRebind == true else {
            throw RemoteError(.sourceDenied, PointTarget.recoveredMessage(for: self.rules.target.bucket))
        }
        var rules = self.rules
        rules.succeed(nil, at: self.link.wallTime)
        try await self.buckets.set(
            .replacement(.replication, of: self.rules.encoded, by: rules.encoded),
            of: self.reference
        )
    }

    /// Asks the target to begin the next epoch, and then stores that epoch in the bucket's record.
    ///
    /// If the new epoch is odd, the round's snapshot becomes its goal, which is the state that the target has to reach.
    /// The goal is stored only after the target has confirmed that no write of the previous epoch can still take
    /// effect.
    private func beginNextEpoch(of bucket: BucketRecord, identity: UInt64) async throws {
        let epoch = bucket.settings.rounds(of: self.rules).epoch
        let goal = epoch.isOdd || bucket.round?.isSealed != true ? nil : bucket.round?.generation
        if bucket.phase(of: self.rules) == .resting {
            try await self.edit(in: epoch) { state, _ in state.close() }
        }
        do {
            try await self.perform(self.request(.begin, in: epoch.next, identity: identity))
        } catch let error as RemoteError where error.problem == .sourceUnavailable && !epoch.isOdd && goal == nil {
            // The target may have begun the odd epoch, and then failed to seal the previous one (rule out its late
            // writes) because a node is down. The seal matters only if a snapshot is to be confirmed in the new epoch.
            // There is none here, so the error is ignored if a new probe shows the target in the new epoch.
            let profile = try await self.link.store(after: self.link.time.now).profile
            guard profile.points?.target?.epoch == epoch.next else { throw error }
        }
        try await self.edit(in: epoch) { state, record in
            if record.round?.generation != goal { record.removeRound() }
            state.advance(to: record.round?.generation)
        }
        if epoch.isOdd { self.state.withLock { $0.hasOwnEpoch = true } }
    }

    private func request(_ step: RoundRequest.Step, in epoch: Epoch, identity: UInt64) -> RoundRequest {
        RoundRequest(step, of: self.link.id, in: epoch, identity: identity, seconds: self.rules.pointSeconds)
    }

    private func perform(_ request: RoundRequest) async throws {
        await self.link.metadata.environment.failpoint(.job)
        do { try await self.link.store().perform(request, in: self.rules.target.bucket) } catch {
            // The target is probed again after an error, so that the next step sees its current epoch.
            _ = try? await self.link.store(after: self.link.time.now)
            throw error
        }
    }

    /// Changes the bucket's record, but only if it is still in the given epoch.
    ///
    /// - Returns: the record after the change.
    @discardableResult
    private func edit(
        in epoch: Epoch,
        _ change: @escaping @Sendable (inout RoundState, inout BucketRecord) -> Void
    ) async throws -> BucketRecord {
        let (record, isApplied) = try await self.buckets.edit(self.reference) { [rules] record in
            var state = record.settings.rounds(of: rules)
            guard record.settings.replication == rules, state.epoch == epoch else { return false }
            change(&state, &record)
            record.settings[.rounds] = state.encoded
            return true
        }
        try self.link.check(record)
        guard isApplied else { throw ClusterError(.busy, "another sender has advanced the round") }
        return record
    }

    // MARK: - Rounds

    private func isDue(_ rounds: RoundState) -> Bool {
        guard self.state.withLock({ self.link.time.now >= $0.notBefore }) else { return false }
        guard rounds.requested <= rounds.answered, let last = rounds.pointTime?.seconds else { return true }
        let now = self.link.wallTime.seconds
        return now.absoluteDifference(to: last) >= self.rules.pointSeconds
    }

    private func beginRound(
        of rounds: RoundState,
        isComplete: Bool,
        count: ReplicationBacklog.Count?
    ) async throws -> Bool {
        guard self.isDue(rounds), let count else { return false }
        let obstacle =
            count.firstFailed.map { "the key \($0.description.debugDescription) cannot be sent" }
            ?? (isComplete && count.comparing == 0 ? nil : "the target does not have all objects yet")
        guard obstacle == nil else {
            self.state.withLock { $0.obstacle = obstacle }
            return false
        }
        var request = SnapshotRequest(of: self.reference, isProtected: true)
        request.isRound = true
        let snapshot = try await self.link.replicator.snapshots.create(request).snapshot
        self.state.withLock { state in
            state.begun = (snapshot.generation, rounds.requested)
            state.obstacle = nil
        }
        return true
    }

    /// Whether the round's draining phase is over, which means that no version or edit is left to send for the keys
    /// that have not changed since the snapshot.
    ///
    /// Deletions, and keys that have changed since the snapshot, are left to the confirming phase. If the round waits
    /// for a key that has failed or is stalled, the function gives the round up and returns false.
    private func isDrained(_ bucket: BucketRecord, for snapshot: Snapshot, isIdle: Bool) async throws -> Bool {
        let waiting = try await self.firstPending { pending in
            RoundPhase.draining(snapshot).admits(pending)
                || pending.problem != nil && pending.first <= snapshot.generation
        }
        guard let waiting else { return true }
        guard waiting.pending.problem != nil || self.isStalled(at: waiting.pending, isIdle: isIdle) else {
            return false
        }
        #if INJECTED_BUGS
        if self.link.metadata.settings.injects(.roundIgnoresFailedKey) { return true }
        #endif
        try await self.giveUp(bucket, because: "the key \(waiting.key.description.debugDescription) cannot be sent")
        return false
    }

    /// Whether the round has waited for the same pending replication for `outageIntervals` sender intervals, and no key
    /// is being sent now.
    ///
    /// This detects a key that keeps failing without getting a `problem` in its record, and would otherwise block the
    /// round for ever.
    private func isStalled(at pending: PendingReplication, isIdle: Bool) -> Bool {
        let now = self.link.time.now
        return self.state.withLock { state in
            guard isIdle, let (first, since) = state.firstPending, first == pending else {
                if state.firstPending?.pending != pending { state.firstPending = (pending, now) }
                return false
            }
            guard now.elapsed(since: since) >= self.link.interval * Self.outageIntervals else { return false }
            state.firstPending = nil
            return true
        }
    }

    /// Whether the bucket is unchanged since the newest recovery point.
    ///
    /// This is true if a fresh probe shows that the target's newest point belongs to the bucket's current epoch, and no
    /// pending replication shows that its key may have changed since that point.
    private func isUnchanged(_ bucket: BucketRecord) async throws -> Bool {
        let profile = try await self.link.store(after: self.link.time.now).profile
        guard profile.points?.newestTicket == bucket.settings.rounds(of: self.rules).epoch.ticket else { return false }
        #if INJECTED_BUGS
        if self.link.metadata.settings.injects(.restingIgnoresPending) { return true }
        #endif
        do { return try await self.firstPending(where: \.isUnconfirmed) == nil } catch {
            guard (error as? ClusterError)?.undecodable != nil else { throw error }
            // A record cannot be decoded, so the bucket is reported as changed instead of throwing. The work on the
            // next recovery point then goes on, and the changes of the other keys are still sent.
            return false
        }
    }

    private func firstPending(
        where isWanted: (PendingReplication) -> Bool
    ) async throws -> (key: ObjectKey, pending: PendingReplication)? {
        var found: (key: ObjectKey, pending: PendingReplication)?
        try await self.forEachPage { entries in
            found = entries.first { isWanted($0.pending) }
            return found == nil
        }
        return found
    }

    /// Lists the pending replications that have never failed, and then the failed ones, until `visit` returns false.
    ///
    /// In this order a key that fails meanwhile is not missed.
    private func forEachPage(_ visit: ([(key: ObjectKey, pending: PendingReplication)]) async throws -> Bool)
        async throws
    {
        for failed in [false, true] {
            let goesOn = try await self.link.replicator.forEachPage(
                in: self.link.name,
                failed: failed,
                skipsDamage: false,
                bucket: { try await self.link.bucket() },
                visit: { try await visit($0.entries) }
            )
            guard goesOn else { return }
        }
    }

    /// Makes the target equal to the snapshot at every key where the two may differ (rule POINT-6).
    ///
    /// The function makes one pass over the bucket's pending replications, and handles the keys whose oldest pending
    /// change is not newer than the snapshot.
    private func confirm(_ snapshot: Snapshot, in epoch: Epoch) async throws {
        try await self.forEachPage { entries in
            let due = entries.filter {
                $0.pending.concernsRounds && $0.pending.first <= snapshot.generation
            }
            let results = await RequestBatcher.batching {
                await self.link.metadata.environment.background.map(due, width: Self.parallelKeys) {
                    key,
                    pending -> Result<Void, any Error> in
                    let slots = self.slots.of(pending)
                    await slots.acquire()
                    defer { slots.release() }
                    do {
                        try await KeyReplicator(key, link: self.link).confirm(snapshot, in: epoch, from: pending)
                        return .success(())
                    } catch { return .failure(error) }
                }
            }
            for result in results { try (result ?? .failure(ClusterError(.cancelled))).get() }
            // If this page had a key that was only waiting to be confirmed, that key is done now, so the round has made
            // progress. The count of consecutive failures is then reset, so that the round is not given up.
            if due.contains(where: {
                $0.pending.generation <= snapshot.generation && $0.pending.confirms && $0.pending.since == nil
                    && $0.pending.edited == nil
            }) {
                self.state.withLock { $0.failures = 0 }
            }
            return true
        }
    }

    /// Asks the target to take a recovery point that shows the source bucket as of `time`, and records the point at the
    /// source.
    ///
    /// If nothing has changed since the last point, the target only updates that point's time. Nothing is done if the
    /// work on the point has advanced since the record `bucket` was read, or if the target is suspected of having lost
    /// objects.
    private func takePoint(of bucket: BucketRecord, at time: HybridTime, answering request: UInt64) async throws {
        let epoch = bucket.settings.rounds(of: self.rules).epoch
        assert(epoch.isOdd, "The target takes a point only in an epoch that has a goal.")
        let before = bucket.settings.resync(of: self.rules)
        let present = try await self.link.bucket(isFresh: true)
        let progress = present.settings.resync(of: self.rules)
        // No point is taken if the phase or the epoch has changed, or if the target has meanwhile been suspected of
        // losing objects. That suspicion starts a resync, which may mark keys that the round has already passed, so the
        // target might not equal the snapshot.
        guard present.phase(of: self.rules) == bucket.phase(of: self.rules),
            present.settings.rounds(of: self.rules).epoch == epoch, progress.isComplete,
            progress.doubts == before.doubts, let identity = progress.target
        else { return }
        var point = self.request(.point, in: epoch, identity: identity)
        point.age = self.link.wallTime.microseconds.elapsed(since: time.microseconds)
        try await self.perform(point)
        try await self.edit(in: epoch) { state, record in
            // Record the new recovery point only if the stored state still has a snapshot that the target is being made
            // equal to (`goal`), or is idle after a finished point (`isResting`). Otherwise another sender has ended
            // this round meanwhile, and recording the point would make the source stop sending and wait in an epoch
            // that the target may already have left.
            guard state.goal != nil || state.isResting else { return }
            record.removeRound()
            state.rest(at: time, answering: request)
        }
        self.state.withLock { $0.obstacle = nil }
    }

    /// Abandons the current attempt at a recovery point (a round), and deletes its snapshot (rule POINT-8).
    ///
    /// Changes newer than the snapshot, which are held back during a round, can then be replicated again. The next
    /// round starts only after a pause.
    private func giveUp(_ bucket: BucketRecord, because reason: String?) async throws {
        let pause = min(self.link.interval * Self.retryIntervals, .seconds(self.rules.pointSeconds))
        self.state.withLock { state in
            state.obstacle = reason
            state.notBefore = self.link.time.now.advanced(by: pause)
        }
        #if INJECTED_BUGS
        if self.link.metadata.settings.injects(.stuckRoundKept) { return }
        #endif
        guard let round = bucket.round else { return }
        try await self.edit(in: bucket.settings.rounds(of: self.rules).epoch) { state, record in
            guard record.round?.generation == round.generation else { return }
            record.removeRound()
            state.close()
        }
    }
}
