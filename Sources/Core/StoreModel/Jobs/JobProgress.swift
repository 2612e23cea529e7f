/// A number of keys, and the size of their objects.
///
///     keys u64 | bytes u64
package struct KeyCount: Hashable, Sendable, BinaryRecord {
    package var keys: UInt64
    package var bytes: UInt64

    package init(keys: UInt64 = 0, bytes: UInt64 = 0) {
        self.keys = keys
        self.bytes = bytes
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.init(keys: try reader.read(), bytes: try reader.read())
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.keys)
        writer.write(self.bytes)
    }

    /// The sum, which stays at `UInt64.max`: copies by reference can add up to more.
    package static func + (left: Self, right: Self) -> Self {
        Self(
            keys: left.keys + min(right.keys, .max - left.keys),
            bytes: left.bytes + min(right.bytes, .max - left.bytes)
        )
    }

    package static func += (left: inout Self, right: Self) { left = left + right }

    /// The difference, which stays at 0.
    package static func - (left: Self, right: Self) -> Self {
        Self(keys: left.keys - min(left.keys, right.keys), bytes: left.bytes - min(left.bytes, right.bytes))
    }
}

/// Why a job has left a key as it was, or has ended early.
package enum JobProblem: UInt8, Error, Hashable, Sendable, BinaryRecord, CaseIterable {
    case targetExists = 1
    case targetIdentical = 2
    /// The source is the folder marker of the prefix, and the target is a whole bucket.
    case targetIsBucket = 3
    case targetChanged = 4
    case sourceChanged = 5
    case accessDenied = 6
    case keyTooLong = 7
    case tooManyVersions = 8
    case dataUnavailable = 9
    /// Too few nodes have answered, again and again.
    case unavailable = 10
    case internalError = 11
    case quotaExceeded = 12
    case storageFull = 13
    case noSuchBucket = 14
    case accessKeyDeleted = 15
    /// Old versions are to be copied, and the target's bucket does not keep versions.
    case targetNotVersioned = 16
    /// A retention or a legal hold protects a version of the source.
    case locked = 17
    /// A client has written the key after a rollback had started.
    case writtenLater = 18
    /// The snapshot was deleted before the job could begin to read it.
    case noSuchSnapshot = 19
    /// A rollback has frozen keys that the job writes.
    case rollbackInProgress = 20
    /// The freeze of a rollback has ended before its job.
    case interrupted = 21
    /// The source is under SSE-C, which the target's bucket blocks.
    case customerKeyBlocked = 22

    // The following occur only in imports, whose source is another store.

    case writtenHere = 23
    /// The source has lost the key, or its newest version, since that was imported.
    case vanished = 24
    /// The object is imported, but its ETag looks like an MD5 and is not that of its content.
    case opaqueETag = 25
    /// An administrator has named the key, or a list had it, and the source does not have it.
    case notAtSource = 26
    /// The same for a listed key, at a time when the source should have no writers.
    case listedButMissing = 27
    case notImported = 28
    case differs = 29
    case sourceUnavailable = 30
    case sourceDenied = 31
    case sourceInvalid = 32
    case sourceDamaged = 33
    case needsCustomerKey = 34
    case needsClusterKeys = 35
    case unsupportedMetadata = 36
    case archived = 37
    /// The source has got a version below one that is imported already.
    case outOfOrder = 38
    case lockNotEnabled = 39
    /// A finish has left the move open.
    case keysFailed = 40
    /// A client has changed the key before all versions were here, or the source lists none.
    case versionsLeftBehind = 41
    /// A client has tagged or locked an imported version, and the source has a newer one.
    case outdated = 42
    /// The target of a replication cannot have a key with this name.
    case unsupportedKey = 43
    /// This cluster has lost the content of a version, and the run has not fetched it again.
    case contentLost = 44
    /// A node has lost a disk or chunks during the search for lost content, or is scanning a disk.
    case lossUnknown = 45
    /// A finish has left the move open because of objects with the problem `opaqueETag`.
    case opaqueETagsFound = 46
    /// The source has old versions of the key, which the import does not take.
    case hasOldVersions = 47

    /// A job with versions has kept a target that has fewer of them than its source.
    case targetIncomplete = 48
    /// A move has counted keys of a ``PathBoundFormat``, and has moved nothing.
    case breaksTable = 49
    /// A rollback has left a key alone, since more users might read its old version; needs ``ClusterFormat/fourth``.
    case widensAccess = 50

    /// Whether the request has asked for this outcome, so that it is no failure.
    package var isSkip: Bool {
        [
            .targetExists, .targetIdentical, .targetIsBucket, .writtenLater, .writtenHere, .vanished, .opaqueETag,
            .notAtSource, .versionsLeftBehind,
        ].contains(self)
    }
}

/// What a job has done so far.
///
/// Bytes: docs/format/records.md, "Jobs".
package struct JobProgress: Hashable, Sendable, BinaryRecord {
    /// A key of the source that was not copied, moved or deleted.
    package struct Entry: Hashable, Sendable {
        package let key: ObjectKey
        package let problem: JobProblem

        package init(key: ObjectKey, problem: JobProblem) {
            self.key = key
            self.problem = problem
        }
    }

    /// Entries of the report.
    package static let entriesMax = 100
    /// Keys of the report, in bytes (16 KiB).
    package static let reportBytesMax = 16 << 10

    /// What the source had when the job counted it.
    package var total = KeyCount()
    package var done = KeyCount()
    package var skipped = KeyCount()
    package var failed = KeyCount()
    /// The first failures, and skipped keys of a move; these fill half of the report at most.
    package private(set) var report: [Entry] = []

    package init() {}

    package var processed: KeyCount { self.done + self.skipped + self.failed }

    /// Adds a key to the report if that has room.
    package mutating func report(_ problem: JobProblem, of key: ObjectKey) {
        let share = problem.isSkip ? 2 : 1
        let bytes = self.report.reduce(key.bytes.count) { $0 + $1.key.bytes.count }
        guard self.report.count < Self.entriesMax / share, bytes <= Self.reportBytesMax / share else { return }
        self.report.append(Entry(key: key, problem: problem))
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.total = try KeyCount(from: &reader)
        self.done = try KeyCount(from: &reader)
        self.skipped = try KeyCount(from: &reader)
        self.failed = try KeyCount(from: &reader)
        self.report = try reader.readList(limit: Self.entriesMax) { reader throws(RecordError) in
            Entry(key: try ObjectKey(from: &reader), problem: try JobProblem(from: &reader))
        }
    }

    package func encode(into writer: inout ByteWriter) {
        for count in [self.total, self.done, self.skipped, self.failed] {
            count.encode(into: &writer)
        }
        writer.writeList(self.report) { writer, entry in
            entry.key.encode(into: &writer)
            entry.problem.encode(into: &writer)
        }
    }
}
