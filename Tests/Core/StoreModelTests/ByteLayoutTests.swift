import StoreModel
import TestSupport
import Testing

struct ByteLayoutTests {
    private static func writing(_ write: (inout ByteWriter) -> Void) -> [UInt8] {
        var writer = ByteWriter()
        write(&writer)
        return writer.bytes
    }

    @Test("Integers are big-endian, of the width of their type")
    func integers() throws {
        #expect(Self.writing { $0.write(UInt8(0xAB)) } == [0xAB])
        #expect(Self.writing { $0.write(UInt16(0x0102)) } == [1, 2])
        #expect(Self.writing { $0.write(UInt32(0x0102_0304)) } == [1, 2, 3, 4])
        let long = Self.writing { $0.write(UInt64(0x0102_0304_0506_0708)) }
        #expect(long == [1, 2, 3, 4, 5, 6, 7, 8])
        var reader = ByteReader(long)
        #expect(try reader.read(UInt8.self) == 1)
        #expect(try reader.read(UInt16.self) == 0x0203)
        #expect(try reader.read(UInt32.self) == 0x0405_0607)
        #expect(reader.left == 1)
        #expect(throws: RecordError.trailingBytes(1)) { try reader.finish() }
    }

    @Test("Lengths and counts take 32 bits; an optional value has a flag")
    func composites() {
        #expect(Self.writing { $0.write(true) } == [1])
        #expect(Self.writing { $0.writeRaw([7, 8]) } == [7, 8])
        #expect(Self.writing { $0.writeBytes([7, 8]) } == [0, 0, 0, 2, 7, 8])
        #expect(Self.writing { $0.writeString("é") } == [0, 0, 0, 2, 0xC3, 0xA9])
        #expect(Self.writing { $0.writeOptional(UInt8?.none) { $0.write($1) } } == [0])
        #expect(Self.writing { $0.writeOptional(UInt8(5)) { $0.write($1) } } == [1, 5])
        let list = Self.writing { $0.writeList([UInt16(1), 2]) { $0.write($1) } }
        #expect(list == [0, 0, 0, 2, 0, 1, 0, 2])
    }

    @Test("A failed read does not advance the reader")
    func failedReads() throws {
        var reader = ByteReader([0, 0, 0, 9, 1])
        #expect(throws: RecordError.truncated(needed: 8, left: 5)) { try reader.read(UInt64.self) }
        #expect(throws: RecordError.truncated(needed: 6, left: 5)) { try reader.readRaw(6) }
        #expect(throws: RecordError.truncated(needed: -1, left: 5)) { try reader.readRaw(-1) }
        #expect(reader.left == 5)
        #expect(try reader.read(UInt32.self) == 9)
    }

    @Test("UTF-8 validation agrees with the standard library")
    func text() {
        var random = SplitMix64(seed: 3)
        var texts = 0
        for _ in 0..<2_000 {
            // Mostly ASCII, so that both results are frequent.
            var bytes = random.bytes(Int.random(in: 0...20, using: &random)).map { $0 & 0x7F }
            if random.flip(), !bytes.isEmpty {
                bytes.replaceSubrange(0..<1, with: random.flip() ? Array("ö".utf8) : [0xC3])
            }
            let isText = String(validating: bytes, as: UTF8.self) != nil
            #expect(UTF8.isText(bytes) == isText, "\(bytes)")
            texts += isText ? 1 : 0
        }
        #expect((200...1_900).contains(texts))
    }

    @Test("Long strings of equal length that differ in one word have different hashes")
    func wordHash() {
        var random = SplitMix64(seed: 4)
        for length in [8, 16, 40, 43] {
            let bytes = random.bytes(length)
            var hashes: Set = [StableHash.value(ofWords: bytes)]
            for place in bytes.indices {
                for bit in 0..<8 {
                    var other = bytes
                    other[place] ^= 1 << bit
                    hashes.insert(StableHash.value(ofWords: other))
                }
            }
            #expect(hashes.count == 1 + 8 * length)
        }
        var whole = StableHash()
        whole.combine(bigEndian: 0x0102_0304_0506_0708)
        var bytes = StableHash()
        bytes.combine([1, 2, 3, 4, 5, 6, 7, 8])
        #expect(whole.value == bytes.value)
    }

    @Test("All partitions are those of the ring in order, then the system partition")
    func partitions() {
        #expect(PartitionID.all.count == Limit.partitions + 1)
        #expect(PartitionID.all == PartitionID.all.sorted())
        #expect(PartitionID.all.last == .system && PartitionID.system.index == nil)
        #expect(PartitionID.all.dropLast().map(\.index) == Array(0..<Limit.partitions))
        #expect("\(PartitionID(index: 7)) \(PartitionID.system)" == "7 system")
        let sets = ReplicaSets(ring: (0..<256).map { [UInt16($0)] }, system: [999])
        #expect(sets[PartitionID(index: 255)] == [255] && sets[.system] == [999])
    }

    @Test("Objects and parts have the generation of their bucket; other registers have none")
    func buckets() throws {
        let key = try #require(ObjectKey("k"))
        let number = try #require(PartNumber(1))
        let bucket = BucketID(5)
        #expect(RegisterKey.object(bucket, key).bucket == bucket)
        #expect(RegisterKey.part(bucket, key, UploadID(high: 0, low: 1), number).bucket == bucket)
        let manifest = ManifestID(partition: PartitionID(index: 0), creationBallot: .zero)
        let name = try #require(BucketName("abc"))
        for other in [RegisterKey.manifest(manifest), .bucket(name), .layout, .accessKeys] {
            #expect(other.bucket == nil)
        }
        #expect("\(RegisterKey.object(bucket, key))" == "object 0000000000000005/k")
        #expect("\(RegisterKey.manifest(manifest))" == "manifest 0/0.0.0.0")
    }
}
