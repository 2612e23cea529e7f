import StoreModel
import Testing

/// Parts that reference a range of an object: exactly the chunks that overlap the range.
struct SourceRangeTests {
    private static let manifest = ManifestID(partition: PartitionID(index: 1), creationBallot: .zero)

    /// Decodes a part of `size` bytes at `offset` in an object of 100 bytes, stored in chunks of 10.
    private static func part(
        size: UInt64,
        offset: UInt64 = 0,
        skipped: UInt32,
        stored: [UInt64],
        objectBytes: UInt64 = 100
    ) throws(RecordError) -> PartRecord {
        let part = PartRecord(
            of: Self.manifest,
            etag: "e",
            size: size,
            modified: HybridTime(microseconds: 1),
            checksums: [],
            segments: stored.map {
                SegmentRun(manifest: Self.manifest, chunkBytes: 10, length: $0)
            },
            range: SourceRange(of: Self.manifest, objectBytes: objectBytes, offset: offset, skippedBytes: skipped)
        )
        return try PartRecord(decoding: part.encoded)
    }

    @Test("A part may begin and end inside its first and last chunk")
    func inside() throws {
        #expect(try Self.part(size: 30, skipped: 0, stored: [30]).content == 0..<30)
        #expect(try Self.part(size: 12, skipped: 9, stored: [30]).content == 9..<21)
        #expect(try Self.part(size: 1, offset: 99, skipped: 9, stored: [10]).content == 9..<10)
        #expect(try Self.part(size: 20, skipped: 5, stored: [10, 20]).content == 5..<25)
    }

    @Test(
        "A part that does not overlap its first and last chunk, or exceeds the source, is refused",
        arguments: [
            (size: 0, offset: 0, skipped: 0, stored: [10]),
            // The whole first chunk is skipped; the part ends before the last one.
            (size: 10, offset: 0, skipped: 10, stored: [20]),
            (size: 10, offset: 0, skipped: 0, stored: [20]),
            (size: 11, offset: 0, skipped: 0, stored: [10]),
            (size: 10, offset: 0, skipped: 1, stored: [10]),
            (size: 1, offset: 0, skipped: 0, stored: []),
            // Beyond the end of the source object.
            (size: 2, offset: 99, skipped: 0, stored: [2]),
            (size: 1, offset: .max, skipped: 0, stored: [1]),
            // Sums that overflow 64 bits.
            (size: 1, offset: 0, skipped: 0, stored: [20_000_000_000, .max]),
        ] as [(size: UInt64, offset: UInt64, skipped: UInt32, stored: [UInt64])]
    )
    func refused(size: UInt64, offset: UInt64, skipped: UInt32, stored: [UInt64]) {
        #expect(throws: RecordError.self) {
            try Self.part(size: size, offset: offset, skipped: skipped, stored: stored)
        }
    }

    @Test("The content of an uploaded part is that of its segments, from the first byte")
    func uploaded() {
        let part = PartRecord(
            of: Self.manifest,
            etag: "e",
            size: 25,
            modified: HybridTime(microseconds: 1),
            checksums: [],
            segments: [SegmentRun(manifest: Self.manifest, length: 25)]
        )
        #expect(part.content == 0..<25)
    }

    @Test("The size of all runs is their sum, or nil on overflow")
    func sums() {
        func run(_ length: UInt64) -> SegmentRun {
            SegmentRun(manifest: Self.manifest, length: length)
        }
        #expect([SegmentRun]().bytes == 0)
        #expect([run(1), run(.max - 1)].bytes == .max)
        #expect([run(2), run(.max - 1)].bytes == nil)
    }
}
