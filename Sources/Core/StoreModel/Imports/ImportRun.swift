/// What the record of an import's job has beyond that of other jobs.
///
/// Bytes: docs/format/records.md, "Imports".
package struct ImportRun: Hashable, Sendable, BinaryRecord {
    package enum Mode: UInt8, Hashable, Sendable, BinaryRecord, CaseIterable {
        /// Copies what differs.
        case copy = 1
        /// Only compares.
        case check = 2
        /// Copies what differs, and then ends the import.
        case finish = 3
        /// Ends the import without asking the source.
        case abandon = 4
    }

    /// The phases in their order.
    package enum Phase: UInt8, Hashable, Sendable, BinaryRecord {
        /// The job visits the keys that the source lists.
        case listedKeys = 1
        /// The job visits the keys that are known here, and that the source does not list.
        case unlistedKeys = 2
        /// In an import with versions the job visits the objects that their list has omitted.
        case omittedKeys = 4
        /// In an import without versions the job reports the keys whose old versions would stay behind.
        case oldVersions = 6
        /// The job fetches the content again that this cluster has lost, or reports it.
        case lostContent = 5
        /// The job ends the import.
        case closing = 3
    }

    /// Longest ``cursor``, in bytes.
    package static let cursorBytes = 4 << 10
    /// Longest ``sourceError``, in bytes.
    package static let errorBytes = 400

    package let mode: Mode
    /// Whether a finish deletes what has vanished from the source.
    package var deletesVanished = false
    /// Whether a finish ends the import despite the failures of the run before it.
    package var acceptsLoss = false
    /// Whether a finish ends the import although objects have the problem `opaqueETag`.
    package var acceptsOpaqueETags = false
    /// Whether the run has the phase `oldVersions`.
    package var seeksOldVersions = false
    /// Whether the bucket had no keys at the start, so that none can be unlisted.
    package var isFirst = false
    /// The limit of the content that is read; 0 for none.
    package var bytesPerSecond: UInt64 = 0

    package var phase = Phase.listedKeys
    /// The position in the source's list; nil at its beginning.
    package var cursor: [UInt8]?
    /// A hash of the responding nodes and their losses when the search for lost content began; another one at its end
    /// means that keys before the position may have lost content.
    package var losses: UInt64 = 0
    package var counts = ImportCounts()
    /// The sum of the hashes of all failed keys with their problems; nil before ``ClusterFormat/fourth``.
    package var failuresHash: UInt64?
    /// What is done of the page in progress, including the bytes of unfinished objects.
    package var ofPage = KeyCount()
    /// Since when the job waits for the source, or in the last phase for all nodes; else nil.
    package var waitingSince: HybridTime?
    /// Why the job waits, or has failed because of the source; otherwise empty.
    package var sourceError = ""

    package init(_ mode: Mode) { self.mode = mode }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.mode = try Mode(from: &reader)
        self.deletesVanished = try reader.readBool()
        self.acceptsLoss = try reader.readBool()
        self.acceptsOpaqueETags = try reader.readBool()
        self.seeksOldVersions = try reader.readBool()
        let flags: UInt8 = try reader.read()
        guard flags < 4 else { throw .unknownTag(flags) }
        self.isFirst = flags & 1 != 0
        if flags & 2 != 0 { self.failuresHash = try reader.read(UInt64.self) }
        self.bytesPerSecond = try reader.read()
        self.phase = try Phase(from: &reader)
        self.cursor = try reader.readOptional { reader throws(RecordError) in
            try reader.readBytes(limit: Self.cursorBytes)
        }
        self.losses = try reader.read()
        for subject in ImportCounts.Subject.allCases { self.counts[subject] = try reader.read() }
        self.ofPage = try KeyCount(from: &reader)
        self.waitingSince = try reader.readOptional()
        self.sourceError = try reader.readString(limit: Self.errorBytes)
    }

    package func encode(into writer: inout ByteWriter) {
        assert(self.cursor?.count ?? 0 <= Self.cursorBytes, "A cursor is bounded.")
        assert(self.sourceError.utf8.count <= Self.errorBytes, "An error is bounded.")
        self.mode.encode(into: &writer)
        writer.write(self.deletesVanished)
        writer.write(self.acceptsLoss)
        writer.write(self.acceptsOpaqueETags)
        writer.write(self.seeksOldVersions)
        writer.write(UInt8(self.isFirst ? 1 : 0) | UInt8(self.failuresHash == nil ? 0 : 2))
        if let hash = self.failuresHash { writer.write(hash) }
        writer.write(self.bytesPerSecond)
        self.phase.encode(into: &writer)
        writer.writeOptional(self.cursor) { $0.writeBytes($1) }
        writer.write(self.losses)
        for subject in ImportCounts.Subject.allCases { writer.write(self.counts[subject]) }
        self.ofPage.encode(into: &writer)
        writer.writeOptional(self.waitingSince)
        writer.writeString(self.sourceError)
    }
}

/// The numbers in the report of an import.
package struct ImportCounts: Hashable, Sendable {
    package enum Subject: Int, CaseIterable, Sendable {
        // These count versions, by the strongest proof of their content.
        case verifiedByMD5, verifiedByChecksum, verifiedByLength
        /// The content that this job has stored, in bytes.
        case copiedBytes
        // These count keys.
        case unchanged, writtenHere, vanished, deleted, absent
        // These count versions: those whose ETag is doubtful, and those whose content was lost here and has arrived
        // again, or has not.
        case opaqueETags, refetched, lost
    }

    private var values = [UInt64](repeating: 0, count: Subject.allCases.count)

    package init() {}

    package subscript(subject: Subject) -> UInt64 {
        get { self.values[subject.rawValue] }
        set { self.values[subject.rawValue] = newValue }
    }

    package static func += (left: inout Self, right: Self) {
        for subject in Subject.allCases { left[subject] &+= right[subject] }
    }
}
