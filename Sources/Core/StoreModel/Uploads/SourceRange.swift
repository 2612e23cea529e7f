/// The range of a source object that an upload part references instead of storing its own bytes.
///
///     manifest id | object bytes u64 | offset u64 | skipped bytes u32 | checksum?
package struct SourceRange: Hashable, Sendable, BinaryRecord {
    /// The manifest of the source version: equal manifests have equal content.
    package let manifest: ManifestID
    /// Size of the source object, in bytes.
    package let objectBytes: UInt64
    /// Offset of the part in the source object, in bytes.
    package let offset: UInt64
    /// Bytes of the first referenced chunk before the part: less than the chunk's size.
    package var skippedBytes: UInt32
    /// Checksum of the whole source object: an object that is copied in ranges keeps it.
    package let checksum: Checksum?

    package init(
        of manifest: ManifestID,
        objectBytes: UInt64,
        offset: UInt64,
        skippedBytes: UInt32,
        checksum: Checksum? = nil
    ) {
        self.manifest = manifest
        self.objectBytes = objectBytes
        self.offset = offset
        self.skippedBytes = skippedBytes
        self.checksum = checksum
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.manifest = try ManifestID(from: &reader)
        self.objectBytes = try reader.read()
        self.offset = try reader.read()
        self.skippedBytes = try reader.read()
        self.checksum = try reader.readOptional()
    }

    package func encode(into writer: inout ByteWriter) {
        self.manifest.encode(into: &writer)
        writer.write(self.objectBytes)
        writer.write(self.offset)
        writer.write(self.skippedBytes)
        writer.writeOptional(self.checksum)
    }

    /// Whether a part of `size` bytes lies within the source and the segments, and overlaps the first and the last
    /// chunk.
    ///
    /// A part with extents `hasGaps`: its segments may be longer. The values come from storage: the arithmetic must not
    /// overflow.
    func fits(_ segments: [SegmentRun], size: UInt64, hasGaps: Bool) -> Bool {
        guard let first = segments.first, let last = segments.last, let stored = segments.bytes, size > 0,
            size <= self.objectBytes, self.offset <= self.objectBytes - size
        else { return false }
        let skipped = UInt64(self.skippedBytes)
        guard skipped < UInt64(first.bytes(ofChunk: 0)), skipped <= stored, size <= stored - skipped else {
            return false
        }
        return hasGaps || stored - skipped - size < UInt64(last.bytes(ofChunk: last.count - 1))
    }
}
