/// The id of a multipart upload, drawn by the operation that creates it and never reused.
///
///     microseconds since 1970 (64 bits) | 64 random bits
///
/// So a closed upload stays closed, and uploads are listed in order of initiation.
package struct UploadID: Hashable, Comparable, Sendable, BinaryRecord, CustomStringConvertible {
    package static let byteCount = 16

    package let high: UInt64
    package let low: UInt64

    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    package init(at time: HybridTime, random: UInt64) {
        self.init(high: time.microseconds, low: random)
    }

    /// When the upload was initiated.
    package var time: HybridTime { HybridTime(microseconds: self.high) }

    /// Parses ``description``, the form that clients send.
    ///
    /// - Returns: nil if the text is not a valid id.
    package init?(_ text: String) {
        guard text.utf8.count == 2 * Self.byteCount, let bytes = Hexadecimal.bytes(text),
            let id = try? UploadID(decoding: bytes), id.description == text
        else { return nil }
        self = id
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.high = try reader.read()
        self.low = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        let end = writer.bytes.count + Self.byteCount
        writer.write(self.high)
        writer.write(self.low)
        assert(writer.bytes.count == end, "The id of an upload has a fixed length.")
    }

    package static func < (left: Self, right: Self) -> Bool {
        (left.high, left.low) < (right.high, right.low)
    }

    /// 32 hexadecimal digits in lower case: the form in the S3 API.
    package var description: String { Hexadecimal.text(high: self.high, low: self.low) }
}

/// The number of a part within its upload: 1 to ``Limit/parts``.
///
/// The object consists of the parts in the order of their numbers; gaps are allowed.
package struct PartNumber: Hashable, Comparable, Sendable, BinaryRecord, CustomStringConvertible {
    package static let byteCount = 2

    package let value: UInt16

    /// - Returns: nil if the number is out of range.
    package init?(_ number: Int) {
        guard (1...Limit.parts).contains(number) else { return nil }
        self.value = UInt16(number)
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.value = try reader.read()
        guard (1...UInt16(Limit.parts)).contains(self.value) else { throw .invalid("part number") }
    }

    package func encode(into writer: inout ByteWriter) { writer.write(self.value) }

    package static func < (left: Self, right: Self) -> Bool { left.value < right.value }

    package var description: String { "\(self.value)" }
}
