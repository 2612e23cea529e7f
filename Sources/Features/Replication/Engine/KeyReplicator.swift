import Content
import Coordinator
import Manifests
import MetadataClient
import Metrics
import ObjectStore
import Runtime
import StoreModel

/// Replicates one key in steps.
///
/// Each step reads the target's key, reads the local record, writes to the target, and acknowledges the write in the
/// record.
///
/// Source: docs/protocol/replication.md, rule REPL-2.
final class KeyReplicator {
    /// After this many steps a key with many versions gives its slot to other keys.
    private static let stepsMax = 64
    /// The most attempts to send a key, including the first, while its requests fail although probes show that the
    /// target is up.
    private static let attemptsMax = 4
    /// The most old versions at the target that are read in the search for one particular version.
    private static let candidatesMax = 100

    private let name: ObjectName
    private let link: TargetLink
    private var failures = 0
    private var lastSent: VersionID?
    /// The replication step that is being executed.
    private var attempt: ReplicationStep?
    /// The epoch in which the current step writes to the target; nil if the replication has no recovery points.
    ///
    /// Each write carries the epoch's ticket, and the target refuses the write once it has begun another epoch. A step
    /// must read the epoch before it reads the target's key and the local record.
    private var epoch: Epoch?

    init(_ key: ObjectKey, link: TargetLink) {
        self.name = ObjectName(link.name, key)
        self.link = link
    }

    private var metadata: MetadataClient { self.link.metadata }
    private var manifests: ManifestStore { self.link.replicator.operations.versions.manifests }

    /// Sends the key's changes to the target, one step at a time and for at most ``stepsMax`` steps.
    ///
    /// It stops earlier if nothing is pending, a failure is recorded for the key, or `isDue` says that the next step
    /// has to wait. `listed` is the key's pending replication as the caller found it in a listing; the caller has
    /// checked that its first step need not wait.
    func run(from listed: PendingReplication, while isDue: (PendingReplication) -> Bool) async throws {
        guard self.link.rules.rule(for: self.name.key) != nil else {
            try await self.change { .discard(through: $0.generation) }
            return
        }
        guard !listed.confirms || self.link.rules.hasPoints else {
            try await self.acknowledge(ReplicationStep(releasing: listed))
            return
        }
        guard listed.hasWork else {
            try await self.acknowledge(ReplicationStep(dropping: listed, closingGap: true))
            return
        }
        for _ in 0..<Self.stepsMax {
            do {
                guard let pending = try await self.step(if: isDue), pending.problem == nil, isDue(pending) else {
                    return
                }
            } catch let error as RemoteError {
                guard try await self.mayRetry(after: error) else { return }
            } catch let error as ClusterError
                where [.dataUnavailable, .keyUnavailable, .internalError].contains(error.code)
            {
                guard try await self.mayRetry(after: RemoteError(.dataUnavailable, "\(error)")) else { return }
            }
        }
    }

