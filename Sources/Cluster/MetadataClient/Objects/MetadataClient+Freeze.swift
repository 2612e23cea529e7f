package import ObjectStore
import Runtime
import StoreModel

/// Keeps clients from writing keys that a rollback restores, or that only a replication writes.
///
/// Source: docs/protocol/snapshots.md, rules RESTORE-6 and RESTORE-7, and recovery-points.md, rules POINT-1 and
/// POINT-2.
extension MetadataClient {
    /// Refuses a write before any work is done for it; its change is checked again.
    ///
    /// With `ticketOnly` a rollback does not refuse it.
    ///
    /// - Throws: `rollbackInProgress`, `replicaOnly`; `cancelled` for a rollback whose freeze has ended;
    ///   `preconditionFailed` for the ticket of another epoch.
    package func checkFreeze(at target: ObjectLocation, ticketOnly: Bool = false) async throws(ClusterError) {
        let terms = WriteTerms(ignoresFreeze: ticketOnly)
        guard self.refusal(at: target, by: target.bucket, terms) != nil else { return }
        _ = try await self.thawedBucket(of: target, terms)
    }

    /// Reads the bucket, and throws if that confirms a refusal: a cached one may have ended.
    func thawedBucket(of target: ObjectLocation, _ terms: WriteTerms) async throws(ClusterError) -> BucketRecord {
        let bucket = try await self.sameBucket(target)
        if let refusal = self.refusal(at: target, by: bucket, terms) { throw refusal }
        return bucket
    }

    /// Why the location must not be written in the generation of this record; nil if it may.
    func refusal(at target: ObjectLocation, by bucket: BucketRecord, _ terms: WriteTerms) -> ClusterError? {
        if !terms.keepsImportState, !terms.needsNoTicket, let refusal = self.refusal(at: target, byEpochOf: bucket) {
            return refusal
        }
        return terms.ignoresFreeze ? nil : self.refusal(at: target, byFreezeOf: bucket)
    }

    private func refusal(at target: ObjectLocation, byEpochOf bucket: BucketRecord) -> ClusterError? {
        let ticket = target.name.bucket.ticket
        let points = bucket.settings.pointTarget
        guard ticket != 0 || points != nil, case .object = target.key else { return nil }
        #if INJECTED_BUGS
        if self.settings.injects(ticket == 0 ? .clientWritesToTarget : .lateRequestAccepted),
            points?.state == .following
        {
            return nil
        }
        if self.settings.injects(.promotionWithoutFence), ticket == points?.epoch.ticket {
            return nil
        }
        #endif
        guard ticket == 0 else {
            let isCurrent = points?.state == .following && points?.epoch.ticket == ticket
            return isCurrent ? nil : ClusterError(.preconditionFailed, "the epoch has ended")
        }
        let isAllowed = points?.state == .promoted || points?.state == .promoting && target.job?.rollback != nil
        return isAllowed ? nil : ClusterError(replicaOnly: target.name.bucket.name)
    }

    private func refusal(at target: ObjectLocation, byFreezeOf bucket: BucketRecord) -> ClusterError? {
        guard target.job?.rollback != bucket.freeze?.job else { return nil }
        #if INJECTED_BUGS
        // Otherwise rule RESTORE-7 would hide the second of these bugs.
        let bug: InjectedBug = target.job?.rollback == nil ? .writeIgnoresFreeze : .rollbackReplacesLaterWrite
        if self.settings.injects(bug) { return nil }
        #endif
        guard target.job?.rollback == nil else {
            return ClusterError(.cancelled, "the rollback has ended")
        }
        // Uploads and their parts have other registers, and change no object.
        guard case .object(_, let key) = target.key, let freeze = bucket.freeze, freeze.covers(key.bytes) else {
            return nil
        }
        return ClusterError(freeze)
    }
}
