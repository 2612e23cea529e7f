import Content
package import Manifests
package import MetadataClient
package import ObjectStore
package import StoreModel

/// Admits new versions, and lends each writer the ``VersionDraft`` through which it adds one.
package final class VersionWriter: Sendable {
    /// What has to have room for a new version; the disks always have to.
    package enum Admission: Sendable {
        /// The quotas count it with this size in bytes; with nil they count the body as it arrives.
        ///
        /// If an earlier try of the request `retrying` has used up the quota, the draft is admitted all the same, but
        /// can only commit content with the ETag of that try.
        case quota(bytes: UInt64?, retrying: RequestTry? = nil)
        /// The quotas count only these bytes, by which it is longer than the version that it replaces and frees.
        case growth(bytes: UInt64)
        /// No quota counts it.
        case diskOnly
    }

    package let metadata: MetadataClient
    package let manifests: ManifestStore
    package let idempotency: Idempotency

    init(manifests: ManifestStore, idempotency: Idempotency) {
        self.metadata = manifests.metadata
        self.manifests = manifests
        self.idempotency = idempotency
    }

    /// Runs `write` with a draft, and afterwards releases all that no committed version needs.
    ///
    /// - Parameters:
    ///   - target: The key of the new version.
    ///   - admission: The room that it needs.
    ///   - id: Its id; nil draws a new one.
    ///   - promised: A ballot that a majority has promised for the key already.
    ///   - write: Gives the draft its content, and commits it at most once.
    /// - Returns: the result of `write`.
    /// - Throws: `rollbackInProgress`, `storageFull`, `quotaExceeded` or `notReady` before `write` runs; or its error.
    package func withDraft<Value>(
        at target: ObjectLocation,
        admission: Admission,
        id: VersionID? = nil,
        promised: SharedBallot? = nil,
        _ write: (VersionDraft) async throws(ClusterError) -> Value
    ) async throws(ClusterError) -> Value {
        let room = try await self.admit(admission, at: target)
        return try await room.reservation.covering { () throws(ClusterError) in
            let draft = VersionDraft(
                id: id ?? self.metadata.newVersion(),
                at: target,
                room: room,
                promised: promised,
                manifests: self.manifests
            )
            defer { draft.close() }
            return try await write(draft)
        }
    }

    private func admit(
        _ admission: Admission,
        at target: ObjectLocation
    ) async throws(ClusterError) -> VersionDraft.Room {
        switch admission {
        case .quota(let bytes, let attempt):
            do throws(ClusterError) {
                try await self.metadata.checkFreeze(at: target)
                let reservation = try await self.metadata.admitVersion(of: bytes, at: target)
                return VersionDraft.Room(reservation: reservation)
            } catch {
                let first = try await self.idempotency.firstTry(of: attempt, at: target.name, after: error)
                return VersionDraft.Room(onlyForRetry: (etag: first.version.etag, refusal: error))
            }
        case .growth(let bytes):
            try await self.metadata.checkFreeze(at: target)
            let reservation = try await self.metadata.admit(.init(bytes: bytes), at: target) { .init() }
            return VersionDraft.Room(reservation: reservation)
        case .diskOnly:
            try await self.metadata.checkFreeze(at: target)
            try self.metadata.checkRoom(in: target.key.partition)
            return VersionDraft.Room()
        }
    }
}

extension ObjectRecord {
    /// Whether a snapshot that counts in quotas shows this version, so that replacing it frees nothing there.
    func hasInSnapshot(_ version: Version, of bucket: BucketRecord) -> Bool {
        bucket.snapshots.contains { $0.kind != .helper && self.version(at: $0.generation)?.id == version.id }
    }
}
