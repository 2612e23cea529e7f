package import ObjectStore
import Runtime
import StoreModel

/// Keeps clients and a rollback from writing the same keys at the same time.
///
/// Source: docs/protocol/snapshots.md, rules RESTORE-6 and RESTORE-7.
extension MetadataClient {
    /// Refuses a write before any work is done for it; its change is checked again.
    ///
    /// - Throws: `rollbackInProgress`; `cancelled` for a rollback whose freeze has ended.
    package func checkFreeze(at target: ObjectLocation) async throws(ClusterError) {
        guard self.refusal(at: target, byFreezeOf: target.bucket) != nil else { return }
        _ = try await self.thawedBucket(of: target)
    }

    /// Reads the bucket, and throws if that confirms a refusal: a cached freeze may have ended.
    func thawedBucket(of target: ObjectLocation) async throws(ClusterError) -> BucketRecord {
        let bucket = try await self.sameBucket(target)
        if let refusal = self.refusal(at: target, byFreezeOf: bucket) { throw refusal }
        return bucket
    }

    /// Why the location must not be written in the generation of this record; nil if it may.
    func refusal(at target: ObjectLocation, byFreezeOf bucket: BucketRecord) -> ClusterError? {
        guard target.job?.rollback != bucket.freeze?.job else { return nil }
        #if INJECTED_BUGS
        // Otherwise rule RESTORE-7 would hide the second of these bugs.
        let bug: InjectedBug =
            target.job?.rollback == nil ? .writeIgnoresFreeze : .rollbackReplacesLaterWrite
        if self.settings.injects(bug) { return nil }
        #endif
        guard target.job?.rollback == nil else {
            return ClusterError(.cancelled, "the rollback has ended")
        }
        // Uploads and their parts have other registers, and change no object.
        guard case .object(_, let key) = target.key, let freeze = bucket.freeze,
            freeze.covers(key.bytes)
        else { return nil }
        return ClusterError(freeze)
    }
}
