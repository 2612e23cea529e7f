/// The name of a snapshot: 1 to 40 lower-case letters and digits, with single hyphens between them.
///
/// `BUCKET--NAME` is then a bucket name that splits in one way only.
package struct SnapshotName: Hashable, Sendable, BinaryRecord, CustomStringConvertible {
    package static let bytesMax = 40
    /// The rule, for error messages.
    package static let rule = "1 to \(Self.bytesMax) of a-z, 0-9 and single hyphens, not only digits"

    /// The SDKs of AWS take buckets with these endings for other services.
    private static let endingsOfAWS = ["x-s3", "ol-s3", "table-s3"]

    package let text: String

    /// Nil for an invalid name; digits alone are the version of a snapshot.
    package init?(_ text: String) {
        let words = text.utf8.split(separator: 0x2D, omittingEmptySubsequences: false)
        guard text.utf8.count <= Self.bytesMax, !Self.endingsOfAWS.contains(text),
            words.allSatisfy({ word in
                !word.isEmpty && word.allSatisfy { (0x61...0x7A).contains($0) || Self.isDigit($0) }
            }), !text.utf8.allSatisfy(Self.isDigit)
        else { return nil }
        self.text = text
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        guard let name = Self(try reader.readString(limit: Self.bytesMax)) else {
            throw .invalid("name of a snapshot")
        }
        self = name
    }

    package func encode(into writer: inout ByteWriter) { writer.writeString(self.text) }

    /// The beginning of the name of a snapshot that keeps the state before a rollback.
    package static let undoPrefix = "undo-"
    /// The beginning of the name of a snapshot that is taken for one fork.
    package static let forkPrefix = "fork-"

    /// Whether only the cluster gives such names: to points, and snapshots of schedules and jobs.
    package var isReserved: Bool {
        ["auto-", Self.undoPrefix, Self.forkPrefix, RecoveryPoint.prefix].contains(where: self.text.hasPrefix)
    }

    /// Whether it has the form of the names that the cluster gives: reserved, with a date.
    package var isGenerated: Bool {
        let date = self.text.utf8.drop { $0 != UInt8(ascii: "-") }.dropFirst().prefix(8)
        return self.isReserved && date.count(where: Self.isDigit) == 8
    }

    package var description: String { self.text }

    private static func isDigit(_ byte: UInt8) -> Bool { (0x30...0x39).contains(byte) }
}

