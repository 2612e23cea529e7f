/// The root of a key's copy-on-write tree of old versions: a part of its record.
///
///     last sequence number u64 | created u64 | delay u64 | pages: u32 count, each | masks
///     | totals
///
/// Source: docs/protocol/archive.md.
package struct ArchiveRoot: Hashable, Sendable, BinaryRecord {
    /// The sequence number of the version that was added last.
    package private(set) var last: UInt64
    /// The time of the key when it got its first page, in milliseconds since 1970.
    private let created: UInt64
    /// Longest time since then from the id of a version to its commit, in milliseconds.
    ///
    /// Only release 0.2.0 reads this and `created`: it continues listings by them.
    private var delay: UInt64 = 0
    /// Newest first; 1 to ``Limit/recordPages`` in a stored record.
    package var pages: [PageReference] = []
    /// Archived versions with these numbers are deleted.
    package var masks = SequenceSet()
    /// Of all versions of the key, archived or not: sizes are known without a page.
    package var totals = VersionTotals()

    package init(last: UInt64, created: HybridTime) {
        self.last = last
        self.created = created.milliseconds
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.last = try reader.readBounded()
        self.created = try reader.readBounded()
        self.delay = try reader.readBounded()
        self.pages = try reader.readPages(limit: Limit.recordPages)
        self.masks = try SequenceSet(from: &reader)
        self.totals = try VersionTotals(from: &reader)
        guard self.highestArchived <= self.last else {
            throw .invalid("last sequence number")
        }
    }

    package func encode(into writer: inout ByteWriter) {
        assert((1...Limit.recordPages).contains(self.pages.count), "Pages are bounded.")
        writer.write(self.last)
        writer.write(self.created)
        writer.write(self.delay)
        writer.writeList(self.pages)
        self.masks.encode(into: &writer)
        self.totals.encode(into: &writer)
    }

    /// Each version up to this number, except the null version, has a copy in a page.
    package var highestArchived: UInt64 { self.pages.first?.sequences.upperBound ?? 0 }

    /// Versions and delete markers in the pages that are not deleted.
    var archivedCount: Int64 {
        self.pages.reduce(0) { $0 + Int64($1.versions) } - Int64(self.masks.count)
    }

    /// Assigns the next sequence number to a version that is being added.
    package mutating func number(_ version: Version) -> UInt64 {
        let committed = version.modified.milliseconds
        self.delay = max(self.delay, committed - min(committed, version.id.milliseconds))
        self.last += 1
        assert(self.last > self.highestArchived, "A new version is in no page.")
        return self.last
    }
}