    /// Brings this key at the target to the state that it has in `snapshot`, the source's snapshot for the recovery
    /// point that is being created (rule POINT-6).
    ///
    /// `listed` is the key's pending replication as the caller has found it when listing them; it may be outdated by
    /// now.
    ///
    /// - Throws: if the key cannot be sent, or if the round that creates this recovery point has ended.
    func confirm(_ snapshot: Snapshot, in epoch: Epoch, from listed: PendingReplication) async throws {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.roundIgnoresFailedKey), listed.problem != nil { return }
        if self.metadata.settings.injects(.arrivalNotConfirmed), !listed.hasWork {
            try await self.acknowledge(ReplicationStep(releasing: listed))
            return
        }
        #endif
        assert(epoch.isOdd, "Keys are confirmed only in an epoch that has a goal.")
        self.epoch = epoch
        // Repeat until the key at the target equals the key in the snapshot. Each pass takes one step towards that
        // state, such as sending a version from before the snapshot. Only failed passes count against `attemptsMax`.
        while self.failures < Self.attemptsMax {
            do {
                if try await self.confirmationStep(toward: snapshot) { return }
            } catch let error as RemoteError {
                self.failures += 1
                guard [.sourceUnavailable, .targetChanged].contains(error.problem), self.failures < Self.attemptsMax
                else {
                    let key = self.name.key.description.debugDescription
                    throw RemoteError(error.problem, "the key \(key) cannot be sent: \(error)")
                }
                try await self.link.store(after: self.link.time.now)
                await self.pause(after: error)
            }
        }
    }

    /// Executes one step of making the key at the target equal to the key in `snapshot`, the source's snapshot from
    /// which a recovery point is being created.
    ///
    /// - Returns: true if the key at the target now equals the key in the snapshot; false if another step is needed.
    private func confirmationStep(toward snapshot: Snapshot) async throws -> Bool {
        let store = try await self.link.store()
        let found = try await self.find(in: store)
        let location = try await self.location()
        var situation = self.situation(found, in: store, at: location)
        let step = try await self.manifests.archive.read(location) { record, pages in
            situation.target = found.state(beside: record.version(at: snapshot.generation))
            return record.replication.map {
                ReplicationStep(confirming: $0, of: record, at: snapshot.generation, in: situation, pages: &pages)
            }
        }
        // The bucket is read after the key's record, to check that the round and its snapshot still exist. If the
        // snapshot had been deleted, the record might have lost its old versions, and the key would wrongly look absent
        // from the snapshot (rule S6).
        let bucket = try await self.link.bucket(isFresh: true)
        guard bucket.phase(of: self.link.rules) == .confirming(snapshot) else {
            throw ClusterError(.busy, "another sender has ended the round")
        }
        guard let step else { return true }
        guard step.action != nil || step.isConfirmed else {
            let isConflict = step.rest?.problem == .conflict
            throw RemoteError(.differs, isConflict ? "the target has no remote copy there" : "SSE-C")
        }
        await self.metadata.environment.failpoint(.job)
        try await self.execute(step, on: found, in: store)
        if step.rest != step.pending { try await self.acknowledge(step) }
        return step.isConfirmed
    }

    /// Marks the key as pending replication, so that it is compared with the target and its object is sent if the
    /// target lacks it.
    ///
    /// Pass a version as `stale` if this sender may have written outdated tags or locks to that version's copy at the
    /// target, so that these are repaired too.
    @discardableResult
    func requestResync(repairing stale: Version? = nil) async throws -> PendingReplication? {
        let now = self.link.wallTime
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.promotedMarksCount), self.link.rules.scope == .objects {
            return try await self.change {
                .compare(.originals, generation: $0.generation, at: now, edited: nil)
            }.new
        }
        #endif
        return try await self.change {
            .compare(self.link.rules.scope, generation: $0.generation, at: now, edited: stale?.modified)
        }.new
    }

    /// Compares the key with the target, and marks the key as pending only if the target is behind, so that an equal
    /// key costs no metadata write.
    ///
    /// `isDoubted` says that the target may have lost objects. With recovery points, a key is then also marked if the
    /// comparison cannot tell whether it differs.
    ///
    /// - Returns: true if the replication has recovery points and the target's key was found to differ.
    func compare(isDoubted: Bool) async throws -> Bool {
        guard self.link.rules.hasPoints else {
            try await self.compareRemoteCopy()
            return false
        }
        let isLost = try await self.isLost(judgesEdits: isDoubted)
        if isLost ?? isDoubted { try await self.requestResync() }
        return isLost == true
    }

    private func compareRemoteCopy() async throws {
        let store = try await self.link.store()
        do {
            let found = try await self.find(in: store)
            var probe = PendingReplication(created: .zero, generation: 0, at: self.link.rules.started)
            probe.compares = true
            // Compare the key with the target by planning a step for `probe`, a made-up pending replication that is
            // never stored. If the key already has a real pending replication, `plan` returns nil, and the key is
            // marked for a resync below: its pending work may be only a change of tags or locks, which would not send a
            // missing object.
            if let step = try await self.plan(for: found, in: store, pending: { $0.replication == nil ? probe : nil }) {
                if case .update = step.action {
                    return try await self.execute(step, on: found, in: store)
                }
                guard step.action != nil || step.rest != nil else { return }
            }
        } catch is RemoteError {
            try await self.link.store(after: self.link.time.now)
        }
        try await self.requestResync()
    }

    /// Whether the target lacks the key's object, or has an older one; nil if that cannot be judged, for example while
    /// the key has changes waiting to be sent.
    ///
    /// At a target with recovery points the result is also true if the target has a newer or foreign object, or has an
    /// object where the source has none. With `judgesEdits` the result is nil for an object with tags or a lock,
    /// because those are not read from the target.
    func isLost(judgesEdits: Bool = false) async throws -> Bool? {
        let isMirror = self.link.rules.hasPoints
        let before = try await self.metadata.record(try await self.location())
        let version = before.current
        guard before.replication == nil, isMirror || self.link.rules.scope.includes(version),
            version?.needsCustomerKey != true
        else { return nil }
        if judgesEdits, let version, !version.tags.isEmpty || version.lock != ObjectLock() {
            return nil
        }
        let found = try await self.find(in: try await self.link.store())
        switch (found.state(beside: version), version) {
        case (.replica(let mark), let version?) where mark.version == version.id:
            guard isMirror, found.mayHaveTags == version.tags.isEmpty else { return false }
        case (.replica(let mark), let version?) where mark.time > version.modified && !isMirror:
            return false
        case (.unmarked, _) where !isMirror: return nil
        case (.empty, nil), (.deleted, nil): return false
        default: break
        }
        let after = try await self.metadata.record(try await self.location())
        let isSame =
            after.modified == before.modified && after.current?.id == version?.id
            && after.current?.tags == version?.tags
        return after.replication == nil && isSame ? true : nil
    }

    /// Gives up the change whose replication has failed at this key, so that the key's later changes can be sent.
    ///
    /// If versions are waiting, only the oldest is skipped if the target has refused it; after any other problem all of
    /// them are skipped. Otherwise a waiting edit of tags or a lock is skipped, or else the waiting deletion.
    ///
    /// - Returns: false, with nothing changed, if the key has no problem or has changed meanwhile.
    func skip() async throws -> Bool {
        let step = try await self.manifests.archive.read(try await self.location()) { record, pages in
            record.replication.flatMap {
                $0.problem == nil
                    ? nil : ReplicationStep(skipping: $0, of: record, in: self.link.rules.scope, pages: &pages)
            }
        }
        guard let step else { return false }
        return try await self.acknowledge(step).old == step.pending
    }

    /// Compares the key with the target, sends the next change that the target lacks, and records that in the key's
    /// local record.
    ///
    /// Nothing is sent if `isDue` returns false for the key's pending replication.
    ///
    /// - Returns: the replication work that remains for the key; nil if none remains, or if it may not be sent yet.
    private func step(if isDue: (PendingReplication) -> Bool) async throws -> PendingReplication? {
        self.attempt = nil
        if self.link.rules.hasPoints {
            self.epoch = try await self.link.bucket().settings.rounds(of: self.link.rules).epoch
        }
        let store = try await self.link.store()
        let found = try await self.find(in: store)
        guard let step = try await self.plan(for: found, in: store, pending: { $0.replication }), isDue(step.pending),
            try await self.isAdmitted(step.pending)
        else { return nil }
        await self.metadata.environment.failpoint(.job)
        self.attempt = step
        try await self.execute(step, on: found, in: store)
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.acknowledgementIgnoresChange), step.rest == nil {
            return try await self.change { .discard(through: $0.generation) }.new
        }
        #endif
        if step.rest == step.pending { return step.pending }
        let (old, new) = try await self.acknowledge(step)
        // If the pending replication that this step began with is gone or has been replaced, another sender has
        // finished the key meanwhile. Our write to the target may then have overwritten that sender's newer write, so
        // the key is marked to be compared with the target again. With recovery points (`epoch` is set) this is left to
        // the round that creates the next point.
        if step.action != nil, old?.created != step.pending.created, self.epoch == nil {
            return try await self.requestResync(repairing: step.written)
        }
        return new
    }

    /// Whether a pending change may be sent to the target now.
    ///
    /// Without recovery points it always may. With them, the bucket must still be in this replicator's epoch, and in a
    /// phase that admits the change. The bucket's record is read again if the cached one is older than the change.
    private func isAdmitted(_ pending: PendingReplication) async throws -> Bool {
        guard let epoch = self.epoch else { return true }
        var bucket = try await self.link.bucket()
        if bucket.generation < pending.generation {
            bucket = try await self.link.bucket(isFresh: true)
        }
        return bucket.settings.rounds(of: self.link.rules).epoch == epoch
            && self.link.admits(pending, in: bucket.phase(of: self.link.rules))
    }

    /// Decides whether to try the key again after a failed request, and waits before it returns true.
    ///
    /// A temporary error is retried, up to ``attemptsMax`` attempts in all. Otherwise the failure is normally recorded
    /// in the key's pending replication, and the result is false.
    ///
    /// - Throws: if a probe shows that the target is down; no failure is recorded then, and the key stays pending until
    ///   the target is back.
    private func mayRetry(after error: RemoteError) async throws -> Bool {
        let profile = try await self.link.store(after: self.link.time.now).profile
        // A target with recovery points accepts only writes of its current epoch. If that is no longer the epoch in
        // which this write was sent, the refusal says nothing about the key. So the key stays pending, with no failure
        // recorded and no immediate retry.
        if let epoch = self.epoch, profile.points?.target?.epoch != epoch { return false }
        self.failures += 1
        if [.sourceUnavailable, .targetChanged].contains(error.problem), self.failures < Self.attemptsMax {
            await self.pause(after: error)
            return true
        }
        let record = try await self.metadata.record(try await self.location())
        guard let pending = record.replication, pending.hasWork else { return false }
        // The step records the failure in the pending replication. If the key has no versions left, and no deletion
        // that could be sent, the pending replication is dropped instead. Otherwise a key that the target refuses even
        // to read would stay failed although there is nothing to send.
        var step = ReplicationStep(
            refusing: pending,
            in: self.attempt,
            as: error.problem == .unsupportedKey ? .unsupportedKey : .refused,
            detail: error.description
        )
        if record.versions.isEmpty, pending.deleted == nil || error.problem == .unsupportedKey {
            step = ReplicationStep(dropping: pending)
        }
        if step.rest != pending { try await self.acknowledge(step) }
        return false
    }

    /// Waits before the next attempt, at least as long as the target asks.
    private func pause(after error: RemoteError) async {
        await self.link.time.sleep(for: max(self.link.interval * (self.failures - 1), error.slowDown ?? .zero))
    }

    private func find(in store: any TargetStore) async throws -> TargetObject {
        let link = self.link
        guard var name = RemoteCopyName(of: self.name.key, in: link.id, named: link.name, at: link.rules.target) else {
            throw RemoteError(.unsupportedKey, "the key is too long with the target's prefix")
        }
        name.ticket = self.epoch?.ticket ?? 0
        return try await store.find(name, version: nil)
    }

    private func situation(
        _ found: TargetObject,
        in store: any TargetStore,
        at location: ObjectLocation
    ) -> ReplicationStep.Situation {
        ReplicationStep.Situation(
            of: self.name.key,
            by: self.link.rules,
            versioning: location.bucket.settings.versioning,
            target: found.state,
            targetKeepsVersions: store.profile.keepsVersions
        )
    }

    private func plan(
        for found: TargetObject,
        in store: any TargetStore,
        pending: (ObjectRecord) -> PendingReplication?
    ) async throws -> ReplicationStep? {
        let location = try await self.location()
        let situation = self.situation(found, in: store, at: location)
        return try await self.manifests.archive.read(location) { record, pages in
            var situation = situation
            situation.target = found.state(beside: record.current)
            return pending(record).map {
                ReplicationStep(for: $0, of: record, in: self.injectingBugs(into: situation), pages: &pages)
            }
        }
    }

    private func injectingBugs(into situation: consuming ReplicationStep.Situation) -> ReplicationStep.Situation {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.unmarkedObjectReplaced), situation.target == .unmarked {
            situation.target = .deleted
        }
        if self.metadata.settings.injects(.resyncRestoresOldVersion) {
            situation.hasVersions = false
        }
        if self.metadata.settings.injects(.refusedVersionDropped) { situation.sendsHistory = false }
        #endif
        return situation
    }

    private func execute(_ step: ReplicationStep, on found: TargetObject, in store: any TargetStore) async throws {
        switch step.action {
        case nil: break
        case .send(let version):
            guard self.lastSent != version.id else {
                throw RemoteError(.sourceInvalid, "the target confirms the object, and does not keep it")
            }
            assert(!version.isMarker, "A delete marker is sent as a deletion.")
            try self.checkKeepsLock(of: version, in: store)
            let copySource = step.pending.copy.flatMap { $0.version == version.id ? $0.copySource : nil }
            try await self.send(version, copySource: copySource, replacing: found, in: store)
            self.lastSent = version.id
            self.link.recordArrival(of: self.name.key, isNew: found.mark == nil)
        case .update(let version, let keepsEdits):
            try self.checkKeepsLock(of: version, in: store)
            let replica = try await self.search(from: found, like: (version.size, version.lastModified), in: store) {
                $0.mark?.version == version.id
            }
            if let replica { try await store.update(replica, to: version, keepsEdits: keepsEdits) }
        case .delete(let time): try await store.delete(found, at: time)
        }
    }

    /// Refuses a version whose remote copy would lose its lock, unless an administrator allows that.
    private func checkKeepsLock(of version: Version, in store: any TargetStore) throws {
        guard !store.profile.hasObjectLock, !self.link.rules.dropsLocks,
            version.lock.legalHold == true || version.lock.retention?.until ?? 0 > self.link.wallTime.seconds
        else { return }
        throw RemoteError(.differs, "the target has no object lock (allow that with: triolet replication set --yes)")
    }

    private func send(
        _ version: Version,
        copySource: CopiedObject?,
        replacing old: consuming TargetObject,
        in store: any TargetStore
    ) async throws {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.replicaSentUnconditionally) {
            old = try await self.find(in: store)
        }
        #endif
        let found = old
        let location = try await self.location()
        let content = ObjectReader(manifests: self.manifests, target: location, version: version)
        if let copySource, store.profile.isTriolet, self.failures < Self.attemptsMax - 1 {
            do {
                if let twin = try await self.twin(of: copySource, in: store) {
                    try await store.put(version, content: content, twin: twin, replacing: found)
                    return self.count(version, method: "copy")
                }
            } catch let error as RemoteError where ![.sourceUnavailable, .targetChanged].contains(error.problem) {
                // The target has refused the server-side copy, so the content is uploaded instead.
            }
        }
        // For an object larger than one chunk, a temporary reference keeps the content from being garbage-collected if
        // the version is replaced during the transfer. A smaller object needs no reference, because its transfer ends
        // before the content would be collected.
        var reference: TemporaryReference?
        if version.size > Limit.chunkBytes, let shared = SharedContent(of: version) {
            // If the temporary reference cannot be added, the upload goes on without it. A cluster whose disks are full
            // may refuse to store the reference, but its objects must still be replicated.
            reference = try? await self.manifests.protect(shared, for: location)
        }
        defer { if let reference { self.manifests.release(reference) } }
        try await store.put(version, content: content, twin: nil, replacing: found)
        self.count(version, method: "upload")
    }

    private func count(_ version: Version, method: String) {
        Counter(
            label: "replicated_bytes_total",
            dimensions: [("remote", self.link.rules.target.remote), ("method", method)]
        ).increment(by: version.size)
    }

    /// Finds the remote copy of the object from which this version was copied, if its ETag and checksum show the same
    /// content (rule REPL-8).
    private func twin(of copySource: CopiedObject, in store: any TargetStore) async throws -> TargetObject? {
        let bucket =
            copySource.bucket == self.link.name
            ? try await self.link.bucket() : try? await self.metadata.bucketRecord(copySource.bucket)
        guard copySource.checksum != nil, let bucket, let target = bucket.settings.replication?.target,
            target.remote == self.link.rules.target.remote,
            let name = RemoteCopyName(of: copySource.key, in: bucket.id, named: copySource.bucket, at: target)
        else { return nil }
        let current = try await store.find(name, version: nil)
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.copyTrustsName), current.mark != nil { return current }
        #endif
        return try await self.search(from: current, like: (copySource.size, copySource.lastModified), in: store) {
            $0.object?.etag == copySource.etag && $0.object?.size == copySource.size
                && $0.object?.checksum == copySource.checksum
        }
    }

    /// Returns a version of one key at the target for which `isWanted` is true, or nil if there is none.
    ///
    /// The key's current object is tried first. Then up to `candidatesMax` of its versions with the size `model.size`
    /// are tried, beginning with the one whose time is nearest to `model.time`.
    private func search(
        from current: TargetObject,
        like model: (size: UInt64, time: HybridTime),
        in store: any TargetStore,
        isWanted: (TargetObject) -> Bool
    ) async throws -> TargetObject? {
        if isWanted(current) { return current }
        guard store.profile.keepsVersions, current.state != .empty else { return nil }
        func distance(_ version: RemoteVersion) -> UInt64 {
            max(version.modified, model.time).seconds - min(version.modified, model.time).seconds
        }
        let versions = try await store.versions(of: current.name)
        let candidates = versions.filter {
            !$0.isMarker && $0.size == model.size
        }
        for candidate in candidates.sorted(by: { distance($0) < distance($1) }).prefix(Self.candidatesMax) {
            let found = try await store.find(current.name, version: candidate.id)
            if isWanted(found) { return found }
        }
        guard versions.count < Limit.listEntries, candidates.count <= Self.candidatesMax else {
            throw RemoteError(.tooManyVersions, "the target has too many versions to find an old one")
        }
        return nil
    }

    private func location() async throws -> ObjectLocation {
        ObjectLocation(name: self.name, bucket: try await self.link.bucket())
    }

    @discardableResult
    private func acknowledge(_ step: ReplicationStep) async throws -> ReplicationChange.Outcome {
        try await self.change { _ in .acknowledge(step, at: self.metadata.ballots.now()) }
    }

    /// Changes the key's pending replication, but only while the bucket still has the rules with which this sender
    /// started.
    @discardableResult
    private func change(_ make: (BucketRecord) -> ReplicationChange) async throws -> ReplicationChange.Outcome {
        try await self.metadata.change(
            try await self.location(),
            WriteTerms(ignoresFreeze: true, keepsImportState: true)
        ) {
            bucket in
            make(try self.link.check(bucket))
        }
    }
}
