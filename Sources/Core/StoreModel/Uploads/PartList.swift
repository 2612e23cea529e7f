/// The parts that a multipart upload was completed with: number, size, ETag and checksum of each.
///
/// It follows the segments of a manifest. All entries have the same length, so that a part is found without decoding
/// the others.
///
///     count u32 | algorithm u8 (0: no checksums) | bytes of a checksum u8 | each entry:
///     number u16 | size u64 | ETag (16 bytes) | checksum
///
/// If 128 is added to the algorithm, the last 8 bytes of each checksum are the part's CRC64NVME. If 64 is added, a list
/// of extents follows the entries.
package struct PartList: Hashable, Sendable, BinaryRecord {
    package struct Part: Hashable, Sendable {
        package let number: PartNumber
        /// Bytes of content, at most ``Limit/partBytesMax``.
        package let size: UInt64
        /// 32 hexadecimal digits, without quotes.
        package let etag: String
        /// Over the bytes of the part.
        package let checksum: Checksum?

        /// Over the bytes of the part, if ``checksum`` is by another algorithm.
        package let crc64: Checksum?

        package init(number: PartNumber, size: UInt64, etag: String, checksum: Checksum?, crc64: Checksum? = nil) {
            self.number = number
            self.size = size
            self.etag = etag
            self.checksum = checksum
            self.crc64 = crc64
        }
    }

    private static let sizeStart = PartNumber.byteCount
    private static let etagStart = sizeStart + 8
    private static let checksumStart = etagStart + 16
    /// Longest checksum together with a CRC64NVME, in bytes.
    private static let checksumBytesMax = 64 + 8
    /// The bit of the algorithm's number that says that each part has a CRC64NVME, too.
    private static let crc64Flag: UInt8 = 128
    /// The bit of the algorithm's number that says that extents follow.
    private static let extentsFlag: UInt8 = 64

    /// The checksum algorithm's number, which this release may not know; 0 without checksums.
    private let algorithm: UInt8
    private let checksumBytes: Int
    /// The encoded entries, sorted by number, each valid.
    private let bytes: [UInt8]
    /// The extents of encrypted content that has several; at most ``Limit/extents``.
    package var extents: [Extent] = []

    /// Creates a list of at most ``Limit/parts`` parts, sorted by number.
    ///
    /// The checksums are dropped unless all parts have one by the same algorithm. Nil if there are no parts, or an ETag
    /// is not 16 bytes in hexadecimal.
    package init?(_ parts: [Part]) {
        guard !parts.isEmpty, parts.count <= Limit.parts else { return nil }
        assert(
            zip(parts, parts.dropFirst()).allSatisfy { $0.number < $1.number },
            "Parts are sorted by number, without duplicates."
        )
        let first = parts[0].checksum
        let isChecked = parts.allSatisfy {
            $0.checksum?.algorithm == first?.algorithm && $0.checksum?.value.count == first?.value.count
        }
        let checksum = isChecked && first?.value.isEmpty == false ? first : nil
        let hasCRC64 =
            checksum != nil && checksum?.algorithm != .crc64nvme && parts.allSatisfy { $0.crc64?.value.count == 8 }
        self.algorithm = (checksum?.algorithm.rawValue ?? 0) | (hasCRC64 ? Self.crc64Flag : 0)
        self.checksumBytes = (checksum?.value.count ?? 0) + (hasCRC64 ? 8 : 0)
        var writer = ByteWriter(reserving: parts.count * (Self.checksumStart + self.checksumBytes))
        for part in parts {
            guard let etag = Hexadecimal.bytes(part.etag), etag.count == 16 else { return nil }
            part.number.encode(into: &writer)
            writer.write(part.size)
            writer.writeRaw(etag)
            if checksum != nil { writer.writeRaw(part.checksum?.value ?? []) }
            if hasCRC64 { writer.writeRaw(part.crc64?.value ?? []) }
        }
        self.bytes = writer.bytes
    }

    /// The same parts, without extents, with the ETags that `transform` makes of theirs; nil if one is invalid.
    package func mappingETags(_ transform: (String) -> String) -> PartList? {
        PartList(
            (0..<self.count).map { self[$0] }.map {
                Part(number: $0.number, size: $0.size, etag: transform($0.etag), checksum: $0.checksum, crc64: $0.crc64)
            }
        )
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let count = Int(try reader.read(UInt32.self))
        guard count > 0 else { throw .invalid("empty list of parts") }
        guard count <= Limit.parts else { throw .tooMany(count: count, limit: Limit.parts) }
        let flagged: UInt8 = try reader.read()
        self.algorithm = flagged & ~Self.extentsFlag
        self.checksumBytes = Int(try reader.read(UInt8.self))
        let crc64Bytes = self.algorithm & Self.crc64Flag == 0 ? 0 : 8
        guard (crc64Bytes...Self.checksumBytesMax - 8 + crc64Bytes).contains(self.checksumBytes),
            (self.algorithm == 0) == (self.checksumBytes == 0)
        else { throw .invalid("checksums of parts") }
        self.bytes = try reader.readRaw(count * (Self.checksumStart + self.checksumBytes))
        var last: UInt64 = 0
        for index in 0..<count {
            let number = self.number(at: index)
            guard number > last, number <= Limit.parts, self.size(at: index) <= Limit.partBytesMax else {
                throw .invalid("list of parts")
            }
            last = number
        }
        guard flagged & Self.extentsFlag != 0 else { return }
        self.extents = try reader.readList(limit: Limit.extents)
        guard !self.extents.isEmpty else { throw .invalid("empty list of extents") }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt32(self.count))
        writer.write(self.algorithm | (self.extents.isEmpty ? 0 : Self.extentsFlag))
        writer.write(UInt8(self.checksumBytes))
        writer.writeRaw(self.bytes)
        if !self.extents.isEmpty { writer.writeList(self.extents) }
    }

    /// Length of the list at the beginning of `bytes`; nil if it is incomplete.
    static func byteCount(in bytes: ArraySlice<UInt8>) -> Int? {
        var reader = ByteReader(bytes)
        guard let count = try? reader.read(UInt32.self), count <= UInt32(Limit.parts),
            let algorithm = try? reader.read(UInt8.self), let checksumBytes = try? reader.read(UInt8.self)
        else { return nil }
        do throws(RecordError) {
            try reader.skip(Int(count) * (Self.checksumStart + Int(checksumBytes)))
            if algorithm & Self.extentsFlag != 0 {
                try reader.skip(Int(try reader.read(UInt32.self)) * Extent.byteCount)
            }
        } catch { return nil }
        return reader.offset
    }

    // MARK: - Reading

    /// 1 to ``Limit/parts``.
    package var count: Int { self.bytes.count / self.entryBytes }

    package var hasChecksums: Bool { self.algorithm != 0 }

    /// - Precondition: `index` is below ``count``.
    package subscript(index: Int) -> Part {
        precondition((0..<self.count).contains(index), "The index is valid.")
        guard let number = PartNumber(Int(self.number(at: index))) else {
            preconditionFailure("Part numbers were valid when they were decoded.")
        }
        var value = self.field(at: index, Self.checksumStart, bytes: self.checksumBytes)
        var crc64: Checksum?
        if self.algorithm & Self.crc64Flag != 0 {
            crc64 = Checksum(algorithm: .crc64nvme, value: Array(value.suffix(8)))
            value = value.dropLast(8)
        }
        let checksum = Checksum.Algorithm(rawValue: self.algorithm & ~Self.crc64Flag).map {
            Checksum(algorithm: $0, value: Array(value))
        }
        return Part(
            number: number,
            size: self.size(at: index),
            etag: Hexadecimal.text(Array(self.field(at: index, Self.etagStart, bytes: 16))),
            checksum: checksum,
            crc64: crc64
        )
    }

    /// Whether numbers, sizes, ETags and extents are equal; checksums are ignored.
    package func hasSameParts(as other: PartList) -> Bool {
        self.count == other.count && self.extents == other.extents
            && (0..<self.count).allSatisfy { index in
                self.field(at: index, 0, bytes: Self.checksumStart)
                    == other.field(at: index, 0, bytes: Self.checksumStart)
            }
    }

    /// The index of the first part with a higher number; ``count`` if there is none.
    ///
    /// - Complexity: O(log ``count``).
    package func index(after number: Int) -> Int {
        var low = 0
        var high = self.count
        while low < high {
            let middle = (low + high) / 2
            if self.number(at: middle) > number { high = middle } else { low = middle + 1 }
        }
        return low
    }

    /// The index of a part; nil if there is none with the number.
    package func index(of number: PartNumber) -> Int? {
        let index = self.index(after: Int(number.value) - 1)
        guard index < self.count, self.number(at: index) == number.value else { return nil }
        return index
    }

    /// The byte range of a part in the object.
    ///
    /// - Precondition: `index` is below ``count``.
    /// - Complexity: O(`index`).
    package func range(at index: Int) -> Range<UInt64> {
        precondition((0..<self.count).contains(index), "The index is valid.")
        let start = (0..<index).reduce(UInt64(0)) { $0 + self.size(at: $1) }
        return start..<start + self.size(at: index)
    }

    /// The indices of the consecutive parts that are exactly a range of the object; nil if the range is empty, or cuts
    /// a part.
    ///
    /// - Complexity: O(``count``).
    package func indices(equalTo range: Range<UInt64>) -> ClosedRange<Int>? {
        var start: UInt64 = 0
        var first: Int?
        for index in 0..<self.count where start < range.upperBound {
            if start == range.lowerBound { first = index }
            start += self.size(at: index)
            if start == range.upperBound { return first.map { $0...index } }
        }
        return nil
    }

    private var entryBytes: Int { Self.checksumStart + self.checksumBytes }

    private func number(at index: Int) -> UInt64 {
        Self.integer(self.field(at: index, 0, bytes: PartNumber.byteCount))
    }

    private func size(at index: Int) -> UInt64 {
        Self.integer(self.field(at: index, Self.sizeStart, bytes: 8))
    }

    private func field(at index: Int, _ start: Int, bytes: Int) -> ArraySlice<UInt8> {
        let start = index * self.entryBytes + start
        return self.bytes[start..<start + bytes]
    }

    private static func integer(_ bytes: ArraySlice<UInt8>) -> UInt64 {
        bytes.reduce(0) { $0 << 8 | UInt64($1) }
    }
}
