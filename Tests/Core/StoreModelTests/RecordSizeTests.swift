import StoreModel
import Testing

/// The largest objects of S3: their records must fit into a register's value.
struct RecordSizeTests {
    private static let manifest = ManifestID(
        partition: PartitionID(index: 1),
        creationBallot: Ballot(round: 1, node: 1, incarnation: 1, sequence: 1)
    )

    private static func runs(_ count: Int, length: UInt64) -> [SegmentRun] {
        (0..<count).map {
            SegmentRun(manifest: Self.manifest, part: UInt16($0 % Limit.parts + 1), length: length)
        }
    }

    private static var longestKey: RegisterKey {
        get throws {
            let key = try #require(ObjectKey(String(repeating: "k", count: Limit.keyBytes)))
            return .object(BucketID(1), key)
        }
    }

    /// The most references by versions of the longest key.
    private static func references() throws -> [Reference] {
        let key = try Self.longestKey
        let one = ReferenceOwner.version(key, VersionID(high: 0, low: 0)).encoded.count
        return (0..<UInt64(min(Limit.references, Limit.referenceBytes / one))).map {
            Reference(owner: .version(key, VersionID(high: 0, low: $0)), ceiling: .zero)
        }
    }

    @Test("A manifest of 10,000 parts of 5 GiB (48.8 TiB) fits, with all references")
    func largestObject() throws {
        let segments = Self.runs(Limit.parts, length: Limit.partBytesMax)
        let bytes = segments.reduce(0) { $0 + $1.length }
        #expect(bytes == 10_000 * 5 << 30)
        #expect(Double(bytes) / Double(1 << 40) > 48.8)
        let record = ManifestRecord(
            state: .sealed,
            storageClass: .standard,
            segments: segments,
            borrows: [],
            references: try Self.references()
        )
        #expect(segments[0].encoded.count == 40)
        #expect(record.encoded.count < 480_000)
        #expect(record.encoded.count < Limit.registerValueBytes)
    }

    @Test("A manifest with the most runs, sources and parts fits")
    func mostFragmented() throws {
        let record = ManifestRecord(
            state: .sealed,
            storageClass: .standard,
            segments: Self.runs(Limit.segmentRuns, length: 1),
            parts: PartList(
                (1...Limit.parts).compactMap { PartNumber($0) }.map {
                    PartList.Part(
                        number: $0,
                        size: 1,
                        etag: String(repeating: "0", count: 32),
                        checksum: Checksum(algorithm: .sha512, value: .init(repeating: 1, count: 64)),
                        crc64: Checksum(algorithm: .crc64nvme, value: .init(repeating: 2, count: 8))
                    )
                }
            ),
            borrows: [ManifestID](repeating: Self.manifest, count: Limit.borrows),
            references: try Self.references()
        )
        #expect(record.encoded.count < Limit.registerValueBytes - (64 << 10))
        #expect(try ManifestRecord(decoding: record.encoded) == record)
    }

    @Test("A key with the largest version and the most garbage fits")
    func fullestKey() throws {
        var metadata = ObjectMetadata()
        let header = String(repeating: "h", count: ObjectMetadata.headerBytes)
        metadata.contentType = header
        metadata.cacheControl = header
        metadata.contentDisposition = header
        metadata.contentEncoding = header
        metadata.contentLanguage = header
        metadata.expires = header
        metadata.websiteRedirect = header
        metadata.user = [.init(name: "n", value: String(repeating: "v", count: Limit.userMetadataBytes - 1))]
        let upload = Upload(
            id: UploadID(high: 1, low: 1),
            manifest: Self.manifest,
            ceiling: .zero,
            initiated: HybridTime(microseconds: 1),
            checksum: ChecksumKind(.sha256, isComposite: true),
            attributes: ObjectAttributes(metadata: metadata, storageClass: .standard)
        )
        let runs = Self.runs(Limit.inlineRuns, length: 1)
        let version = Version(
            id: VersionID(high: 1, low: 1),
            etag: String(repeating: "e", count: Version.etagBytes),
            size: 1,
            storageClass: .standard,
            modified: HybridTime(microseconds: 1),
            metadata: metadata,
            checksums: [],
            content: .manifest(Self.manifest, segments: runs, digest: 1, ceiling: .zero)
        )
        let garbage = Garbage(entry: .upload(upload.id), manifest: Self.manifest, fence: .zero)
        let record = ObjectRecord(
            versions: [version],
            garbage: [Garbage](repeating: garbage, count: Limit.garbage),
            modified: HybridTime(microseconds: 1)
        )
        #expect(upload.encoded.count < 31 << 10)
        #expect(record.encoded.count < Limit.registerValueBytes)
    }

    @Test("The largest record of a part is small compared with a page of them")
    func largestPart() {
        let record = PartRecord(
            of: Self.manifest,
            etag: String(repeating: "e", count: Version.etagBytes),
            size: Limit.partBytesMax,
            modified: HybridTime(microseconds: 1),
            checksums: [],
            segments: Self.runs(Limit.partRuns, length: Limit.partBytesMin),
            source: Self.manifest,
            borrowed: [ManifestID](repeating: Self.manifest, count: Limit.partBorrows)
        )
        #expect(record.encoded.count < 125_000)
    }
}
