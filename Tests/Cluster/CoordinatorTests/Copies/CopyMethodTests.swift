import Encryption
import ObjectStore
import StoreModel
import Testing

@testable import ClusterSupport
@testable import Coordinator

struct CopyMethodTests {
    enum Source: CaseIterable, Sendable { case plain, partlyUnencrypted, clusterKey, customerKey }

    private func version(_ source: Source, isInline: Bool) throws -> Version {
        let time = HybridTime(microseconds: 1)
        let ballot = Ballot(round: 1, node: 0, incarnation: 0, sequence: 0)
        var version = Version(
            id: VersionID(at: time, random: 1),
            etag: "",
            size: 1,
            modified: time,
            checksums: [],
            content: isInline
                ? .inline([1])
                : .manifest(
                    ManifestID(partition: PartitionID(index: 1), creationBallot: ballot),
                    segments: [],
                    digest: 0,
                    ceiling: ballot
                ),
            attributes: ObjectAttributes(metadata: ObjectMetadata())
        )
        guard source != .plain else { return version }
        let bytes = try WrappedBytes(decoding: [UInt8](repeating: 0, count: 40))
        version.encryption = VersionEncryption(
            WrappedKey(source == .customerKey ? .customer : .managed, keyID: 1, bytes: bytes)
        )
        version.encryption?.isPartial = source == .partlyUnencrypted
        return version
    }

    private func request(
        mode: CopyRequest.Mode = .automatic,
        to storageClass: StorageClass = .standard
    ) throws -> CopyRequest {
        let name = ObjectName(try #require(BucketName("photos")), try #require(ObjectKey("a")))
        return CopyRequest(source: name, target: name, mode: mode, storageClass: storageClass)
    }

    @Test(
        "Chunks are shared unless the storage class changes or the client asks for its own",
        arguments: [
            (.automatic, .standard, .reference), (.reference, .standard, .reference),
            (.independent, .standard, .pullChunks), (.automatic, .reducedRedundancy, .pullChunks),
            (.reference, .reducedRedundancy, .pullChunks), (.independent, .reducedRedundancy, .pullChunks),
        ] as [(CopyRequest.Mode, StorageClass, CopyMethod)]
    )
    func chunks(mode: CopyRequest.Mode, storageClass: StorageClass, method: CopyMethod) throws {
        let request = try self.request(mode: mode, to: storageClass)
        let large = try self.version(.plain, isInline: false)
        let small = try self.version(.plain, isInline: true)
        #expect(CopyMethod(source: large, request: request, encryption: nil) == method)
        #expect(CopyMethod(source: small, request: request, encryption: nil) == .inline)
    }

    @Test(
        "Content is rewritten exactly if some of it changes between plain and encrypted",
        arguments: [
            (.plain, false, false), (.plain, true, true), (.partlyUnencrypted, false, false),
            (.partlyUnencrypted, true, true),
            (.clusterKey, false, false), (.clusterKey, true, false), (.customerKey, false, true),
            (.customerKey, true, false),
        ] as [(Source, Bool, Bool)]
    )
    func encryption(source: Source, isWanted: Bool, isRewritten: Bool) throws {
        for (isInline, asStored) in [(true, CopyMethod.inline), (false, .reference)] {
            let method = CopyMethod(
                source: try self.version(source, isInline: isInline),
                request: try self.request(),
                encryption: isWanted ? .managed : nil
            )
            #expect(method == (isRewritten ? .rewrite : asStored))
        }
    }

    @Test("Jobs leave a customer's key alone, and restores of snapshots every key", arguments: Source.allCases)
    func jobs(source: Source) throws {
        let version = try self.version(source, isInline: false)
        func keepsKey(_ request: CopyRequest) -> Bool {
            let change = KeyChange(source: version, request: request, encryption: .managed)
            return if case .kept = change { true } else { false }
        }
        var request = try self.request()
        request.keepsCustomerKey = true
        #expect(keepsKey(request) == (source == .customerKey))
        request.keepsEncryption = true
        #expect(keepsKey(request))
    }

    @Test(
        "A part passes through the coordinator only if its chunks or a checksum need that",
        arguments: [
            (.automatic, true, false, .reference), (.automatic, true, true, .reference),
            (.independent, true, false, .pullChunks), (.independent, true, true, .rewrite),
            (.automatic, false, false, .rewrite), (.independent, false, false, .rewrite),
        ] as [(CopyRequest.Mode, Bool, Bool, CopyMethod)]
    )
    func parts(mode: CopyRequest.Mode, keepsChunks: Bool, lacksChecksum: Bool, method: CopyMethod) throws {
        for isInline in [false, true] {
            let found = CopyMethod(
                partOf: try self.version(.plain, isInline: isInline),
                to: .standard,
                mode: mode,
                keepsChunks: keepsChunks,
                lacksChecksum: lacksChecksum
            )
            #expect(found == (isInline ? .rewrite : method))
        }
    }
}
