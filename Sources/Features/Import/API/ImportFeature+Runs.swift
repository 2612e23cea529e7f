import AdminAPI
import AdminCore
import Coordinator
import Import
import Jobs
import MetadataClient
import ObjectStore
import RemotesAPI
import Runtime
import S3Client
import S3Gateway
import S3Protocol
import StoreModel

/// Starts and reports the runs of imports.
extension ImportFeature {
    func imports() async throws -> ImportList {
        let jobs = try await self.registry.jobs.jobs()
        let buckets = try await self.store.metadata.listing().buckets(keeping: [.upstream])
        return ImportList(imports: self.reports(of: buckets, jobs: jobs))
    }

    /// Reports the imports that have not finished; the jobs are read only if there is such an import.
    package func openImports() async throws -> [ImportReport] {
        let open = try await self.store.metadata.listing().buckets(keeping: [.upstream]).filter {
            $1.settings.hasUnfinishedImport
        }
        guard !open.isEmpty else { return [] }
        return self.reports(of: open, jobs: try await self.registry.jobs.jobs())
    }

    private func reports(of buckets: [(BucketName, BucketRecord)], jobs: [JobRecord]) -> [ImportReport] {
        buckets.compactMap { name, bucket in
            bucket.settings.upstream.map {
                ImportReport(of: name, from: $0, job: jobs.importing(bucket.id), at: self.store.metadata.ballots.now())
            }
        }
    }

    func importStatus(of bucket: String, cancels: Bool) async throws -> ImportReport {
        // The jobs are read before the bucket, so that a job which has finished the import is never shown beside an
        // open import.
        let jobs = try await self.registry.jobs.jobs()
        let (name, id, upstream) = try await self.move(of: bucket)
        let job = jobs.importing(id)
        if cancels, let job { _ = try await self.registry.jobs.cancel(job.id) }
        return ImportReport(of: name, from: upstream, job: job, at: self.store.metadata.ballots.now())
    }

    func name(_ request: NamedKeys, in bucket: String) async throws {
        let keys = request.keys.compactMap {
            PercentEncoding.decode($0.utf8).flatMap { ObjectKey($0) }
        }
        guard keys.count == request.keys.count, keys.count <= NamedKeys.countMax else {
            throw AdminError(.invalid, "invalid keys (valid: \(NamedKeys.countMax), each 1 to 1,024 bytes of UTF-8)")
        }
        let name = try NodeAccess.bucketName(bucket, kind: .unknown)
        do { try await self.registry.name(keys, in: name) } catch let refusal as ImportRegistry.Refusal {
            throw AdminError(refusal, of: name)
        }
    }

    func start(_ request: RunRequest, into bucket: String) async throws -> ImportReport {
        var run = ImportRun(request.mode.stored)
        run.deletesVanished = request.delete == true
        run.acceptsLoss = request.acceptLoss == true
        run.acceptsOpaqueETags = request.acceptOpaqueEtags == true
        run.bytesPerSecond = request.bytesPerSecond ?? 0
        guard run.mode == .finish || !run.deletesVanished && !run.acceptsLoss else {
            throw AdminError(.invalid, "only a finish deletes keys, or accepts their loss")
        }
        guard request.bytesPerSecond ?? .max >= RunRequest.rateMin else {
            throw AdminError(.invalid, "invalid bandwidth (valid: 64KiB a second, or more)")
        }
        let (name, _, upstream) = try await self.move(of: bucket)
        var warnings: [String] = []
        let compares = run.mode == .check || run.mode == .finish
        if upstream.state == .open, run.mode != .abandon, compares || upstream.isInternal {
            let source = ImportRequest(remote: upstream.remote, source: upstream.bucket)
            let planner = try await ImportPlanner(source, into: bucket, of: self)
            if compares {
                let comparison = try await planner.compareSettings(before: request)
                warnings = comparison.differences
                run.seeksOldVersions = !upstream.includesVersions && comparison.mayHaveVersions && run.mode == .finish
            }
            if run.mode == .finish, request.acceptWiderRights != true { try await self.checkUsers(of: upstream.remote) }
            if upstream.isInternal {
                try await planner.checkSourceIsHere()
                warnings.append(ImportPlanner.internalWarning)
            }
        }
        let total = request.totalKeys.map { KeyCount(keys: $0, bytes: request.totalBytes ?? 0) }
        do {
            let job = try await self.registry.start(run, into: name, total: total)
            var report = ImportReport(of: name, from: upstream, job: job, at: self.store.metadata.ballots.now())
            report.warnings = warnings
            return report
        } catch let refusal as ImportRegistry.Refusal { throw AdminError(refusal, of: name) }
    }

    private func move(of bucket: String) async throws -> (BucketName, BucketID, Upstream) {
        let name = try NodeAccess.bucketName(bucket, kind: .unknown)
        let record = try await self.store.metadata.bucketRecord(name)
        guard let upstream = record.settings.upstream else { throw AdminError(.notBegun, of: name) }
        return (name, record.id, upstream)
    }
}

extension AdminError {
    fileprivate init(_ refusal: ImportRegistry.Refusal, of name: BucketName) {
        switch refusal {
        case .notBegun:
            self.init(.unknown, "\(name) has no import (list all with: triolet import status)")
        case .finished:
            self.init(.conflict, "the import of \(name) has ended, and no run follows that")
        case .running:
            self.init(.conflict, "\(name) has a run (see: triolet import status \(name) --watch)")
        case .tooManyJobs: self.init(.unavailable, "too many jobs are active")
        }
    }
}
