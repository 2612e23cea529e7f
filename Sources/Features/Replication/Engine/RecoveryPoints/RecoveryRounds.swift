import Content
import Coordinator
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import Snapshots
import StoreModel
import Synchronization

/// The source's side of recovery points: it leads a bucket's sender through the phases of a round.
///
/// Problem: keys arrive in any order, so the target never shows a state that the source has had. Idea: the source takes
/// a snapshot, and sends nothing newer until the target equals it. The target then takes a snapshot, too.
///
///     source   ─ flowing ─┤ snapshot ├─ draining ─┬─ confirming ─┬─ resting ─┬─ flowing ─
///     target   ─ even epoch ──────────────────────┴─ odd epoch ──┴─ point ───┴─ even epoch ─
///
/// Invariant: the target begins each epoch before the source records it, and an odd epoch has at most one goal. All
/// state is in the bucket's record, so any node can go on, and two may at once.
///
/// Source: docs/protocol/recovery-points.md.
final class RecoveryRounds: Sendable {
    /// Failed steps in a row after which a round is given up.
    private static let failuresMax = 3
    /// A round is given up after an outage of this many intervals, so that its snapshot goes.
    private static let outageIntervals = 120
    /// The pause after a round that was given up is at most this many intervals.
    private static let retryIntervals = 20
    private static let parallelKeys = 32

    private struct State {
        var phase = RoundPhase.closed
        var rounds: RoundState?
        /// Why there is no newer point.
        var obstacle: String?
        /// Whether the target has refused the last step, so that only an operator can help.
        var isRefused = false
        /// Whether this sender has begun an even epoch, or has tried to.
        var hasOwnEpoch = false
        var failures = 0
        /// The first note that a round has waited for, and since when.
        var firstNote: (note: PendingReplication, since: MonotonicInstant)?
        var notBefore = MonotonicInstant.zero
        /// The snapshot that this node has begun a round with, and the requests that precede it.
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

    /// As of the last step; a key's sender checks it again.
    var phase: RoundPhase { self.state.withLock { $0.phase } }

    /// `error` is the obstacle if it keeps all keys from being sent.
    var progress: (rounds: RoundState?, obstacle: String?, error: String?) {
        self.state.withLock {
            ($0.rounds, $0.obstacle, $0.isRefused && $0.phase == .closed ? $0.obstacle : nil)
        }
    }

    /// Takes the next step, if there is one.
    ///
    /// - Parameters:
    ///   - count: The last count of the notes; nil if there is none yet.
    ///   - isIdle: Whether this node has no key of the bucket in flight.
    /// - Returns: whether the phase may have changed.
    /// - Throws: if the bucket's record cannot be read or changed, or if the sender has stopped.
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
            // Another sender may have advanced both since the read of the bucket.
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
            // A copy of the disks from before this sender's start is then behind the target. That needs all nodes
            // there, and changes have to flow without them, too.
            try? await self.beginNextEpoch(of: bucket, identity: profile.identity)
            self.state.withLock { $0.hasOwnEpoch = true }
            return true
        }
        self.state.withLock { $0.phase = phase }
        let progress = bucket.settings.comparison(of: self.rules)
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
            // The count may be missing or from before the point, so only a new list ends the rest.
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

