import MetadataClient
import ObjectStore
import Runtime
import StoreModel

/// Fills a new bucket with the objects of a snapshot.
struct ForkJob: SnapshotJob {
    let context: JobContext

    init(_ context: JobContext) { self.context = context }

    var consumesKeys: Bool { false }
    var reportsSkippedKeys: Bool { false }

    static func finish(_ job: JobRecord, operations: ClientOperations) async throws(ClusterError) {
        try await operations.buckets.finish(job)
    }

    func nextPage(after position: [UInt8]?, limit: Int) async throws(ClusterError) -> JobPage {
        try await JobPage(of: self.context.job.definition, after: position, limit: limit) {
            page,
            request throws(ClusterError) in
            var request = request
            request.snapshot = self.snapshot.generation
            try await page.addObjects(request, lister: self.context.operations.lister)
        }
    }

    func execute(_ key: ObjectKey) async throws {
        guard let fork = self.context.job.definition.target?.bucket else {
            preconditionFailure("A fork has a target.")
        }
        let source = self.context.source(key)
        let record = try await self.context.metadata.record(source)
        await self.context.metadata.environment.failpoint(.job)
        guard let version = record.version(at: self.snapshot.generation) else {
            throw JobProblem.noSuchSnapshot
        }
        let target = ObjectLocation(
            name: ObjectName(fork, key),
            bucket: self.context.buckets.target
        )
        var copy = self.copy(of: version, at: source, to: target, if: .absent)
        // The fork lacks the policy that may have held back the former owner of an object.
        copy.request.access = AccessList(owner: target.bucket.settings.access.owner)
        copy.request.keepsTime = true
        do throws(ClusterError) {
            try await self.context.operations.copier.copy(copy, under: self.context.control)
        } catch {
            // Only this job writes to the fork, so the key has its copy already.
            guard error.code == .preconditionFailed else { throw error }
        }
    }
}
