import StoreModel
import TestSupport
import Testing

/// The parts of a completed upload, as its manifest stores them.
struct PartListTests {
    private static func part(_ number: Int, size: UInt64 = 1, _ checksum: Checksum? = nil) throws -> PartList.Part {
        PartList.Part(
            number: try #require(PartNumber(number)),
            size: size,
            etag: String(repeating: "0f", count: 16),
            checksum: checksum
        )
    }

    private static func manifest(parts: PartList?) -> ManifestRecord {
        let id = ManifestID(partition: PartitionID(index: 3), creationBallot: .zero)
        return ManifestRecord(
            state: .sealed,
            storageClass: .standard,
            segments: [SegmentRun(manifest: id, part: 1, length: 1)],
            parts: parts,
            borrows: [],
            references: [Reference(owner: .manifest(id), ceiling: .zero)]
        )
    }

    @Test("A part is found by number, with its range in the object, size, ETag and checksum")
    func lookUp() throws {
        let parts = try [(2, 10), (5, 0), (6, 7)].map { number, size in
            let checksum = Checksum(algorithm: .crc32, value: [0, 0, 0, UInt8(number)])
            return try Self.part(number, size: UInt64(size), checksum)
        }
        let list = try #require(PartList(parts))
        #expect((0..<list.count).map { list[$0] } == parts)
        #expect((0..<list.count).map { list.range(at: $0) } == [0..<10, 10..<10, 10..<17])
        #expect([0, 1, 2, 5, 6, 10_000].map { list.index(after: $0) } == [0, 0, 1, 2, 3, 3])
        let found = try (1...7).map { list.index(of: try #require(PartNumber($0))) }
        #expect(found == [nil, 0, nil, nil, 1, 2, nil])
    }

    @Test("Checksums are stored if all parts have one by the same algorithm")
    func checksums() throws {
        let crc = Checksum(algorithm: .crc32, value: [1, 2, 3, 4])
        let sha = Checksum(algorithm: .sha256, value: [UInt8](repeating: 1, count: 32))
        for (second, isKept) in [(crc, true), (sha, false), (nil, false)] as [(Checksum?, Bool)] {
            let list = try #require(try PartList([Self.part(1, crc), Self.part(2, second)]))
            #expect(list.hasChecksums == isKept)
            #expect(list[0].checksum == (isKept ? crc : nil))
        }
    }

    @Test("A list needs parts, each with an MD5 as ETag")
    func noList() throws {
        #expect(PartList([]) == nil)
        let number = try #require(PartNumber(1))
        let odd = PartList.Part(number: number, size: 1, etag: "0f", checksum: nil)
        #expect(PartList([odd]) == nil)
    }

    @Test("Unsorted, empty and too long part lists are refused")
    func refusals() throws {
        let list = try #require(try PartList([Self.part(2), Self.part(3)])).encoded
        #expect(throws: Never.self) { try PartList(decoding: list) }
        // The number of the first part follows six bytes.
        for number in [0, 3, 4] as [UInt8] {
            var bytes = list
            bytes[7] = number
            #expect(throws: RecordError.invalid("list of parts")) { try PartList(decoding: bytes) }
        }
        #expect(throws: RecordError.self) { try PartList(decoding: [0, 0, 0, 0, 0, 0]) }
        #expect(throws: RecordError.tooMany(count: 10_001, limit: Limit.parts)) {
            try PartList(decoding: [0, 0, 0x27, 0x11, 0, 0])
        }
    }

    @Test("The first byte of a manifest says whether it has a list of parts")
    func manifestVersions() throws {
        let list = try #require(try PartList([Self.part(1)]))
        let (with, without) = (Self.manifest(parts: list), Self.manifest(parts: nil))
        #expect(without.encoded.first == 1 && with.encoded.first == 2)
        #expect(with.encoded.count == without.encoded.count + list.encoded.count)
        #expect(try ManifestRecord(decoding: with.encoded) == with)
        #expect(try ManifestRecord(decoding: without.encoded) == without)
    }

    @Test("Parts belong to the detached list of a manifest: replicas receive them once")
    func detachedList() throws {
        let key = RegisterKey.manifest(ManifestID(partition: .system, creationBallot: .zero))
        let list = try #require(try PartList([Self.part(1)]))
        let value = RegisterValue(
            changeNumber: 1,
            recentOperations: [],
            body: Self.manifest(parts: list).encoded,
            hasGarbage: false
        )
        let split = try #require(value.split(key, from: 1))
        #expect(split.detachedList.count == SegmentList.runBytes + list.encoded.count)
        #expect(split.detachedList.suffix(list.encoded.count) == list.encoded[...])
        #expect(split.head.joined(split.detachedList) == value)
    }

    @Test("10,000 parts with the longest checksums and the most runs fit into a manifest")
    func longest() throws {
        let checksum = Checksum(algorithm: .sha256, value: [UInt8](repeating: 1, count: 64))
        let parts = try (1...Limit.parts).map {
            try Self.part($0, size: Limit.partBytesMax, checksum)
        }
        let list = try #require(PartList(parts))
        #expect(list.encoded.count == 6 + 10_000 * 90)
        let runs = Limit.segmentRuns * SegmentList.runBytes
        let rest = Limit.borrows * ManifestID.byteCount + Limit.referenceBytes * 2
        #expect(list.encoded.count + runs + rest < Limit.registerValueBytes)
        #expect(list.range(at: Limit.parts - 1).upperBound == Limit.assembledBytes)
    }
}

extension SplitMix64 {
    mutating func partList() -> PartList {
        let algorithm = Checksum.Algorithm.allCases.randomElement(using: &self) ?? .crc32
        let checksumBytes = self.flip() ? Int.random(in: 1...64, using: &self) : 0
        let numbers = Set(self.list(1...5) { $0.partNumber() }).sorted()
        let parts = numbers.map { number in
            PartList.Part(
                number: number,
                size: self.number(0...Limit.partBytesMax),
                etag: Hexadecimal.text(self.bytes(16)),
                checksum: checksumBytes == 0 ? nil : Checksum(algorithm: algorithm, value: self.bytes(checksumBytes))
            )
        }
        guard let list = PartList(parts) else { preconditionFailure("The parts are valid") }
        return list
    }
}
