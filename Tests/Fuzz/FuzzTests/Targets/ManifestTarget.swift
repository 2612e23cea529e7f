import Content
import StoreModel

/// Manifest records, as peers send and disks store them.
///
/// * An accepted record is valid, has one encoding, and its rules can be applied.
/// * Splitting and joining a value restores it, whether it is a manifest or not.
enum ManifestTarget {
    private static let id = ManifestID(
        partition: PartitionID(index: 66),
        creationBallot: Ballot(round: 1_700_000_000_000_000, node: 2, incarnation: 7, sequence: 5)
    )
    /// Maximum number of chunks to check: a manifest may have billions.
    private static let chunksMax = 1_000

    static func check(_ bytes: [UInt8]) throws {
        try Self.checkSplit(bytes)
        guard let record = try? ManifestRecord(decoding: bytes) else { return }
        try require(record.encoded == bytes, "the encoding differs: \(record)")
        record.checkInvariants()
        let segments = record.segments
        try require(segments.count == record.list.count, "wrong number of runs")
        try require(SegmentList(segments) == record.list, "the list of runs differs")
        for run in segments {
            let last = run.count - 1
            let before = UInt64(last) * UInt64(run.chunkBytes)
            try require(before + UInt64(run.bytes(ofChunk: last)) == run.length, "length: \(run)")
            _ = run.chunk(last)
        }
        for chunk in record.ownRuns(of: segments.first?.manifest ?? Self.id).replicatedChunks.prefix(Self.chunksMax) {
            try require(chunk.manifest == segments.first?.manifest, "a chunk belongs to another manifest")
        }
        try Self.checkRules(record)
    }

    private static func checkRules(_ record: ManifestRecord) throws {
        let owner = ReferenceOwner.manifest(Self.id)
        let reference = Reference(owner: owner, ceiling: .zero)
        let isHolder = record.references.contains { $0.owner == owner }
        var held = record
        guard case .added = held.addReference(reference, digest: record.list.digest) else { return }
        held.checkInvariants()
        try require(try ManifestRecord(decoding: held.encoded) == held, "the encoded record differs: \(held)")
        guard !isHolder else { return }
        let fence = Ballot(round: 1, node: 0, incarnation: 0, sequence: 0)
        guard case .removed = held.release(owner, fence: fence) else {
            throw FuzzFailure(description: "the reference is not released: \(held)")
        }
        try require(held == record, "the record differs after a release: \(held), \(record)")
    }

    private static func checkSplit(_ bytes: [UInt8]) throws {
        let value = RegisterValue(changeNumber: 1, recentOperations: [], body: bytes, hasGarbage: false)
        guard let split = value.split(.manifest(Self.id), from: 1) else { return }
        try require(split.head.joined(split.detachedList) == value, "the joined value differs")
        let head = try RegisterValue(decoding: split.head.encoded)
        try require(head == split.head, "the head differs")
    }
}
