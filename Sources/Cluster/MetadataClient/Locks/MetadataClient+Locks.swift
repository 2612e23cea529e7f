import Metrics
package import ObjectStore
import Runtime
package import StoreModel

/// What changes need for object lock; buckets without it cost no message.
///
/// Source: docs/protocol/object-lock.md.
extension MetadataClient {
    /// The time, as a majority of members confirms it.
    ///
    /// - Throws: `timeUnconfirmed`.
    package func confirmedTime() async throws(ClusterError) -> ConfirmedTime {
        #if INJECTED_BUGS
        if self.settings.injects(.lockTrustsOwnClock) {
            let own = self.environment.time.wallMicroseconds
            if let time = ConfirmedTime(clocks: [own...own], members: 1) { return time }
        }
        #endif
        guard let time = await self.clock.now() else {
            self.instruments.unconfirmedTimes.increment()
            throw ClusterError(.timeUnconfirmed)
        }
        return time
    }

    /// What a deletion or an edit in this bucket may do despite the retention of a version.
    ///
    /// Without a confirmed time the change is refused only if it finds a retention.
    package func lockAuthority(in bucket: BucketRecord, bypassingGovernance: Bool = false) async -> LockAuthority {
        guard bucket.settings.hasObjectLock else { return .none }
        return LockAuthority(now: try? await self.confirmedTime().begunSecond, bypassesGovernance: bypassingGovernance)
    }

    /// Completes a new version by the settings in force: versioning, retention and cluster key.
    ///
    /// Every put, copy and completion calls this with the generation that its accept carries (K4).
    ///
    /// - Throws: `lockNotEnabled`, `timeUnconfirmed`, `keyUnavailable`.
    package func applySettings(of bucket: BucketRecord, to version: inout Version) async throws(ClusterError) {
        version.isNull = !bucket.keepsVersions
        try bucket.checkAccepts(version.lock)
        if version.encryption != nil { try await self.keyring.renew(&version) }
        guard version.lock.retention == nil, !version.isMarker, let rule = bucket.settings.objectLock?.defaultRetention
        else { return }
        version.lock.retention = rule.retention(from: try await self.confirmedTime().comingSecond)
    }

    /// The error of a refused deletion or edit; counts those that a lock has refused.
    package func error(of refusal: WriteRefusal) -> ClusterError {
        if refusal == .locked { self.instruments.lockRefusals.increment() }
        return ClusterError(refusal)
    }
}

extension BucketRecord {
    /// Throws `lockNotEnabled` if the lock is not empty and the bucket has no object lock.
    package func checkAccepts(_ lock: ObjectLock) throws(ClusterError) {
        guard lock.isEmpty || self.settings.hasObjectLock else {
            throw ClusterError(.lockNotEnabled)
        }
    }
}
