/// An immutable node of a key's tree of old versions; stored as content, in one chunk.
///
///     version u8 = 2 | height u8 | register key
///     | height 0: u32 count, each: sequence number u64, version
///     | otherwise: u32 count, each a page reference
///
/// Source: docs/protocol/archive.md.
package struct ArchivePage: Hashable, Sendable, BinaryRecord {
    /// Newest first; 1 to ``Limit/pageEntries``.
    package enum Entries: Hashable, Sendable {
        case versions([Version])
        /// Those of an index page; all of one height.
        case pages([PageReference])
    }

    package let key: RegisterKey
    package let entries: Entries

    package init(of key: RegisterKey, _ entries: Entries) {
        self.key = key
        self.entries = entries
        assert((try? ArchivePage(decoding: self.encoded)) == self, "The page can be decoded.")
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 2 else { throw .unsupportedVersion(version) }
        let height: UInt8 = try reader.read()
        self.key = try RegisterKey(from: &reader)
        if height == 0 {
            let versions = try reader.readNumberedVersions(limit: Limit.pageEntries)
            guard !versions.isEmpty, !versions.contains(where: \.isNull) else {
                throw .invalid("versions of a page")
            }
            self.entries = .versions(versions)
        } else {
            let pages = try reader.readPages(limit: Limit.pageEntries)
            guard pages.allSatisfy({ $0.height == height - 1 }) else {
                throw .invalid("height of a page")
            }
            self.entries = .pages(pages)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt8(2))
        writer.write(self.height)
        self.key.encode(into: &writer)
        switch self.entries {
        case .versions(let versions): writer.writeNumbered(versions)
        case .pages(let pages): writer.writeList(pages)
        }
    }

    /// The pages directly below an index page; empty for a page of versions.
    package var children: [PageReference] {
        if case .pages(let pages) = self.entries { pages } else { [] }
    }

    package var height: UInt8 { self.children.first.map { $0.height + 1 } ?? 0 }
}

extension ByteReader {
    /// Reads versions with descending sequence numbers.
    mutating func readNumberedVersions(limit: Int) throws(RecordError) -> [Version] {
        var newer = UInt64.max
        return try self.readList(limit: limit) { reader throws(RecordError) in
            let sequence = try reader.readBounded()
            guard (1..<newer).contains(sequence) else { throw .invalid("order of versions") }
            var version = try Version(from: &reader)
            version.sequence = sequence
            newer = sequence
            return version
        }
    }

    /// Reads at least one page reference, with descending sequence numbers.
    mutating func readPages(limit: Int) throws(RecordError) -> [PageReference] {
        var newer = UInt64.max
        let pages = try self.readList(limit: limit) { reader throws(RecordError) in
            let page = try PageReference(from: &reader)
            guard page.sequences.upperBound < newer else { throw .invalid("order of pages") }
            newer = page.sequences.lowerBound
            return page
        }
        guard !pages.isEmpty else { throw .invalid("no pages") }
        return pages
    }
}

extension ByteWriter {
    mutating func writeNumbered(_ versions: [Version]) {
        assert(versions.allSatisfy { $0.sequence > 0 }, "Each version has a number.")
        self.writeList(versions) { writer, version in
            writer.write(version.sequence)
            version.encode(into: &writer)
        }
    }
}
