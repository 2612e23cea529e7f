import NIOCore
import ObjectStore
import StoreModel
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// Checksums of parts that are copied without reading their bytes.
struct PartChecksumTests {
    private static let whole = Checksum(algorithm: .crc64nvme, value: [1, 2, 3, 4, 5, 6, 7, 8])
    private static let composite = Checksum(algorithm: .crc32, value: [1, 2, 3, 4], parts: 2)

    /// Copies ranges of an object with this checksum into an upload.
    private static func copy(
        _ ranges: [Range<UInt64>?],
        of bytes: Int,
        _ checksum: Checksum,
        _ cluster: TestCluster
    ) async throws -> [PartSummary] {
        let put = PutRequest(
            name: object("s"),
            metadata: ObjectMetadata(),
            announcedBytes: UInt64(bytes),
            checksums: [checksum]
        )
        _ = try await cluster[0].put(put, body: TestBody(content(bytes)))
        let upload = try await cluster[0].createUpload(object("d"))
        var parts: [PartSummary] = []
        for (index, range) in ranges.enumerated() {
            let copy = CopyPartRequest(source: object("s"), upload: upload, number: part(index + 1), range: range)
            parts.append(try await cluster[index].copyPart(copy).part)
        }
        return parts
    }

    @Test("Parts by reference have the checksum of their source, and their offset in it")
    func ranges() throws {
        try TestCluster.run { cluster in
            let ranges: [Range<UInt64>?] = [0..<60_000, 60_000..<100_000]
            let parts = try await Self.copy(ranges, of: 100_000, Self.whole, cluster)
            #expect(parts.map(\.checksums) == [[], []])
            #expect(parts.map(\.source?.checksum) == [Self.whole, Self.whole])
            #expect(parts.map(\.source?.offset) == [0, 60_000])
            #expect(parts.map(\.source?.objectBytes) == [100_000, 100_000])
            #expect(parts[0].source?.manifest == parts[1].source?.manifest)
        }
    }

    @Test("A part that is a whole object has its checksum, however it is stored")
    func wholeSource() throws {
        for bytes in [100, 100_000] {
            try TestCluster.run { cluster in
                let parts = try await Self.copy([nil], of: bytes, Self.whole, cluster)
                #expect(parts[0].checksums == [Self.whole])
            }
        }
    }

    @Test("A checksum of checksums is not copied to a part")
    func compositeSource() throws {
        try TestCluster.run { cluster in
            let ranges: [Range<UInt64>?] = [nil, 0..<60_000]
            let parts = try await Self.copy(ranges, of: 100_000, Self.composite, cluster)
            #expect(parts.map(\.checksums) == [[], []])
            #expect(parts[0].source != nil && parts[0].source?.checksum == nil)
            #expect(parts[1].source != nil && parts[1].source?.checksum == nil)
        }
    }
}
