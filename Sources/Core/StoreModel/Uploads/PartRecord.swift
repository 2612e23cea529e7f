/// The record of one part of an upload, in a register of its own, so that concurrent parts do not conflict.
///
///     version u8 = 5 or 9 | manifest id | etag: text | size u64 | modified u64
///     | checksums: u32 count, each
///     | segments: u32 count, each | source: manifest id? | borrowed: u32 count, each
///     | source range? | replaced runs: u32 count, each | retained bytes u64
///     | in version 9: (copy source | offset u64)? | extents: u32 count, each
///
/// A part with a source range is a part by reference: its segments are all chunks that overlap the range, and the part
/// may begin and end inside the first and the last of them.
///
/// A part that is uploaded again replaces the record. Its old chunks are not dropped at once, because a concurrent
/// completion may still use them. Source:
/// docs/protocol/content.md, "Multipart uploads".
package struct PartRecord: Hashable, Sendable, BinaryRecord {
    /// The manifest of the upload.
    package let manifest: ManifestID
    /// Without quotes: the MD5 of the part's bytes, or 32 digits in its place.
    package var etag: String
    /// Bytes of content, at most ``Limit/partBytesMax``.
    package var size: UInt64
    package var modified: HybridTime
    package var checksums: [Checksum]
    /// Runs of the upload's manifest and of borrowed ones; empty if the part is.
    package var segments: [SegmentRun]
    /// The manifest from which the part borrows runs.
    ///
    /// The runs may name other manifests, from which the source borrows in turn.
    package var source: ManifestID?
    /// All manifests that the upload's manifest references for this part, including earlier uploads of the part;
    /// sorted, without duplicates, at most ``Limit/partBorrows``.
    package var borrowed: [ManifestID]
    /// The referenced range of the source; nil if the segments are exactly the part.
    package var range: SourceRange?
    /// The upload's own chunks that earlier uploads of the part had, until they are freed.
    package var replaced: [SegmentRun] = []
    /// The sizes of the sources of earlier part copies, which stay until the upload is closed.
    package var retainedBytes: UInt64 = 0
    /// Where the part is in its segments; empty unless it is encrypted, or is a copy of an object that has extents.
    package var extents: [Extent] = []
    /// The object of which the part is a range; set only in a bucket that replicates.
    package var copySource: CopiedObject?
    /// Where that range begins, in bytes.
    package var copySourceOffset: UInt64 = 0

    package init(
        of manifest: ManifestID,
        etag: String,
        size: UInt64,
        modified: HybridTime,
        checksums: [Checksum],
        segments: [SegmentRun],
        source: ManifestID? = nil,
        borrowed: [ManifestID] = [],
        range: SourceRange? = nil
    ) {
        self.manifest = manifest
        self.etag = etag
        self.size = size
        self.modified = modified
        self.checksums = checksums
        self.segments = segments
        self.source = source
        self.borrowed = borrowed
        self.range = range
    }

    /// What the part counts in sizes and quotas.
    package var countedBytes: UInt64 { self.size + self.retainedBytes }

    /// Whether the part's source stays on disk for nothing once another part replaces this one.
    ///
    /// `source` is the manifest that the other part is copied from.
    package func retains(whenReplacedFrom source: ManifestID?) -> Bool {
        self.range.map { $0.manifest != source } ?? false
    }

    /// The byte range of the part in its segments, unless it has ``extents``.
    package var content: Range<UInt64> {
        let start = UInt64(self.range?.skippedBytes ?? 0)
        assert(self.range == nil || start + self.size <= self.segments.bytes ?? 0, "A part lies within its segments.")
        return start..<start + self.size
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 5 || version == 9 else { throw .unsupportedVersion(version) }
        self.manifest = try ManifestID(from: &reader)
        self.etag = try reader.readString(limit: Version.etagBytes)
        self.size = try reader.read()
        guard self.size <= Limit.partBytesMax else { throw .invalid("size of a part") }
        self.modified = try HybridTime(from: &reader)
        self.checksums = try reader.readList(limit: Limit.checksums)
        self.segments = try reader.readList(limit: Limit.partRuns)
        self.source = try reader.readOptional()
        self.borrowed = try reader.readList(limit: Limit.partBorrows)
        self.range = try reader.readOptional()

        self.replaced = try reader.readList(limit: Limit.replacedRuns + Limit.partRuns)
        self.retainedBytes = try reader.read()
        guard self.retainedBytes <= Limit.assembledBytes,
            self.replaced.allSatisfy({
                $0.manifest == self.manifest && $0.length <= Limit.partBytesMax
            })
        else { throw .invalid("replaced part") }
        if version == 9 {
            self.copySource = try reader.readOptional()
            if self.copySource != nil { self.copySourceOffset = try reader.read() }
            self.extents = try reader.readList(limit: Limit.partRuns)
        }
        guard version == self.formatVersion else { throw .invalid("version of a part") }
        guard self.range?.fits(self.segments, size: self.size, hasGaps: !self.extents.isEmpty) != false else {
            throw .invalid("source range")
        }
        guard self.extents.isEmpty || self.extents.fit(self.segments, size: self.size) else {
            throw .invalid("extents of a part")
        }
    }

    /// A part that needs none of the later fields keeps the bytes of release 0.2.0.
    private var formatVersion: UInt8 { self.extents.isEmpty && self.copySource == nil ? 5 : 9 }

    package func encode(into writer: inout ByteWriter) {
        assert(self.etag.utf8.count <= Version.etagBytes, "An ETag is bounded.")
        assert(self.size <= Limit.partBytesMax, "A part is bounded.")
        assert(self.checksums.count <= Limit.checksums, "Checksums are bounded.")
        assert(self.segments.count <= Limit.partRuns, "The runs of a part are bounded.")
        assert(self.borrowed.count <= Limit.partBorrows, "Borrowed manifests are bounded.")
        writer.write(self.formatVersion)
        self.manifest.encode(into: &writer)
        writer.writeString(self.etag)
        writer.write(self.size)
        self.modified.encode(into: &writer)
        writer.writeList(self.checksums)
        writer.writeList(self.segments)
        writer.writeOptional(self.source)
        writer.writeList(self.borrowed)
        writer.writeOptional(self.range)
        writer.writeList(self.replaced)
        writer.write(self.retainedBytes)
        guard self.formatVersion == 9 else { return }
        writer.writeOptional(self.copySource)
        if self.copySource != nil { writer.write(self.copySourceOffset) }
        writer.writeList(self.extents)
    }
}