    /// Deals with a target that is in another epoch than the bucket's record says.
    private func catchUp(with profile: TargetProfile, from bucket: BucketRecord) async throws {
        guard let points = profile.points else {
            throw RemoteError(.sourceInvalid, "the target has no recovery points")
        }
        let rounds = bucket.settings.rounds(of: self.rules)
        // A sender may have stopped between the target's step and its own. It has then closed an odd epoch before, or
        // has taken no point after an even one.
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
            var progress = record.settings.comparison(of: rules)
            progress.doubt(at: now)
            record.settings[.comparison] = progress.encoded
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

    /// This cluster has returned to an earlier state, and the target has not (rule POINT-9).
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

    /// The goal of an odd epoch is the bucket's round, if the target has sealed the even one.
    private func beginNextEpoch(of bucket: BucketRecord, identity: UInt64) async throws {
        let epoch = bucket.settings.rounds(of: self.rules).epoch
        let goal = epoch.isOdd || bucket.round?.isSealed != true ? nil : bucket.round?.generation
        if bucket.phase(of: self.rules) == .resting {
            try await self.edit(in: epoch) { state, _ in state.close() }
        }
        do {
            try await self.perform(self.request(.begin, in: epoch.next, identity: identity))
        } catch let error as RemoteError where error.problem == .sourceUnavailable && !epoch.isOdd && goal == nil {
            // An epoch without a goal needs no seal, so a node that is down there holds nothing.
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
            // The next step has to see what the target has become.
            _ = try? await self.link.store(after: self.link.time.now)
            throw error
        }
    }

    /// Changes the bucket's record if it is still in an epoch.
    ///
    /// - Returns: the record afterwards.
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

    /// Whether the ordinary steps have sent all that they may in this round.
    private func isDrained(_ bucket: BucketRecord, for snapshot: Snapshot, isIdle: Bool) async throws -> Bool {
        let waiting = try await self.firstNote { note in
            RoundPhase.draining(snapshot).admits(note) || note.problem != nil && note.first <= snapshot.generation
        }
        guard let waiting else { return true }
        guard waiting.note.problem != nil || self.isStalled(at: waiting.note, isIdle: isIdle) else { return false }
        #if INJECTED_BUGS
        if self.link.metadata.settings.injects(.roundIgnoresFailedKey) { return true }
        #endif
        try await self.giveUp(bucket, because: "the key \(waiting.key.description.debugDescription) cannot be sent")
        return false
    }

    /// Whether a note has been the first one for as long as an outage, and no key is in flight.
    ///
    /// Its key then fails in a way that leaves no problem in the note.
    private func isStalled(at note: PendingReplication, isIdle: Bool) -> Bool {
        let now = self.link.time.now
        return self.state.withLock { state in
            guard isIdle, let (first, since) = state.firstNote, first == note else {
                if state.firstNote?.note != note { state.firstNote = (note, now) }
                return false
            }
            guard now.elapsed(since: since) >= self.link.interval * Self.outageIntervals else { return false }
            state.firstNote = nil
            return true
        }
    }

    /// Whether the newest point is still current, by a list of the notes and a probe.
    private func isUnchanged(_ bucket: BucketRecord) async throws -> Bool {
        let profile = try await self.link.store(after: self.link.time.now).profile
        guard profile.points?.newestTicket == bucket.settings.rounds(of: self.rules).epoch.ticket else { return false }
        #if INJECTED_BUGS
        if self.link.metadata.settings.injects(.restingIgnoresNotes) { return true }
        #endif
        do { return try await self.firstNote(where: \.isUnconfirmed) == nil } catch {
            guard (error as? ClusterError)?.undecodable != nil else { throw error }
            // A damaged record may have a change, and must not hold those of other keys.
            return false
        }
    }

    private func firstNote(
        where isWanted: (PendingReplication) -> Bool
    ) async throws -> (key: ObjectKey, note: PendingReplication)? {
        var found: (key: ObjectKey, note: PendingReplication)?
        try await self.forEachPage { notes in
            found = notes.first { isWanted($0.note) }
            return found == nil
        }
        return found
    }

    /// Lists both indexes in the order that misses no note, until `visit` returns false.
    private func forEachPage(_ visit: ([(key: ObjectKey, note: PendingReplication)]) async throws -> Bool) async throws
    {
        for failed in [false, true] {
            let goesOn = try await self.link.replicator.forEachPage(
                in: self.link.name,
                failed: failed,
                skipsDamage: false,
                bucket: { try await self.link.bucket() },
                visit: { try await visit($0.notes) }
            )
            guard goesOn else { return }
        }
    }

    /// Makes each key that may differ equal to the snapshot, in one pass (rule POINT-6).
    private func confirm(_ snapshot: Snapshot, in epoch: Epoch) async throws {
        try await self.forEachPage { notes in
            let due = notes.filter {
                $0.note.concernsRounds && $0.note.first <= snapshot.generation
            }
            let results = await RequestBatcher.batching {
                await self.link.metadata.environment.background.map(due, width: Self.parallelKeys) {
                    key,
                    note -> Result<Void, any Error> in
                    let slots = self.slots.of(note)
                    await slots.acquire()
                    defer { slots.release() }
                    do {
                        try await KeyReplicator(key, link: self.link).confirm(snapshot, in: epoch, from: note)
                        return .success(())
                    } catch { return .failure(error) }
                }
            }
            for result in results { try (result ?? .failure(ClusterError(.cancelled))).get() }
            // These notes are gone now, and a round that makes progress is not given up.
            if due.contains(where: {
                $0.note.generation <= snapshot.generation && $0.note.confirms && $0.note.since == nil
                    && $0.note.edited == nil
            }) {
                self.state.withLock { $0.failures = 0 }
            }
            return true
        }
    }

    /// Has the target take or renew the point, if the bucket is still in the phase of `bucket`.
    private func takePoint(of bucket: BucketRecord, at time: HybridTime, answering request: UInt64) async throws {
        let epoch = bucket.settings.rounds(of: self.rules).epoch
        assert(epoch.isOdd, "The target takes a point only in an epoch that has a goal.")
        let before = bucket.settings.comparison(of: self.rules)
        let present = try await self.link.bucket(isFresh: true)
        let progress = present.settings.comparison(of: self.rules)
        // The comparison after a doubt may have left notes behind the list's position.
        guard present.phase(of: self.rules) == bucket.phase(of: self.rules),
            present.settings.rounds(of: self.rules).epoch == epoch, progress.isComplete,
            progress.doubts == before.doubts, let identity = progress.target
        else { return }
        var point = self.request(.point, in: epoch, identity: identity)
        point.age = self.link.wallTime.microseconds.elapsed(since: time.microseconds)
        try await self.perform(point)
        try await self.edit(in: epoch) { state, record in
            // The target may be in the next epoch once another sender has closed this one.
            guard state.goal != nil || state.isResting else { return }
            record.removeRound()
            state.rest(at: time, answering: request)
        }
        self.state.withLock { $0.obstacle = nil }
    }

    /// Ends the open round without a point, so that changes flow again (rule POINT-8).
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
