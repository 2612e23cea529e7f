package import StoreModel

/// Snapshots and forks of buckets; errors are those of ``ObjectStore``, which reads snapshots.
///
/// Source: docs/protocol/snapshots.md.
package protocol SnapshotStore: Sendable {
    /// Creates a snapshot that has all writes which were acknowledged before the call.
    ///
    /// - Throws: `snapshotUnavailable`, `snapshotConflict`, `olderRelease`.
    func create(_ request: SnapshotRequest) async throws(ClusterError) -> CreatedSnapshot

    /// The snapshot that a name of the form `BUCKET--LABEL` stands for.
    ///
    /// - Returns: nil if there is none, or if a bucket has that name.
    func snapshot(behind name: BucketName) async throws(ClusterError) -> (bucket: BucketName, snapshot: Snapshot)?

    /// Executes a step of a round at a target.
    ///
    /// - Throws: `snapshotConflict` with the reason if the target refuses it; as ``create(_:)``.
    func perform(_ request: RoundRequest, in bucket: BucketReference) async throws(ClusterError)

    /// Deletes a snapshot by its name or version; a protected one only `asAdministrator`.
    ///
    /// - Throws: `snapshotNotFound`, `snapshotProtected`; `snapshotConflict` while a job reads it.
    func delete(_ label: String, of bucket: some BucketSelector, asAdministrator: Bool) async throws(ClusterError)

    /// Creates a bucket, and starts the job that fills it from a snapshot.
    ///
    /// If `label` is nil, the job reads a new snapshot.
    ///
    /// - Returns: the job; that of an earlier request if it fills this bucket, or just has.
    /// - Throws: `bucketAlreadyOwned`, `quotaExceeded`, `tooManyBuckets`, and as ``create(_:)``.
    func fork(
        _ source: some BucketSelector,
        at label: String?,
        as target: BucketName,
        for sender: JobSender
    ) async throws(ClusterError) -> JobRecord
}

package struct SnapshotRequest: Sendable {
    package let bucket: BucketReference
    package let name: SnapshotName?
    /// Whether no access key may delete the snapshot.
    package let isProtected: Bool
    package var token: ClientToken?
    /// The keys that a rollback freezes at the instant of the snapshot.
    package var freeze: WriteFreeze?
    /// See `Snapshot.isRound`; a bucket has one such snapshot at a time.
    package var isRound = false
    /// Makes the snapshot a recovery point; the bucket has to be in that point's epoch.
    package var point: RecoveryPoint?

    package init(of bucket: some BucketSelector, name: SnapshotName? = nil, isProtected: Bool = false) {
        self.bucket = bucket.reference
        self.name = name
        self.isProtected = isProtected
    }
}

package struct CreatedSnapshot: Sendable {
    package let snapshot: Snapshot
    /// How long the writes of the bucket had to wait, at most; zero for a repeated request.
    package let pause: Duration

    package init(_ snapshot: Snapshot, pause: Duration) {
        self.snapshot = snapshot
        self.pause = pause
    }
}

extension JobSender {
    /// The admin API, whose jobs no access key can cancel.
    package static let administrator: JobSender = {
        guard let sender = JobSender(accessKey: "", user: "") else {
            preconditionFailure("Empty texts are short.")
        }
        return sender
    }()
}
