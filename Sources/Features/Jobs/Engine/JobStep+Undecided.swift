import Coordinator
import MetadataClient
package import ObjectStore
import Runtime
import StoreModel

/// Decides the writes of a job that may still take effect, before the job moves on or ends.
///
/// A write that only its runner's replica has accepted is invisible, and any later reader can complete it. After a
/// cancelled move, a user could see that the source still exists and delete the copy, and the source would then be
/// deleted, too. A recommit by a quorum either completes such a write now, or excludes it for good.
///
/// Source: docs/protocol/jobs.md, rules JOB-7 and JOB-8.
extension JobStep {
    /// Decides the writes at the keys of a page that an earlier step has begun and not finished.
    ///
    /// - Throws: if a key stays undecided for lack of a quorum; the step is then repeated.
    func decideInterruptedPage(of job: JobRecord) async throws(ClusterError) {
        guard let last = job.page?.last else { return }
        try await self.keeping(job) { () throws(ClusterError) in
            // The whole bucket is marked, because a list no longer shows the keys whose sources have been deleted
            // since.
            try await self.registry.operations.buckets.markUndecidedWrites(of: job)
            #if INJECTED_BUGS
            if self.metadata.settings.injects(.interruptedPageNotDecided) { return }
            #endif
            do throws(ClusterError) { try await self.decideKeys(of: job, through: last) } catch {
                if job.hasToWait(after: error) { throw error }
            }
        }
    }

    /// Decides the keys at which a write of this step has had an unknown outcome.
    ///
    /// - Throws: as ``decideInterruptedPage(of:)``.
    func decide(unknown keys: [ObjectKey], of job: JobRecord) async throws(ClusterError) {
        guard !keys.isEmpty else { return }
        try await self.keeping(job) { () throws(ClusterError) in
            guard try await !self.recommit(keys, of: job) else { return }
            try await self.registry.operations.buckets.markUndecidedWrites(of: job)
        }
    }

    /// Decides the writes at the keys up to `last`; that takes one page of a list, or more if clients have added keys
    /// to the range.
    private func decideKeys(of job: JobRecord, through last: ObjectKey) async throws(ClusterError) {
        var position = job.position
        repeat {
            let page = try await self.page(of: job, after: position)
            _ = try await self.recommit(page.entries.map(\.key).filter { $0 <= last }, of: job)
            position = page.next
        } while position?.lexicographicallyPrecedes(last.bytes) == true
    }

    /// Commits the current value of each register that the job writes for these keys again, which decides any write in
    /// doubt.
    ///
    /// - Returns: whether all those registers are decided.
    private func recommit(_ keys: [ObjectKey], of job: JobRecord) async throws(ClusterError) -> Bool {
        var errors: [ClusterError] = []
        if job.definition.operation != .copy, job.definition.operation != .fork {
            errors += await self.recommit(keys, in: job.source)
        }
        if job.definition.target != nil {
            errors += await self.recommit(keys.compactMap(job.definition.targetKey), in: job.target)
        }
        if let error = errors.first(where: job.hasToWait) { throw error }
        return errors.isEmpty
    }

    private func recommit(_ keys: [ObjectKey], in name: BucketReference) async -> [ClusterError] {
        let bucket: BucketRecord
        do throws(ClusterError) { bucket = try await self.metadata.storedBucket(name) } catch {
            return [error]
        }
        let outcomes = await self.metadata.inBatches(keys) { key -> ClusterError? in
            do throws(ClusterError) {
                try await self.metadata.recommit(.object(bucket.id, key), generation: bucket.generation, above: .zero)
                return nil
            } catch { return await self.damage(of: key, in: bucket, name: name) ?? error }
        }
        return outcomes.count == keys.count ? outcomes.compactMap(\.outcome) : [ClusterError(.cancelled)]
    }

    /// The error of a key whose rows are damaged; nil for any other key.
    ///
    /// The key is listed, because a proposal cannot tell a damaged replica from a replica that is down.
    private func damage(of key: ObjectKey, in bucket: BucketRecord, name: BucketReference) async -> ClusterError? {
        let request = ListRequest(bucket: name, prefix: key.bytes, limit: 1)
        do throws(ClusterError) {
            _ = try await self.registry.operations.lister.storedPage(request, of: bucket)
            return nil
        } catch { return error.undecodable?.key == .object(bucket.id, key) ? error : nil }
    }

    /// Runs `work`, and meanwhile sends heartbeats, so that no other node takes the job over.
    private func keeping(
        _ job: JobRecord,
        during work: () async throws(ClusterError) -> Void
    ) async throws(ClusterError) {
        try await withTaskGroup(of: Void.self) { group in
            group.addTask {
                while true {
                    await self.metadata.environment.time.sleep(for: self.registry.settings.interval)
                    guard !Task.isCancelled, (try? await self.registry.update(job)) != nil else { return }
                }
            }
            defer { group.cancelAll() }
            return await outcome(of: work)
        }.get()
    }
}

extension JobRecord {
    /// The bucket whose keys the job lists.
    var source: BucketReference {
        BucketReference(self.definition.source.bucket, id: self.sourceBucket)
    }

    /// The bucket to which the job copies; for a job without a target this is the source bucket.
    package var target: BucketReference {
        self.definition.target.map { BucketReference($0.bucket, id: self.targetBucket) } ?? self.source
    }

    /// Whether the job stays active after this error, because a later try may decide the key.
    ///
    /// A fork never waits: its clients would be blocked meanwhile, and it writes only to keys that are absent.
    fileprivate func hasToWait(after error: ClusterError) -> Bool {
        self.definition.operation != .fork && error.undecodable == nil && JobProblem(error) == .unavailable
    }
}