/// A read-only view of the current versions of all keys of a bucket, at the end of a generation.
///
///     generation u64 | created u64 | flags u8 (bit 0 sealed, 1 protected, 2 round, 3 point, 4 site)
///     | job starts u32 | name text? | idempotency key? | with bit 3: recovery point
///
/// Source: docs/protocol/snapshots.md.
package struct Snapshot: Hashable, Sendable, BinaryRecord {
    /// Each kind has a limit of its own, so that none can crowd out another.
    package enum Kind: Hashable, Sendable {
        /// An access key has created it.
        case ordinary
        /// An administrator, a schedule or a publication has.
        case protected
        case point
        /// The cluster has taken it for a round, a fork or a rollback. What only these keep counts in no quota.
        case helper

        package init(name: SnapshotName?, isProtected: Bool, isRound: Bool, isPoint: Bool) {
            let isOfJob = [SnapshotName.undoPrefix, SnapshotName.forkPrefix].contains {
                name?.text.hasPrefix($0) == true
            }
            self = isPoint ? .point : isRound || isOfJob ? .helper : isProtected ? .protected : .ordinary
        }
    }

    /// The generation of its bucket that the snapshot closes; at least 1.
    package let generation: UInt64
    /// Later than that of all older snapshots of the bucket.
    package var created: HybridTime
    package let name: SnapshotName?
    /// Whether all writes of its generation are decided; clients see only sealed snapshots.
    package var isSealed = false
    /// Whether only the admin API can delete it, and no access key.
    package let isProtected: Bool
    /// Grows whenever a job begins to read the snapshot, which fails a deletion in progress.
    package var jobStarts: UInt32 = 0
    /// Identifies the request that has created it.
    package let request: IdempotencyKey?
    /// Whether replication makes its target equal to it; no client sees such a snapshot.
    package var isRound = false
    /// Set if the snapshot is a recovery point.
    package var point: RecoveryPoint?
    /// Whether the publication of a web site has created it; a later publication may delete it.
    package var isOfSite = false

    package init(
        closing generation: UInt64,
        created: HybridTime,
        name: SnapshotName?,
        isProtected: Bool,
        request: IdempotencyKey? = nil
    ) {
        self.generation = generation
        self.created = created
        self.name = name
        self.isProtected = isProtected
        self.request = request
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.generation = try reader.read()
        self.created = try HybridTime(from: &reader)
        let flags: UInt8 = try reader.read()
        guard flags < 32 else { throw .unknownTag(flags) }
        self.isSealed = flags & 1 != 0
        self.isProtected = flags & 2 != 0
        self.isRound = flags & 4 != 0
        self.isOfSite = flags & 16 != 0
        self.jobStarts = try reader.read()
        self.name = try reader.readOptional()
        self.request = try reader.readOptional()
        if flags & 8 != 0 { self.point = try RecoveryPoint(from: &reader) }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.generation)
        self.created.encode(into: &writer)
        let role: UInt8 = (self.isRound ? 4 : 0) | (self.point == nil ? 0 : 8) | (self.isOfSite ? 16 : 0)
        writer.write(UInt8(self.isSealed ? 1 : 0) | UInt8(self.isProtected ? 2 : 0) | role)
        writer.write(self.jobStarts)
        writer.writeOptional(self.name)
        writer.writeOptional(self.request)
        self.point?.encode(into: &writer)
    }

    package var kind: Kind {
        Kind(name: self.name, isProtected: self.isProtected, isRound: self.isRound, isPoint: self.point != nil)
    }

    /// Whether clients and administrators see it.
    package var isVisible: Bool { self.isSealed && !self.isRound }

    /// What identifies it for clients: its time in nanoseconds since 1970, as at Tigris.
    package var version: String { self.created.snapshotVersion }

    /// Its name, or its version if it has none.
    package var label: String { self.name?.text ?? self.version }
}

extension HybridTime {
    /// The ``Snapshot/version`` of a snapshot with this time.
    package var snapshotVersion: String { "\(self.microseconds)000" }
}

/// The snapshot that a fork has started with.
///
///     bucket name text | time of the snapshot u64
package struct ForkSource: Hashable, Sendable, BinaryRecord {
    package let bucket: BucketName
    package let created: HybridTime

    package init(bucket: BucketName, created: HybridTime) {
        self.bucket = bucket
        self.created = created
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.bucket = try BucketName(from: &reader)
        self.created = try HybridTime(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        self.bucket.encode(into: &writer)
        self.created.encode(into: &writer)
    }
}

extension BucketRecord {
    /// The generation that the newest snapshot closes, sealed or not; 0 without snapshots.
    package var closedGeneration: UInt64 { self.snapshots.last?.generation ?? 0 }

    /// The generation that the newest snapshot closes which counts in quotas; 0 if there is none.
    package var chargedGeneration: UInt64 { self.snapshots.last { $0.kind != .helper }?.generation ?? 0 }

    /// The visible snapshot with this name or version.
    package func snapshot(labelled label: String) -> Snapshot? {
        self.snapshots.first { $0.isVisible && ($0.name?.text == label || $0.version == label) }
    }

    /// The snapshot that closes a generation, sealed or not.
    package func snapshot(closing generation: UInt64) -> Snapshot? {
        self.snapshots.first { $0.generation == generation }
    }
}

extension BucketName {
    /// The parts of `BUCKET--LABEL`, the name under which clients read a snapshot as a bucket.
    package var asSnapshot: (bucket: BucketName, label: String)? {
        let bytes = self.text.utf8
        var previous: UInt8 = 0
        var cut: Int? = nil
        for (index, byte) in bytes.enumerated() {
            if byte == 0x2D, previous == 0x2D { cut = index - 1 }
            previous = byte
        }
        guard let cut, let bucket = BucketName(String(self.text.prefix(cut))) else { return nil }
        return (bucket, String(self.text.dropFirst(cut + 2)))
    }
}
