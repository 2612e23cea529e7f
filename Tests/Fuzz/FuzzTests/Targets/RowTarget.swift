import Content
import PeerProtocol
import Register
import StoreModel
import Wire

@testable import ChunkStore
@testable import EventsAPI
@testable import MetadataStore
@testable import ReplicationAPI
@testable import S3Gateway

/// Rows and records, as disks store and peers send them: a byte for the type, then the bytes.
///
/// * An accepted record has one encoding.
/// * A sealed row opens with its key, and not if any bit changes.
/// * Rules can be applied to every accepted record: no arithmetic overflow.
enum RowTarget {
    private struct Sort: Sendable {
        let check: @Sendable ([UInt8]) throws -> Void

        init<Record: BinaryRecord>(_ record: Record.Type, _ use: @escaping @Sendable (Record) throws -> Void = { _ in })
        {
            self.check = { bytes in
                guard let record = try? Record(decoding: bytes) else { return }
                try require(record.encoded == bytes, "the encoding differs: \(record)")
                try use(record)
            }
        }
    }

    /// Indexed by the first byte of corpus inputs: append new types.
    private static let sorts: [Sort] = [
        Sort(AcceptorRow.self) { $0.checkInvariants() },
        Sort(RegisterValue.self),
        Sort(RegisterRequest.self),
        Sort(RegisterReply.self),
        Sort(RegisterKey.self, Self.checkKey),
        Sort(ObjectRecord.self, Self.checkObject),
        Sort(BucketRecord.self),
        Sort(PartRecord.self),
        Sort(LayoutRecord.self),
        Sort(AccessKeysRecord.self),
        Sort(VersionList.self) { try $0.versions.forEach(Self.checkVersion) },
        Sort(QuotasRecord.self),
        Sort(LifecycleRules.self) { _ = LifecycleDocument.document($0) },
        Sort(ReplicaRow.self),
        Sort(PartitionFloors.self),
        Sort(RowDigest.self),
        Sort(PutChange.self),
        Sort(PutChange.Outcome.self),
        Sort(DeleteChange.self),
        Sort(DeleteChange.Outcome.self),
        Sort(IndexRow.self) { try require($0.recordBytes > 0, "an empty record") },
        Sort(VolumeRow.self),
        Sort(Tombstone.self),
        Sort(ScrubMark.self),
        Sort(CleanStop.self),
        Sort(DetachedListRow.self),
        Sort(Identity.self),
        Sort(FloorDomain.self),
        Sort(PromiseCeiling.self),
        Sort(ArchivePage.self),
        Sort(UploadRecord.self),
        Sort(ClusterKeysRecord.self) { _ = $0.rotation(under: 1) },
        Sort(JobsRecord.self),
        Sort(SignOutsRecord.self),
        Sort(LockConfiguration.self),
        Sort(Version.self, Self.checkVersion),
        Sort(DiskMark.self),
        Sort(DiskRow.self),
        Sort(KeyOutbox.self),
        Sort(DeadLetter.self),
        Sort(NotificationRules.self) { _ = $0.document },
        Sort(PendingReplication.self),
        Sort(RemoteCopyAttributes.self),
        Sort(ResyncProgress.self),
        Sort(ReplicationSettings.self) { _ = $0.document },
        Sort(ServersRecord.self),
    ]

    static func check(_ bytes: [UInt8]) throws {
        var input = FuzzInput(bytes)
        let number = Int(input.byte())
        if number < Self.sorts.count {
            try Self.sorts[number].check(input.bytes)
        } else {
            try Self.checkSeal(input.bytes)
        }
    }

    private static func checkKey(_ key: RegisterKey) throws {
        try require(try RegisterKey(row: key.row) == key, "the decoded key differs: \(key)")
        try require((0..<RowDigest.ranges).contains(RowDigest.range(of: key.row)), "no range")
        _ = key.partition
    }

    private static func checkObject(_ record: ObjectRecord) throws {
        try record.versions.forEach(Self.checkVersion)
        let outline = try RecordOutline(of: record.encoded)
        try require(outline.versions == record.versions.count, "the outline has other versions: \(record)")
        let ballot = Ballot(round: 1 << 60, node: 1, incarnation: 1, sequence: 1)
        let value = RegisterValue(
            changeNumber: 1,
            recentOperations: [],
            body: record.encoded,
            hasGarbage: !record.garbage.isEmpty
        )
        let id = record.versions.last?.id ?? VersionID(high: 1, low: 1)
        let now = HybridTime(microseconds: 7)
        for isNull in [true, false] {
            let marker = Version(
                marker: VersionID(high: 7, low: 7),
                isNull: isNull,
                modified: now,
                access: ACL()
            )
            for deletion in [Deletion.hide(marker), .null, .version(id)] {
                let change = DeleteChange(deletion, condition: .none, now: now)
                let decision = try change.apply(to: value, ballot: ballot)
                guard case .write(let body?, _, _, _, _) = decision else { continue }
                let written = try ObjectRecord(decoding: body)
                try require(written.modified >= record.modified, "the modification time decreases: \(record)")
            }
        }
    }

    private static func checkVersion(_ version: Version) throws {
        var start: UInt64 = 0
        for place in 1...max(1, min(version.parts.parts, 100)) {
            guard let range = version.parts.range(of: place) else { break }
            try require(range.lowerBound == start, "a gap between parts: \(version.parts)")
            start = range.upperBound
        }
        try require(version.parts.isEmpty || start <= version.size, "parts beyond the end")
        try require(version.parts.range(of: version.parts.parts + 1) == nil, "an extra part")
    }

    private static func checkSeal(_ bytes: [UInt8]) throws {
        let key = Array(bytes.prefix(3))
        _ = try? SealedRow.open(bytes, under: key)
        var sealed = SealedRow.seal(bytes, under: key)
        let opened = try SealedRow.open(sealed, under: key)
        try require(opened.left == bytes.count, "wrong length")
        let index = bytes.reduce(0) { ($0 &* 31 &+ Int($1)) & 0xFFFF } % sealed.count
        sealed[index] ^= 1 << (UInt8(truncatingIfNeeded: bytes.count) & 7)
        try require((try? SealedRow.open(sealed, under: key)) == nil, "a row with flipped bit \(index) is accepted")
    }
}
