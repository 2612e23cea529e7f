import Coordinator
import Jobs
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel

/// Restores the keys of a bucket to what a snapshot shows, under a ``WriteFreeze``.
package struct RollbackJob: SnapshotJob {
    let context: JobContext

    init(_ context: JobContext) { self.context = context }

    var consumesKeys: Bool { true }
    var reportsSkippedKeys: Bool { true }

    private var metadata: MetadataClient { self.context.metadata }

    /// The range of bucket generations whose changes this rollback undoes (rule RESTORE-2).
    ///
    /// A generation numbers the period between two snapshots of a bucket. The range begins just after the snapshot that
    /// is restored, and has a fixed end, so that later writes are kept.
    private var undone: Range<UInt64> {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.rollbackReplacesLaterWrite) {
            return self.snapshot.undone.lowerBound..<UInt64.max
        }
        #endif
        return self.snapshot.undone
    }

    static func finish(_ job: JobRecord, operations: ClientOperations) async throws(ClusterError) {
        try await operations.buckets.thaw(job.definition.source.bucket, after: job.id)
    }

    static func list(
        _ request: ListRequest,
        of job: JobRecord,
        into page: inout JobPage,
        lister: ObjectLister
    ) async throws(ClusterError) {
        try await page.addChanges(since: job.restoredSnapshot, request, lister: lister)
    }

    func execute(_ key: ObjectKey) async throws {
        let target = self.context.target(key)
        let record = try await self.metadata.record(target)
        let version = record.version(at: self.snapshot.generation)
        await self.metadata.environment.failpoint(.job)
        try self.context.control.check()
        guard record.difference(from: self.snapshot.generation) != nil else { return }
        let settings = target.bucket.settings
        let restoresRights = self.context.job.definition.restoresRights
        let access = version.map {
            let list = restoresRights ? $0.access : $0.access.narrowed(to: record.current?.access)
            return self.context.authority.restored(list, under: settings)
        }
        // Skip the key if its current version is already a rollback's copy of the snapshot's version. Its ACL is
        // compared with `access`, not with the snapshot's ACL, because a rollback drops grants that the bucket now
        // forbids, or that the key has lost.
        if let version, let access, record.current?.isSame(as: version, access: access) == true {
            return
        }
        let condition = try await self.condition(ofReplacing: record, in: target.name.bucket)

        if let version, let access {
            if !restoresRights { try await self.checkOpensNothing(version, replacing: record.current, at: target) }
            var copy = try await self.copy(
                of: version,
                replacedBy: record.current,
                at: target,
                to: target,
                if: condition
            )
            // The restored copy keeps its original `Last-Modified` if the key now has no version, or if the newest
            // version has that same time, which is the case when only tags or the ACL have changed since the snapshot.
            if record.newest == nil || record.newest?.lastModified == version.lastModified {
                copy.request.keptTime = version.lastModified
            }
            copy.request.access = access
            try await self.context.operations.copier.copy(copy, under: self.context.control)
            return
        }
        // The snapshot has no version of this key, so the key is to be deleted. First check that the snapshot still
        // exists: if the job has ended meanwhile and the snapshot was deleted, the lookup above also finds no version,
        // and a key that belongs in the bucket would be deleted.
        try await self.metadata.snapshots.check(self.snapshot.generation, of: target.name.bucket, id: target.bucket.id)
        var request = DeleteRequest(name: target.name, owner: target.bucket.settings.access.owner)
        request.condition = condition
        _ = try await self.context.operations.deleter.delete(request, at: target, promised: nil)
    }

    /// Refuses a version that the job cannot protect like the present object.
    ///
    /// Other tags may open it to other users, and the job has no customer's key.
    private func checkOpensNothing(_ version: Version, replacing present: Version?, at target: ObjectLocation)
        async throws
    {
        let changed = Set(version.tags).symmetricDifference(present?.tags ?? []).map { $0.key.lowercased() }
        let losesKey = present?.encryption?.key.kind == .customer && version.encryption?.key.kind != .customer
        guard losesKey || !changed.isEmpty else { return }
        guard try await self.criteria(at: target).tags.isDisjoint(with: changed), !losesKey else {
            throw self.metadata.clusterFormat < .fourth ? JobProblem.accessDenied : .widensAccess
        }
    }

    /// Returns the condition for the job's write to a key.
    ///
    /// The condition keeps a late write of the job from replacing what a client has written after the job ended.
    private func condition(ofReplacing record: ObjectRecord, in bucket: BucketReference) async throws -> WriteCondition
    {
        if self.undone.contains(record.since) { return .changed(in: self.undone) }
        // The key has changed since the rollback began. If this job's write freeze is still in place after the record
        // was read, that change can only have been to the object's lock, and the key is restored. Otherwise a client
        // may have written the key after the job ended, so the key is left alone.
        guard try await self.metadata.bucketRecord(bucket).freeze?.job == self.context.job.id else {
            throw JobProblem.writtenLater
        }
        // Require only that the newest version still has the same id. A stricter condition would let a client block the
        // restore by changing the object's lock again and again.
        return .newest(record.newest?.id)
    }
}
