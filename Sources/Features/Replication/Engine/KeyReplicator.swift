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
    /// How often a failed request is tried if the target passes its probes.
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

    /// Sends the key's changes until nothing is pending, the key has a problem, or its next step has to wait.
    ///
    /// `listed` is the pending replication as a list has shown it; its first step may be executed.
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

    /// Makes the target's key equal to the key in the snapshot of a round (rule POINT-6).
    ///
    /// `listed` is the pending replication as a list has shown it.
    ///
    /// - Throws: if the key cannot be sent, or if the round of this snapshot has ended.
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
        // Each pass of the loop sends one of the versions from before the snapshot, or fails.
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
                await self.link.time.sleep(for: self.link.interval * (self.failures - 1))
            }
        }
    }

    /// Executes one step towards the snapshot.
    ///
    /// - Returns: whether the target's key now equals the snapshot's.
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

    /// Marks the key as pending, so that its object is sent if the target lacks the object.
    ///
    /// `stale` is a version whose remote copy may have got outdated tags or locks from this sender.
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
            // Only a key without a pending replication is compared here. For a key that is already pending, `plan`
            // returns nil, and the key is marked for a resync below: its pending work may be only a change of tags or
            // locks, which would not send a missing object.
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
    /// the key is pending.
    ///
    /// At a target with recovery points any difference counts, also at a key without an object. With `judgesEdits` the
    /// result is nil for an object with tags or a lock, because those are not read.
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

    /// Skips what has failed at the key: the refused version, all waiting versions, an edit or a deletion.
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

    /// Executes the next step of the key.
    ///
    /// - Returns: the key's pending replication after the step.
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
        // Another sender has finished this key meanwhile, and this write may have overwritten that sender's newer one,
        // so the key is compared again. With recovery points the next round does that.
        if step.action != nil, old?.created != step.pending.created, self.epoch == nil {
            return try await self.requestResync(repairing: step.written)
        }
        return new
    }

    /// Whether the current round of recovery points lets the change be sent, judged by a bucket record that is at least
    /// as new as the change.
    private func isAdmitted(_ pending: PendingReplication) async throws -> Bool {
        guard let epoch = self.epoch else { return true }
        var bucket = try await self.link.bucket()
        if bucket.generation < pending.generation {
            bucket = try await self.link.bucket(isFresh: true)
        }
        return bucket.settings.rounds(of: self.link.rules).epoch == epoch
            && self.link.admits(pending, in: bucket.phase(of: self.link.rules))
    }

    /// Records the failure in the key's pending replication, unless another try is worthwhile.
    ///
    /// - Throws: if the target is down; the key then waits like all others.
    private func mayRetry(after error: RemoteError) async throws -> Bool {
        let profile = try await self.link.store(after: self.link.time.now).profile
        // A write that was refused because the target's epoch has ended is not recorded as a failure of the key.
        if let epoch = self.epoch, profile.points?.target?.epoch != epoch { return false }
        self.failures += 1
        if [.sourceUnavailable, .targetChanged].contains(error.problem), self.failures < Self.attemptsMax {
            await self.link.time.sleep(for: self.link.interval * (self.failures - 1))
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

    private func find(in store: any TargetStore) async throws -> TargetObject {
        guard var name = RemoteCopyName(of: self.name.key, in: self.link.id, at: self.link.rules.target) else {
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
            // A failure to add the reference is ignored: a full cluster may refuse it, and still has to be replicated.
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
            let name = RemoteCopyName(of: copySource.key, in: bucket.id, at: target)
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

    /// Searches a key of the target for a wanted version: first its current object, and then its old versions of the
    /// given size.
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
