/// A checksum of content, as in the S3 API.
///
///     algorithm u8 | value: bytes | parts u16
package struct Checksum: Hashable, Sendable, BinaryRecord {
    package enum Algorithm: UInt8, Hashable, Sendable, BinaryRecord, CaseIterable {
        case crc32 = 1
        case crc32c = 2
        case crc64nvme = 3
        case sha1 = 4
        case sha256 = 5
        case sha512 = 6
        case md5 = 7
        case xxhash64 = 8
        case xxhash3 = 9
        case xxhash128 = 10
    }

    /// Longest value, in bytes.
    private static let valueBytes = 64
    package let algorithm: Algorithm
    package let value: [UInt8]
    /// Number of parts of a composite checksum (a checksum of the parts' checksums), at most ``Limit/parts``; 0 for a
    /// checksum of the whole content.
    package let parts: UInt16

    package init(algorithm: Algorithm, value: [UInt8], parts: UInt16 = 0) {
        assert(value.count <= Self.valueBytes, "A checksum is bounded.")
        assert(parts <= Limit.parts, "The parts of an object are bounded.")
        self.algorithm = algorithm
        self.value = value
        self.parts = parts
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.algorithm = try Algorithm(from: &reader)
        self.value = try reader.readBytes(limit: Self.valueBytes)
        self.parts = try reader.read()
    }

    /// Skips a checksum; throws the errors of decoding it.
    static func skip(_ reader: inout ByteReader) throws(RecordError) {
        _ = try Algorithm(from: &reader)
        try reader.skipBytes(limit: Self.valueBytes)
        try reader.skip(2)
    }

    package func encode(into writer: inout ByteWriter) {
        self.algorithm.encode(into: &writer)
        writer.writeBytes(self.value)
        writer.write(self.parts)
    }
}

extension [Checksum] {
    /// The checksum of the whole content by an algorithm; nil if there is none.
    package subscript(ofContent algorithm: Checksum.Algorithm) -> Checksum? {
        self.first { $0.algorithm == algorithm && $0.parts == 0 }
    }

    /// The checksums that a version stores: release 0.2.0 would show all, so it gets one.
    package func stored(under format: ClusterFormat) -> [Checksum] {
        self.count > 1 && format < .second ? [self[0]] : self
    }
}
