import Content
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

    init(_ key: ObjectKey, link: TargetLink) {
        self.name = ObjectName(link.name, key)
        self.link = link
    }

    private var metadata: MetadataClient { self.link.metadata }
    private var manifests: ManifestStore { self.link.replicator.operations.versions.manifests }

    /// Works on the key's note until it is gone, has a problem, or is not due.
    ///
    /// `listed` is the note as a list has shown it; it is due.
    func run(from listed: PendingReplication, while isDue: (PendingReplication) -> Bool)
        async throws
    {
        guard self.link.rules.rule(for: self.name.key) != nil else {
            try await self.change { .discard(through: $0.generation) }
            return
        }
        guard listed.hasWork else {
            try await self.acknowledge(ReplicationStep(dropping: listed, closingGap: true))
            return
        }
        for _ in 0..<Self.stepsMax {
            do {
                guard let note = try await self.step(if: isDue), note.problem == nil, isDue(note)
                else { return }
            } catch let error as RemoteError {
                guard try await self.mayRetry(after: error) else { return }
            } catch let error as ClusterError
                where [.dataUnavailable, .keyUnavailable].contains(error.code)
            {
                guard try await self.mayRetry(after: RemoteError(.dataUnavailable, "\(error)"))
                else { return }
            }
        }
    }

    /// Gives the key a note, so that its object is sent if the target lacks it.
    ///
    /// `stale` is a version whose replica may have got outdated tags or locks from this sender.
    @discardableResult
    func requestComparison(repairing stale: Version? = nil) async throws -> PendingReplication? {
        let now = self.link.wallTime
        return try await self.change {
            .compare(generation: $0.generation, at: now, edited: stale?.modified)
        }.new
    }

    /// Does the same only if the target is behind, so that equal keys cost no write.
    func compare() async throws {
        let store = try await self.link.store()
        do {
            let found = try await self.find(in: store)
            var probe = PendingReplication(
                created: .zero,
                generation: 0,
                at: self.link.rules.started
            )
            probe.compares = true
            // A key that has a note gets the request in any case: its own work may be only an edit.
            if let step = try await self.plan(
                for: found,
                in: store,
                note: { $0.replication == nil ? probe : nil }
            ) {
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
    func isLost() async throws -> Bool? {
        let before = try await self.metadata.record(try await self.location())
        guard before.replication == nil, let version = before.current, version.isOriginal,
            !version.needsCustomerKey
        else { return nil }
        switch try await self.find(in: try await self.link.store()).state(beside: version) {
        case .replica(let mark) where mark.version == version.id || mark.time > version.modified:
            return false
        case .unmarked: return nil
        case .replica, .empty, .deleted:
            let after = try await self.metadata.record(try await self.location())
            return after.replication == nil && after.modified == before.modified ? true : nil
        }
    }

    /// Gives up what has failed at the key.
    ///
    /// - Returns: false, with nothing changed, unless the key has a problem and keeps it meanwhile.
    func skip() async throws -> Bool {
        let step = try await self.manifests.archive.read(try await self.location()) {
            record,
            pages in
            record.replication.flatMap {
                $0.problem == nil ? nil : ReplicationStep(skipping: $0, of: record, pages: &pages)
            }
        }
        guard let step else { return false }
        return try await self.acknowledge(step).old == step.note
    }

    /// - Returns: the note afterwards.
    private func step(if isDue: (PendingReplication) -> Bool) async throws -> PendingReplication? {
        self.attempt = nil
        let store = try await self.link.store()
        let found = try await self.find(in: store)
        guard let step = try await self.plan(for: found, in: store, note: { $0.replication }),
            isDue(step.note)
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
        // Another sender has finished the note meanwhile, and this write may have replaced its own.
        if step.action != nil, old?.created != step.note.created {
            return try await self.requestComparison(repairing: step.written)
        }
        return new
    }

    /// Records the failure in the key's note, unless another try is worthwhile.
    ///
    /// - Throws: if the target is down; the key then waits like all others.
    private func mayRetry(after error: RemoteError) async throws -> Bool {
        try await self.link.store(after: self.link.time.now)
        self.failures += 1
        if [.sourceUnavailable, .targetChanged].contains(error.problem),
            self.failures < Self.attemptsMax
        {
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
        guard
            let name = ReplicaName(of: self.name.key, in: self.link.id, at: self.link.rules.target)
        else {
            throw RemoteError(.unsupportedKey, "the key is too long with the target's prefix")
        }
        return try await store.find(name, version: nil)
    }

    private func plan(
        for found: TargetObject,
        in store: any ReplicaStore,
        note: (ObjectRecord) -> PendingReplication?
    ) async throws -> ReplicationStep? {
        let location = try await self.location()
        let situation = ReplicationStep.Situation(
            of: self.name.key,
            by: self.link.rules,
            versioning: location.bucket.settings.versioning,
            target: found.state,
            targetKeepsVersions: store.profile.keepsVersions
        )
        return try await self.manifests.archive.read(location) { record, pages in
            var situation = situation
            situation.target = found.state(beside: record.current)
            return note(record).map {
                ReplicationStep(
                    for: $0,
                    of: record,
                    in: self.injectingBugs(into: situation),
                    pages: &pages
                )
            }
        }
    }

    private func injectingBugs(into situation: consuming ReplicationStep.Situation)
        -> ReplicationStep.Situation
    {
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

    private func execute(
        _ step: ReplicationStep,
        on found: TargetObject,
        in store: any ReplicaStore
    ) async throws {
        switch step.action {
        case nil: break
        case .send(let version):
            guard self.lastSent != version.id else {
                throw RemoteError(
                    .sourceInvalid,
                    "the target confirms the object, and does not keep it"
                )
            }
            try self.checkKeepsLock(of: version, in: store)
            let origin = step.note.copy.flatMap { $0.version == version.id ? $0.origin : nil }
            try await self.send(version, origin: origin, replacing: found, in: store)
            self.lastSent = version.id
            self.link.recordArrival(of: self.name.key, isNew: found.mark == nil)
        case .update(let version, let keepsEdits):
            try self.checkKeepsLock(of: version, in: store)
            let replica = try await self.search(
                from: found,
                like: (version.size, version.lastModified),
                in: store
            ) { $0.mark?.version == version.id }
            if let replica { try await store.update(replica, to: version, keepsEdits: keepsEdits) }
        case .delete(let time): try await store.delete(found, at: time)
        }
    }

    /// Refuses a version whose replica would lose its lock, unless an administrator allows that.
    private func checkKeepsLock(of version: Version, in store: any ReplicaStore) throws {
        guard !store.profile.hasObjectLock, !self.link.rules.dropsLocks,
            version.lock.legalHold == true
                || version.lock.retention?.until ?? 0 > self.link.wallTime.seconds
        else { return }
        throw RemoteError(
            .differs,
            "the target has no object lock (allow that with: triolet replication add --yes)"
        )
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
            } catch let error as RemoteError
                where ![.sourceUnavailable, .targetChanged].contains(error.problem)
            {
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
    private func twin(of origin: CopyOrigin, in store: any ReplicaStore) async throws
        -> TargetObject?
    {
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
        return try await self.search(
            from: current,
            like: (origin.size, origin.lastModified),
            in: store
        ) {
            $0.object?.etag == origin.etag && $0.object?.size == origin.size
                && $0.object?.checksum == origin.checksum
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
        for candidate in candidates.sorted(by: { distance($0) < distance($1) }).prefix(
            Self.candidatesMax
        ) {
            let found = try await store.find(current.name, version: candidate.id)
            if isWanted(found) { return found }
        }
        guard versions.count < Limit.listEntries, candidates.count <= Self.candidatesMax else {
            throw RemoteError(
                .tooManyVersions,
                "the target has too many versions to find an old one"
            )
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
    private func change(_ make: (BucketRecord) -> ReplicationChange) async throws
        -> ReplicationChange.Outcome
    {
        try await self.metadata.change(
            try await self.location(),
            WriteTerms(ignoresFreeze: true, keepsOrigin: true)
        ) { bucket in
            make(try self.link.check(bucket))
        }
    }
}
