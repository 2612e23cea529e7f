/// Consecutive bytes of an encrypted object that come from one request body.
///
///     data key (40 bytes; all zero for unencrypted bytes) | offset in the body u64
///     | offset in the segments u64 | length u64
///
/// The segments of an encrypted object are whole chunks, and may hold bytes that no extent uses. Source:
/// docs/protocol/encryption.md.
package struct Extent: Hashable, Sendable, BinaryRecord {
    package static let byteCount = WrappedBytes.byteCount + 3 * 8

    /// No object comes close, and sums of a few such numbers do not overflow.
    private static let offsetMax: UInt64 = 1 << 56
    private static let noKey = [UInt8](repeating: 0, count: WrappedBytes.byteCount)

    /// The data key of the body, wrapped by the content key; nil if the bytes are unencrypted.
    package var key: WrappedBytes?
    /// Where the first byte was in the body that the client sent; this determines the nonces.
    package var bodyOffset: UInt64
    /// Where the first byte is in the segments.
    package var storedOffset: UInt64
    /// At least 1.
    package var length: UInt64

    package init(key: WrappedBytes?, storedOffset: UInt64 = 0, length: UInt64) {
        self.key = key
        self.bodyOffset = 0
        self.storedOffset = storedOffset
        self.length = length
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let key = try reader.readRaw(WrappedBytes.byteCount)
        self.key = key == Self.noKey ? nil : try WrappedBytes(decoding: key)
        self.bodyOffset = try reader.read()
        self.storedOffset = try reader.read()
        self.length = try reader.read()
        guard self.length > 0, max(self.bodyOffset, self.storedOffset, self.length) <= Self.offsetMax else {
            throw .invalid("extent")
        }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeRaw(self.key?.encoded ?? Self.noKey)
        writer.write(self.bodyOffset)
        writer.write(self.storedOffset)
        writer.write(self.length)
    }

    /// Its bytes, as offsets in the segments.
    package var stored: Range<UInt64> { self.storedOffset..<self.storedOffset + self.length }

    /// Whether `next` has the bytes that followed these in the same encrypted body.
    package func isContinued(by next: Extent) -> Bool {
        self.key != nil && self.key == next.key && self.bodyOffset + self.length == next.bodyOffset
    }
}

extension [Extent] {
    /// Whether they ascend within the segments without overlap, and add up to `size` bytes.
    package func fit(_ segments: [SegmentRun], size: UInt64) -> Bool {
        var end: UInt64 = 0
        var total: UInt64 = 0
        for extent in self {
            guard extent.storedOffset >= end else { return false }
            end = extent.stored.upperBound
            total = total + extent.length
        }
        return total == size && end <= segments.bytes ?? 0
    }

    /// The extents of a range of the object, cut at its ends.
    package func slice(_ range: Range<UInt64>) -> [Extent] {
        var start: UInt64 = 0
        var found: [Extent] = []
        for var extent in self where start < range.upperBound {
            let whole = start..<start + extent.length
            let used = whole.clamped(to: range)
            start = whole.upperBound
            guard whole.overlaps(range) else { continue }
            extent.bodyOffset += used.lowerBound - whole.lowerBound
            extent.storedOffset += used.lowerBound - whole.lowerBound
            extent.length = used.upperBound - used.lowerBound
            found.append(extent)
        }
        return found
    }

    /// Appends an extent, or lengthens the last one if the new one continues it.
    package mutating func join(_ extent: Extent) {
        guard let last = self.last, last.stored.upperBound == extent.storedOffset,
            last.isContinued(by: extent) || last.key == nil && extent.key == nil
        else { return self.append(extent) }
        self[self.count - 1].length += extent.length
    }
}
