/// The name of an archive page, with what a search needs to skip it.
///
///     page id | height u8 | first, last sequence number u64 | versions u32 | has random ids u8
///     | first, last time u64, if any | manifest id | bytes u32 | ceiling ballot
package struct PageReference: Hashable, Sendable, BinaryRecord {
    /// Owns the reference to the manifest, as the id of a version does.
    package let id: VersionID
    /// 0 for a page of versions.
    package let height: UInt8
    package let sequences: ClosedRange<UInt64>
    /// Versions in the page, or below it; masked ones included.
    package let versions: UInt32
    /// The times in the ids of these versions, in milliseconds.
    package let times: ClosedRange<UInt64>
    /// The one chunk of the page's manifest.
    package let segment: SegmentRun
    /// That of the page's reference to its manifest.
    package var ceiling: Ballot

    package init(_ page: ArchivePage, id: VersionID, segment: SegmentRun, ceiling: Ballot) {
        assert(segment.count == 1, "A page is one chunk.")
        let (sequences, times): ([ClosedRange<UInt64>], [ClosedRange<UInt64>])
        switch page.entries {
        case .versions(let versions):
            sequences = versions.map { $0.sequence...$0.sequence }
            times = versions.map(\.id.milliseconds).map { $0...$0 }
            self.versions = UInt32(versions.count)
        case .pages(let pages):
            sequences = pages.map(\.sequences)
            times = pages.map(\.times)
            self.versions = UInt32(clamping: pages.reduce(0) { $0 + Int($1.versions) })
        }
        self.id = id
        self.height = page.height
        self.sequences = sequences.reduce(sequences[0]) { $0.hull($1) }
        self.times = times.reduce(times[0]) { $0.hull($1) }
        self.segment = segment
        self.ceiling = ceiling
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.id = try VersionID(from: &reader)
        self.height = try reader.read()
        self.sequences = try reader.readRange()
        self.versions = try reader.read()
        self.times = try reader.readRange()
        let manifest = try ManifestID(from: &reader)
        let bytes = Int(try reader.read(UInt32.self))
        guard self.height <= Limit.pageHeight, self.versions > 0, (1...Limit.chunkBytes).contains(bytes) else {
            throw .invalid("page reference")
        }
        self.segment = SegmentRun(manifest: manifest, length: UInt64(bytes))
        self.ceiling = try Ballot(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        assert(self.height <= Limit.pageHeight, "The height is bounded.")
        self.id.encode(into: &writer)
        writer.write(self.height)
        writer.write(self.sequences)
        writer.write(self.versions)
        writer.write(self.times)
        self.segment.manifest.encode(into: &writer)
        writer.write(UInt32(self.segment.length))
        self.ceiling.encode(into: &writer)
    }

    /// Whether a version with this id may be in the page, or below it (rule V13).
    package func mayHave(_ id: VersionID) -> Bool {
        self.times.contains(id.milliseconds)
    }

    /// That of the manifest's segments.
    package var digest: UInt64 { ManifestRecord.digest(of: [self.segment]) }

    /// The page as references and garbage collection see it: one more version of its key.
    package var holder: Version {
        Version(
            id: self.id,
            etag: "",
            size: self.segment.length,
            storageClass: .standard,
            modified: HybridTime(microseconds: 0),
            metadata: ObjectMetadata(),
            checksums: [],
            content: .manifest(
                self.segment.manifest,
                segments: [self.segment],
                digest: self.digest,
                ceiling: self.ceiling
            ),
            isNull: false
        )
    }
}
