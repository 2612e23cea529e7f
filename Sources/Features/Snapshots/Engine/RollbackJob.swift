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

    /// The generations whose changes a rollback undoes (rule RESTORE-2).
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
        let access = version.map { self.context.authority.restored($0.access, under: settings) }
        // Skip the key if its current version is already a rollback's copy of the snapshot's version. Its ACL is
        // compared with `access`, not with the snapshot's ACL, because a rollback drops grants that the bucket now
        // forbids.
        if let version, let access, let current = record.current, current.id != version.id,
            current.isSame(as: version, access: access)
        {
            return
        }
        let condition = try await self.condition(ofReplacing: record, in: target.name.bucket)

        if let version, let access {
            var copy = self.copy(of: version, at: target, to: target, if: condition)
            // The times are equal if only the tags or the ACL of the version have changed.
            if record.newest == nil || record.newest?.lastModified == version.lastModified {
                copy.request.keptTime = version.lastModified
            }
            copy.request.access = access
            try await self.context.operations.copier.copy(copy, under: self.context.control)
            return
        }
        // A key also has no revision if the snapshot was deleted after this job ended. The check rules out that case.
        try await self.metadata.snapshots.check(self.snapshot.generation, of: target.name.bucket, id: target.bucket.id)
        var request = DeleteRequest(name: target.name, owner: target.bucket.settings.access.owner)
        request.condition = condition
        _ = try await self.context.operations.deleter.delete(request, at: target, promised: nil)
    }

    /// Returns the condition for the job's write to a key.
    ///
    /// The condition keeps a late write of the job from replacing what a client has written after the job ended.
    private func condition(ofReplacing record: ObjectRecord, in bucket: BucketReference) async throws -> WriteCondition
    {
        if self.undone.contains(record.since) { return .changed(in: self.undone) }
        // If the freeze still holds after the record was read, then clients can have changed only the object's lock.
        guard try await self.metadata.bucketRecord(bucket).freeze?.job == self.context.job.id else {
            throw JobProblem.writtenLater
        }
        // A client that keeps changing the lock must not keep the key from being restored.
        return .newest(record.newest?.id)
    }
}
