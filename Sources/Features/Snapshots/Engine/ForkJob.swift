import Content
import Coordinator
import Jobs
import MetadataClient
import ObjectStore
import Runtime
import StoreModel

/// Fills a new bucket with the objects of a snapshot.
package struct ForkJob: SnapshotJob {
    /// How many times a fork waits for the next measurement of quota usage and tries again, after a quota has refused
    /// its reservation.
    ///
    /// The refusal may be spurious, because the usage can count a recent write twice until those measurements have been
    /// taken.
    private static let measurementsAwaited = 2

    let context: JobContext

    init(_ context: JobContext) { self.context = context }

    var consumesKeys: Bool { false }
    var reportsSkippedKeys: Bool { false }

    /// Deletes a snapshot that was taken only for this job, and opens the fork if it is complete or else discards it.
    static func finish(_ job: JobRecord, operations: ClientOperations) async throws(ClusterError) {
        let buckets = operations.buckets
        let snapshot = job.restoredSnapshot
        let source = job.definition.source.bucket
        if snapshot.isTemporary,
            let own = try await buckets.existingBucket(source)?.snapshot(closing: snapshot.generation)
        {
            try await buckets.change(.delete(own), of: source, id: job.sourceBucket)
        }
        let isComplete = job.state == .done && job.progress.failed.keys == 0
        if isComplete, try await buckets.advance(job.target.name, id: job.targetBucket, by: .open) != nil { return }
        // A fork that is open already stays as it is.
        try await operations.discardFork(job.target.name, id: job.targetBucket)
    }

    static func list(
        _ request: ListRequest,
        of job: JobRecord,
        into page: inout JobPage,
        lister: ObjectLister
    ) async throws(ClusterError) {
        var request = request
        request.snapshot = job.restoredSnapshot.generation
        try await page.addObjects(request, lister: lister)
    }

    /// Reserves the quota for all objects of the fork at once, so that no other write can make the fork fail halfway.
    func reserve(_ total: KeyCount) async throws(ClusterError) -> QuotaReservation? {
        let metadata = self.context.metadata
        func attempt() throws(ClusterError) -> QuotaReservation? {
            let bucket = self.context.buckets.target
            return try metadata.quotaLedger.reserve(.init(total), in: self.context.job.target.name, of: bucket)
        }
        for _ in 0..<Self.measurementsAwaited {
            do throws(ClusterError) { return try attempt() } catch {
                await metadata.environment.time.sleep(for: MetadataClient.quotaInterval)
            }
        }
        return try attempt()
    }

    func execute(_ key: ObjectKey) async throws {
        let source = self.context.source(key)
        let record = try await self.context.metadata.record(source)
        await self.context.metadata.environment.failpoint(.job)
        guard let version = record.version(at: self.snapshot.generation) else {
            throw JobProblem.noSuchSnapshot
        }
        let target = self.context.target(key)
        var copy = try await self.copy(of: version, replacedBy: record.current, at: source, to: target, if: .absent)
        // The copy gets a private ACL: the object's owner and its grantees have no rights in the fork.
        copy.request.access = ACL(owner: target.bucket.settings.access.owner)
        copy.request.keptTime = version.lastModified
        do throws(ClusterError) {
            try await self.context.operations.copier.copy(copy, under: self.context.control)
        } catch {
            // Only this job writes to the fork, so a failed condition means that the key has been copied already.
            guard error.code == .preconditionFailed else { throw error }
        }
    }
}
