package import StoreModel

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
    /// See `Snapshot.isOfSite`.
    package var isOfSite = false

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
