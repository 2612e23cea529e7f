/// The record of one bucket.
///
///     version u8 = 1, 5 or 6 | state u8 | id u64 | generation u64 | created u64 | settings
///     | from version 5: fork source? | deleted snapshots u64 | snapshots: u32 count, each | freeze?
///     | undecided below u64?
///
/// The generation grows with each snapshot, each attempt to delete the bucket and each change of its versioning,
/// lifecycle rules or object lock. Every accept of an object carries the generation that its coordinator has read;
/// replicas refuse it if they know a newer one (fencing). Source: docs/protocol/registers.md, "Deleting a bucket".
package struct BucketRecord: Hashable, Sendable, BinaryRecord {
    package enum State: UInt8, Hashable, Sendable {
        case active = 1
        case deleting = 2
        /// All nodes are being fenced for a snapshot; writes wait.
        case paused = 3
        /// The bucket is a fork that is not complete; clients are refused.
        case filling = 4
    }

    package var state: State
    package var id: BucketID
    package var generation: UInt64
    package var created: HybridTime
    package var settings: BucketSettings
    /// Oldest first; at most ``Limit/snapshots`` of each kind.
    package var snapshots: [Snapshot] = []
    /// Counts deleted snapshots, so that nodes know when revisions can be pruned.
    package var deletedSnapshots: UInt64 = 0
    /// Nil unless the bucket is a fork.
    package var forkSource: ForkSource?
    /// Nil unless a rollback runs, or has just ended.
    package var freeze: WriteFreeze?
    /// Set while an absent node may have a job's write of an earlier generation (rule JOB-8).
    package var undecidedBelow: UInt64?
    /// Whether changes of objects record their generation even without snapshots, as they do since the first job.
    ///
    /// It is encoded as version 6, which needs ``ClusterFormat/fourth``.
    package var recordsGenerations = false

    /// Whether the bucket is a fork that has failed, and whose objects are being deleted.
    package var isDiscarded: Bool { self.state == .filling && self.forkSource == nil }

    /// Whether a new version leaves the existing ones in place.
    package var keepsVersions: Bool { self.settings.versioning == .enabled }

    package init(
        state: State,
        id: BucketID,
        generation: UInt64,
        created: HybridTime,
        settings: BucketSettings = BucketSettings()
    ) {
        self.state = state
        self.id = id
        self.generation = generation
        self.created = created
        self.settings = settings
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard [1, 5, 6].contains(version) else { throw .unsupportedVersion(version) }
        let tag: UInt8 = try reader.read()
        guard let state = State(rawValue: tag) else { throw .unknownTag(tag) }
        self.state = state
        self.id = try BucketID(from: &reader)
        self.generation = try reader.read()
        self.created = try HybridTime(from: &reader)
        self.settings = try BucketSettings(from: &reader)
        self.recordsGenerations = version == 6
        if version >= 5 {
            self.forkSource = try reader.readOptional()
            self.deletedSnapshots = try reader.read()
            self.snapshots = try reader.readList(limit: ClusterFormat.newest.bucketSnapshots)
            self.freeze = try reader.readOptional()
            self.undecidedBelow = try reader.readOptional()
        }
        guard version == self.formatVersion else { throw .invalid("version of a bucket") }
    }

    /// A bucket that needs none of the later fields keeps the bytes of release 0.2.0.
    private var formatVersion: UInt8 {
        guard !self.recordsGenerations else { return 6 }
        let hasHadSnapshots = !self.snapshots.isEmpty || self.deletedSnapshots > 0 || self.forkSource != nil
        return hasHadSnapshots || self.freeze != nil || self.undecidedBelow != nil ? 5 : 1
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.formatVersion)
        writer.write(self.state.rawValue)
        self.id.encode(into: &writer)
        writer.write(self.generation)
        self.created.encode(into: &writer)
        self.settings.encode(into: &writer)
        guard self.formatVersion >= 5 else { return }
        writer.writeOptional(self.forkSource)
        writer.write(self.deletedSnapshots)
        writer.writeList(self.snapshots)
        writer.writeOptional(self.freeze)
        writer.writeOptional(self.undecidedBelow)
    }
}
