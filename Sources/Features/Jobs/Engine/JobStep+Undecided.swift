import Coordinator
import MetadataClient
package import ObjectStore
import Runtime
import StoreModel

/// Settles the writes of a job whose outcome is unknown, before the job moves on or ends.
///
/// A write that has reached only the replica on the job's own node is "undecided": it is not visible yet, but any later
/// read can complete it. That could lose data: after a cancelled move, a user could see that the source still exists
/// and delete the copy, and the undecided deletion of the source could then take effect, too. To decide such a write,
/// the job commits the key's current value again on a quorum (a "recommit"), which either completes the write now or
/// ensures that it never takes effect.
///
/// Source: docs/protocol/jobs.md, rules JOB-7 and JOB-8.
extension JobStep {
    /// Settles the writes that an interrupted step of the job may have left half done in its page of keys.
    ///
    /// Each such write is either completed now, or prevented from ever taking effect. The function does nothing if the
    /// job's record has no unfinished page.
    ///
    /// - Throws: if a key stays undecided for lack of a quorum; the step is then repeated.
    func decideInterruptedPage(of job: JobRecord) async throws(ClusterError) {
        guard let last = job.page?.last else { return }
        try await self.keeping(job) { () throws(ClusterError) in
            // Mark the whole target bucket as having undecided writes (rule JOB-8). Deciding the page's keys one by one
            // is not enough: they are found by listing the source, which misses the keys that have been deleted from
            // the source since the interruption.
            try await self.registry.operations.buckets.markUndecidedWrites(of: job)
            #if INJECTED_BUGS
            if self.metadata.settings.injects(.interruptedPageNotDecided) { return }
            #endif
            do throws(ClusterError) { try await self.decideKeys(of: job, through: last) } catch {
                if job.hasToWait(after: error) { throw error }
            }
        }
    }

    /// Settles the writes of this step whose outcome is unknown, so that none of them can take effect unexpectedly
    /// later.
    ///
    /// The current value of each of `keys` is committed again on a quorum. If that does not settle all of them, the
    /// bucket is marked as having undecided writes.
    ///
    /// - Throws: as ``decideInterruptedPage(of:)``.
    func decide(unknown keys: [ObjectKey], of job: JobRecord) async throws(ClusterError) {
        guard !keys.isEmpty else { return }
        try await self.keeping(job) { () throws(ClusterError) in
            guard try await !self.recommit(keys, of: job) else { return }
            try await self.registry.operations.buckets.markUndecidedWrites(of: job)
        }
    }

    /// Makes sure that no write of an interrupted step can still take effect later at the job's keys up to `last`.
    ///
    /// The keys are listed from the job's stored position, and their current records are committed again. One page of
    /// the list is enough unless clients have added keys to the range.
    private func decideKeys(of job: JobRecord, through last: ObjectKey) async throws(ClusterError) {
        var position = job.position
        repeat {
            let page = try await self.page(of: job, after: position)
            _ = try await self.recommit(page.entries.map(\.key).filter { $0 <= last }, of: job)
            position = page.next
        } while position?.lexicographicallyPrecedes(last.bytes) == true
    }

    /// Commits the current record of each key again on a quorum, in the source and target buckets to which the job
    /// writes.
    ///
    /// An earlier write whose outcome is unknown then either has taken effect or never will.
    ///
    /// - Returns: whether this has succeeded for all those records.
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

    /// Returns the decoding error if the stored record of a key is damaged, and nil otherwise.
    ///
    /// The function finds this out by listing the key, because the error of a failed recommit does not distinguish a
    /// damaged replica from a replica that is down.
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

    /// Whether the job has to stay active and retry after this error, because a later try may decide the key's pending
    /// write.
    ///
    /// A fork never retries. Clients cannot use the new bucket until the fork's job ends, and a late write of a fork
    /// cannot overwrite anything, because a fork writes only to keys that do not exist.
    fileprivate func hasToWait(after error: ClusterError) -> Bool {
        self.definition.operation != .fork && error.undecodable == nil && JobProblem(error) == .unavailable
    }
}
