import Content
import Coordinator
import Manifests
import MetadataClient
import Metrics
import ObjectStore
import Runtime
import StoreModel

/// Executes the steps of one key: reads the target, reads the record, writes, and acknowledges.
///
/// Source: docs/protocol/replication.md, rule REPL-2.
final class KeyReplicator {
    /// After this many steps the key gives its slot to others.
    private static let stepsMax = 64
    /// Tries of a request that fails although the target passes its probes.
    private static let attemptsMax = 4
    /// Old versions of the target that are read in the search for one of them.
    private static let candidatesMax = 100

    private let name: ObjectName
    private let link: TargetLink
    private var failures = 0
    private var lastSent: VersionID?
    /// The step that is being executed.
    private var attempt: ReplicationStep?
    /// The epoch whose ticket the writes carry; it is read before the target and the record.
    private var epoch: Epoch?

    init(_ key: ObjectKey, link: TargetLink) {
        self.name = ObjectName(link.name, key)
        self.link = link
    }

    private var metadata: MetadataClient { self.link.metadata }
    private var manifests: ManifestStore { self.link.replicator.operations.versions.manifests }

    /// Works on the key's note until it is gone, has a problem, or is not due.
    ///
    /// `listed` is the note as a list has shown it; it is due.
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
                guard let note = try await self.step(if: isDue), note.problem == nil, isDue(note) else { return }
            } catch let error as RemoteError {
                guard try await self.mayRetry(after: error) else { return }
            } catch let error as ClusterError
                where [.dataUnavailable, .keyUnavailable, .internalError].contains(error.code)
            {
                guard try await self.mayRetry(after: RemoteError(.dataUnavailable, "\(error)")) else { return }
            }
        }
    }

    /// Makes the target's key equal to the snapshot of a round (rule POINT-6).
    ///
    /// `listed` is the note as a list has shown it.
    ///
    /// - Throws: if that fails, or if the bucket does not confirm this snapshot any more.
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

    /// - Returns: whether the key is confirmed.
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
        // The revisions of a deleted snapshot are pruned, which looks like an absence (rule S6).
        let bucket = try await self.link.bucket(isFresh: true)
        guard bucket.phase(of: self.link.rules) == .confirming(snapshot) else {
            throw ClusterError(.busy, "another sender has ended the round")
        }
        guard let step else { return true }
        guard step.action != nil || step.isConfirmed else {
            let isConflict = step.rest?.problem == .conflict
            throw RemoteError(.differs, isConflict ? "the target has no replica there" : "SSE-C")
        }
        await self.metadata.environment.failpoint(.job)
        try await self.execute(step, on: found, in: store)
        if step.rest != step.note { try await self.acknowledge(step) }
        return step.isConfirmed
    }

    /// Gives the key a note, so that its object is sent if the target lacks it.
    ///
    /// `stale` is a version whose replica may have got outdated tags or locks from this sender.
    @discardableResult
    func requestComparison(repairing stale: Version? = nil) async throws -> PendingReplication? {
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

    /// Does the same only if the target is behind, so that equal keys cost no write.
    ///
    /// If a target with recovery points `isDoubted`, each key that may differ gets the note.
    ///
    /// - Returns: whether such a target has differed.
    func compare(isDoubted: Bool) async throws -> Bool {
        guard self.link.rules.hasPoints else {
            try await self.compareReplica()
            return false
        }
        let isLost = try await self.isLost(judgesEdits: isDoubted)
        if isLost ?? isDoubted { try await self.requestComparison() }
        return isLost == true
    }

    private func compareReplica() async throws {
        let store = try await self.link.store()
        do {
            let found = try await self.find(in: store)
            var probe = PendingReplication(created: .zero, generation: 0, at: self.link.rules.started)
            probe.compares = true
            // A key that has a note gets the request in any case: its own work may be only an edit.
            if let step = try await self.plan(for: found, in: store, note: { $0.replication == nil ? probe : nil }) {
                if case .update = step.action {
                    return try await self.execute(step, on: found, in: store)
                }
                guard step.action != nil || step.rest != nil else { return }
            }
        } catch is RemoteError {
            try await self.link.store(after: self.link.time.now)
        }
        try await self.requestComparison()
    }

    /// Whether the target lacks the key's object, or has an older one; nil unless that has arrived.
    ///
    /// At a target with recovery points any other state counts, also for a key without an object. With `judgesEdits`
    /// the result is nil for an object with tags or a lock, which are not read.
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

    /// Gives up what has failed at the key.
    ///
    /// - Returns: false, with nothing changed, unless the key has a problem and keeps it meanwhile.
    func skip() async throws -> Bool {
        let step = try await self.manifests.archive.read(try await self.location()) { record, pages in
            record.replication.flatMap {
                $0.problem == nil
                    ? nil : ReplicationStep(skipping: $0, of: record, in: self.link.rules.scope, pages: &pages)
            }
        }
        guard let step else { return false }
        return try await self.acknowledge(step).old == step.note
    }

    /// - Returns: the note afterwards.
    private func step(if isDue: (PendingReplication) -> Bool) async throws -> PendingReplication? {
        self.attempt = nil
        if self.link.rules.hasPoints {
            self.epoch = try await self.link.bucket().settings.rounds(of: self.link.rules).epoch
        }
        let store = try await self.link.store()
        let found = try await self.find(in: store)
        guard let step = try await self.plan(for: found, in: store, note: { $0.replication }), isDue(step.note),
            try await self.isAdmitted(step.note)
        else { return nil }
        await self.metadata.environment.failpoint(.job)
        self.attempt = step
        try await self.execute(step, on: found, in: store)
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.acknowledgementIgnoresChange), step.rest == nil {
            return try await self.change { .discard(through: $0.generation) }.new
        }
        #endif
        if step.rest == step.note { return step.note }
        let (old, new) = try await self.acknowledge(step)
        // Another sender has finished the note meanwhile, and this write may have replaced its own. With recovery
        // points the next round confirms each key at which that can happen.
        if step.action != nil, old?.created != step.note.created, self.epoch == nil {
            return try await self.requestComparison(repairing: step.written)
        }
        return new
    }

    /// Whether no round holds the note back, by a bucket record that is not older than the note.
    private func isAdmitted(_ note: PendingReplication) async throws -> Bool {
        guard let epoch = self.epoch else { return true }
        var bucket = try await self.link.bucket()
        if bucket.generation < note.generation {
            bucket = try await self.link.bucket(isFresh: true)
        }
        return bucket.settings.rounds(of: self.link.rules).epoch == epoch
            && self.link.admits(note, in: bucket.phase(of: self.link.rules))
    }

    /// Records the failure in the key's note, unless another try is worthwhile.
    ///
    /// - Throws: if the target is down; the key then waits like all others.
    private func mayRetry(after error: RemoteError) async throws -> Bool {
        let profile = try await self.link.store(after: self.link.time.now).profile
        // The end of an epoch is no fault of the key.
        if let epoch = self.epoch, profile.points?.target?.epoch != epoch { return false }
        self.failures += 1
        if [.sourceUnavailable, .targetChanged].contains(error.problem), self.failures < Self.attemptsMax {
            await self.link.time.sleep(for: self.link.interval * (self.failures - 1))
            return true
        }
        let record = try await self.metadata.record(try await self.location())
        guard let note = record.replication, note.hasWork else { return false }
        // The target may refuse even the read of a key that has nothing to send any more.
        var step = ReplicationStep(
            refusing: note,
            in: self.attempt,
            as: error.problem == .unsupportedKey ? .unsupportedKey : .refused,
            detail: error.description
        )
        if record.versions.isEmpty, note.deleted == nil || error.problem == .unsupportedKey {
            step = ReplicationStep(dropping: note)
        }
        if step.rest != note { try await self.acknowledge(step) }
        return false
    }

    private func find(in store: any ReplicaStore) async throws -> TargetObject {
        guard var name = ReplicaName(of: self.name.key, in: self.link.id, at: self.link.rules.target) else {
            throw RemoteError(.unsupportedKey, "the key is too long with the target's prefix")
        }
        name.ticket = self.epoch?.ticket ?? 0
        return try await store.find(name, version: nil)
    }

    private func situation(
        _ found: TargetObject,
        in store: any ReplicaStore,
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
        in store: any ReplicaStore,
        note: (ObjectRecord) -> PendingReplication?
    ) async throws -> ReplicationStep? {
        let location = try await self.location()
        let situation = self.situation(found, in: store, at: location)
        return try await self.manifests.archive.read(location) { record, pages in
            var situation = situation
            situation.target = found.state(beside: record.current)
            return note(record).map {
                ReplicationStep(for: $0, of: record, in: self.injectingBugs(into: situation), pages: &pages)
            }
        }
    }

    private func injectingBugs(into situation: consuming ReplicationStep.Situation) -> ReplicationStep.Situation {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.unmarkedObjectReplaced), situation.target == .unmarked {
            situation.target = .deleted
        }
        if self.metadata.settings.injects(.comparisonRestoresOldVersion) {
            situation.hasVersions = false
        }
        if self.metadata.settings.injects(.refusedVersionDropped) { situation.sendsHistory = false }
        #endif
        return situation
    }

    private func execute(_ step: ReplicationStep, on found: TargetObject, in store: any ReplicaStore) async throws {
        switch step.action {
        case nil: break
        case .send(let version):
            guard self.lastSent != version.id else {
                throw RemoteError(.sourceInvalid, "the target confirms the object, and does not keep it")
            }
            assert(!version.isMarker, "A delete marker is sent as a deletion.")
            try self.checkKeepsLock(of: version, in: store)
            let origin = step.note.copy.flatMap { $0.version == version.id ? $0.origin : nil }
            try await self.send(version, origin: origin, replacing: found, in: store)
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

    /// Refuses a version whose replica would lose its lock, unless an administrator allows that.
    private func checkKeepsLock(of version: Version, in store: any ReplicaStore) throws {
        guard !store.profile.hasObjectLock, !self.link.rules.dropsLocks,
            version.lock.legalHold == true || version.lock.retention?.until ?? 0 > self.link.wallTime.seconds
        else { return }
        throw RemoteError(.differs, "the target has no object lock (allow that with: triolet replication set --yes)")
    }

    private func send(
        _ version: Version,
        origin: CopyOrigin?,
        replacing old: consuming TargetObject,
        in store: any ReplicaStore
    ) async throws {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.replicaSentUnconditionally) {
            old = try await self.find(in: store)
        }
        #endif
        let found = old
        let location = try await self.location()
        let content = ObjectReader(manifests: self.manifests, target: location, version: version)
        if let origin, store.profile.isTriolet, self.failures < Self.attemptsMax - 1 {
            do {
                if let twin = try await self.twin(of: origin, in: store) {
                    try await store.put(version, content: content, twin: twin, replacing: found)
                    return self.count(version, method: "copy")
                }
            } catch let error as RemoteError where ![.sourceUnavailable, .targetChanged].contains(error.problem) {
                // The target refuses the copy, and may still take an upload.
            }
        }
        // A short transfer ends long before the content of a replaced version is collected.
        var reference: TemporaryReference?
        if version.size > Limit.chunkBytes, let shared = SharedContent(of: version) {
            // A full cluster may refuse the reference, and has to be replicated all the same.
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

    /// The replica of a copy's source, if ETag and checksum show the same content (rule REPL-8).
    private func twin(of origin: CopyOrigin, in store: any ReplicaStore) async throws -> TargetObject? {
        let bucket =
            origin.bucket == self.link.name
            ? try await self.link.bucket() : try? await self.metadata.bucketRecord(origin.bucket)
        guard origin.checksum != nil, let bucket, let target = bucket.settings.replication?.target,
            target.remote == self.link.rules.target.remote,
            let name = ReplicaName(of: origin.key, in: bucket.id, at: target)
        else { return nil }
        let current = try await store.find(name, version: nil)
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.copyTrustsName), current.mark != nil { return current }
        #endif
        return try await self.search(from: current, like: (origin.size, origin.lastModified), in: store) {
            $0.object?.etag == origin.etag && $0.object?.size == origin.size && $0.object?.checksum == origin.checksum
        }
    }

    /// The current object of a key if it is wanted, or else a wanted old version of this size.
    private func search(
        from current: TargetObject,
        like model: (size: UInt64, time: HybridTime),
        in store: any ReplicaStore,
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

    /// Changes the note, in a generation in which the bucket has the link's rules.
    @discardableResult
    private func change(_ make: (BucketRecord) -> ReplicationChange) async throws -> ReplicationChange.Outcome {
        try await self.metadata.change(try await self.location(), WriteTerms(ignoresFreeze: true, keepsOrigin: true)) {
            bucket in
            make(try self.link.check(bucket))
        }
    }
}
