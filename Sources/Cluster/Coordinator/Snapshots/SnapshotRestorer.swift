import ChunkClient
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel

/// Restores single keys from a snapshot, for a rollback or a fork, by conditional writes.
///
/// Each call may be repeated, and may run on two nodes at once. No quota is reserved: the content
/// exists already. Source: docs/protocol/snapshots.md, rules RESTORE-1 to RESTORE-5.
struct SnapshotRestorer: Sendable {
    let job: JobRecord
    let snapshot: JobSnapshot
    let buckets: (source: BucketRecord, target: BucketRecord)
    let operations: ClientOperations

    private var metadata: MetadataClient { self.operations.copier.metadata }

    /// The generations whose changes a rollback undoes (rule RESTORE-2).
    private var undone: Range<UInt64> {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.rollbackReplacesLaterWrite) {
            return self.snapshot.undone.lowerBound..<UInt64.max
        }
        #endif
        return self.snapshot.undone
    }

    /// - Throws: a ``JobProblem`` if the key stays as it is; a ``ClusterError`` of a step.
    func execute(_ key: ObjectKey) async throws {
        let source = ObjectLocation(
            name: ObjectName(self.job.definition.source.bucket, key),
            bucket: self.buckets.source
        )
        let record = try await self.metadata.record(source)
        let version = record.version(at: self.snapshot.generation)
        await self.metadata.environment.failpoint(.job)
        guard let fork = self.job.definition.target?.bucket else {
            return try await self.rollBack(source, from: record, to: version)
        }
        guard var version else { throw JobProblem.noSuchSnapshot }
        version.access = AccessList(owner: version.access.owner)
        let target = ObjectLocation(name: ObjectName(fork, key), bucket: self.buckets.target)
        do throws(ClusterError) {
            try await self.copy(version, from: source, to: target, if: .absent)
        } catch {
            // Only this job writes to the fork.
            guard error.code == .preconditionFailed else { throw error }
        }
    }

    private func rollBack(_ target: ObjectLocation, from record: ObjectRecord, to version: Version?)
        async throws
    {
        guard record.difference(from: self.snapshot.generation) != nil else { return }
        let undone = self.undone
        guard undone.contains(record.since) else {
            if let version, record.current?.id.low == self.job.mark(of: version) { return }
            throw JobProblem.writtenLater
        }

        if let version {
            return try await self.copy(version, from: target, to: target, if: .changed(in: undone))
        }
        // A key has no revision either if its snapshot is deleted, after the end of this job.
        try await self.metadata.snapshots.check(
            self.snapshot.generation,
            of: target.name.bucket,
            id: target.bucket.id
        )
        var request = DeleteRequest(name: target.name, owner: target.bucket.settings.access.owner)
        request.condition = .changed(in: undone)
        _ = try await self.operations.deleter.delete(request, in: target.bucket)
    }

    /// Copies a version by reference, with its access list, and encrypted as it is.
    private func copy(
        _ version: Version,
        from source: ObjectLocation,
        to target: ObjectLocation,
        if condition: WriteCondition
    ) async throws(ClusterError) {
        try self.metadata.checkRoom(in: target.key.partition)
        var request = CopyRequest(
            source: source.name,
            target: target.name,
            storageClass: version.storageClass,
            metadata: version.metadata,
            condition: condition
        )
        request.access = version.access
        request.keepsTime = self.job.definition.operation == .fork
        let now = self.metadata.ballots.now()
        let report = CopyReport(
            CopyID(value: 0),
            of: source.name,
            to: target.name,
            part: nil,
            started: 0
        )
        let plan = ObjectCopier.Plan(
            request: request,
            source: source,
            version: version,
            checksums: version.checksums,
            target: target,
            hasCachedBucket: false,
            versionID: VersionID(at: now, random: self.job.mark(of: version)),
            progress: CopyProgress(report, time: self.metadata.environment.time),
            began: now,
            attempt: nil
        )
        guard try await self.operations.copier.copyAsStored(plan) != nil else {
            throw ClusterError(.versionGone)
        }
    }
}

extension ObjectLister {
    /// A page of the keys that a rollback to a snapshot changes, with the sizes that it restores.
    func changes(since snapshot: JobSnapshot, _ request: ListRequest) async throws(ClusterError)
        -> (keys: [(key: ObjectKey, bytes: UInt64)], next: [UInt8]?)
    {
        let bucket = try await self.metadata.bucketRecord(request.bucket)
        let page = try await self.listing(of: bucket, name: request.bucket) {
            $0.difference(from: snapshot.generation)
        }
        .entries(
            .changed(bucket.id, snapshot.generation, prefix: request.prefix),
            after: request.after,
            limit: request.limit
        )
        var keys: [(key: ObjectKey, bytes: UInt64)] = []
        for case .row(.object(_, let key), let size) in page.entries {
            var reader = ByteReader(size)
            keys.append((key, (try? reader.read()) ?? 0))
        }
        return (keys, page.next)
    }
}
