import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel

/// Restores the keys of a bucket to what a snapshot shows, and spares all later writes.
struct RollbackJob: SnapshotJob {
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

    func nextPage(after position: [UInt8]?, limit: Int) async throws(ClusterError) -> JobPage {
        try await JobPage(of: self.context.job.definition, after: position, limit: limit) {
            page,
            request throws(ClusterError) in
            try await page.addChanges(
                since: self.snapshot,
                request,
                lister: self.context.operations.lister
            )
        }
    }

    func execute(_ key: ObjectKey) async throws {
        let target = self.context.source(key)
        let record = try await self.metadata.record(target)
        let version = record.version(at: self.snapshot.generation)
        await self.metadata.environment.failpoint(.job)
        try self.context.control.check()
        guard record.difference(from: self.snapshot.generation) != nil else { return }
        let undone = self.undone
        guard undone.contains(record.since) else {
            if let version, record.current?.id.low == self.context.job.mark(of: version) { return }
            throw JobProblem.writtenLater
        }

        if let version {
            var copy = self.copy(of: version, at: target, to: target, if: .changed(in: undone))
            let settings = target.bucket.settings
            copy.request.access = self.context.authority.restored(version.access, under: settings)
            try await self.context.operations.copier.copy(copy, under: self.context.control)
            return
        }
        // A key has no revision either if its snapshot is deleted, after the end of this job.
        try await self.metadata.snapshots.check(
            self.snapshot.generation,
            of: target.name.bucket,
            id: target.bucket.id
        )
        var request = DeleteRequest(name: target.name, owner: target.bucket.settings.access.owner)
        request.condition = .changed(in: undone)
        _ = try await self.context.operations.deleter.delete(request, in: target.bucket)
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
