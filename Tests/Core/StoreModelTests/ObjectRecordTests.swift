import StoreModel
import TestSupport
import Testing

/// Versions of a key as reads and listings see them.
struct ObjectRecordTests {
    private static let time = HybridTime(microseconds: 7)

    private static func version(_ number: UInt64, isNull: Bool = false) -> Version {
        Version(
            id: VersionID(high: 0, low: number),
            etag: "e\(number)",
            size: 1,
            storageClass: .standard,
            modified: Self.time,
            metadata: ObjectMetadata(),
            checksums: [],
            content: .inline([1]),
            tags: [StoreModel.Tag(key: "k", value: "v")],
            isNull: isNull
        )
    }

    private static func marker(_ number: UInt64) -> Version {
        Version(marker: VersionID(high: 0, low: number), isNull: false, modified: Self.time, access: ACL())
    }

    private static func record(_ versions: Version...) -> ObjectRecord {
        ObjectRecord(versions: versions, garbage: [], modified: Self.time)
    }

    @Test("A key with a delete marker as newest version has no current version, and keeps older ones")
    func deleteMarker() {
        #expect(Self.record().newest == nil && Self.record().current == nil)
        #expect(Self.record(Self.version(2), Self.version(1)).current == Self.version(2))
        let hidden = Self.record(Self.marker(3), Self.version(2))
        #expect(hidden.newest == Self.marker(3) && hidden.current == nil)
        #expect(hidden[.id(VersionID(high: 0, low: 2))] == Self.version(2))
    }

    @Test("A version created without versioning has the id `null`, not its internal one")
    func nullVersion() {
        let record = Self.record(Self.version(2), Self.version(1, isNull: true))
        #expect(record[.null] == Self.version(1, isNull: true))
        #expect(record[.id(VersionID(high: 0, low: 1))] == nil)
        #expect(record[.id(VersionID(high: 0, low: 2))] == Self.version(2))
        #expect(record[.id(VersionID(high: 0, low: 9))] == nil)
        #expect(Self.record(Self.version(2))[.null] == nil)
    }

    @Test("A version id survives its text form, and other texts are refused")
    func names() {
        let id = VersionID(high: 0xA, low: .max)
        for name in [VersionName.null, .id(id)] { #expect(VersionName("\(name)") == name) }
        #expect("\(VersionName.id(id))" == "000000000000000affffffffffffffff")
        let text = "\(id)"
        for wrong in [
            "", "NULL", "null ", text.uppercased(), text + "0", String(text.dropLast()), "+" + text.dropFirst(),
            text.prefix(16) + "+" + text.dropFirst(17),
        ] {
            #expect(VersionName(wrong) == nil, "\(wrong)")
        }
    }

    @Test("A finished rename replaces the null version of its target")
    func pendingRename() throws {
        let source = try #require(ObjectKey("source"))
        let arriving = Self.version(5, isNull: true)
        var record = Self.record(Self.version(2), Self.version(1, isNull: true))
        #expect(record.incoming == nil && record.arrived == record)
        #expect(record.holders == record.versions)
        let incoming = IncomingVersion(arriving, from: source, arriving.id, fence: 0)
        record.pending = .incoming(incoming)
        #expect(record.incoming == incoming)
        #expect(record.arrived == Self.record(arriving, Self.version(2)))
        #expect(record.holders.map(\.id.low) == [2, 1, 5], "Until then all of them reference their content.")
        record.pending = .moved(arriving.id, to: source)
        #expect(record.incoming == nil && record.arrived == record)
    }

    @Test("A version list has all versions and delete markers, without content and metadata")
    func versionList() throws {
        #expect(VersionList(Self.record()) == nil)
        var version = Self.version(2)
        version.metadata.contentType = "text/plain"
        let list = try #require(VersionList(Self.record(Self.marker(3), version)))
        #expect(list.versions.map(\.id.low) == [3, 2])
        #expect(list.versions.map(\.isMarker) == [true, false])
        #expect(list.versions[1].content == .inline([]) && list.versions[1].tags.isEmpty)
        #expect(list.versions[1].metadata == ObjectMetadata())
        #expect(list.versions[1].etag == "e2" && list.versions[1].size == 1)
        #expect(throws: RecordError.invalid("empty list of versions")) {
            try VersionList(decoding: [0, 0, 0, 0])
        }
    }

    @Test("The owner of a reference identifies the entry of the record")
    func owners() throws {
        let key = RegisterKey.object(BucketID(1), try #require(ObjectKey("k")))
        for entry in [Entry.version(VersionID(high: 1, low: 2)), .upload(UploadID(high: 1, low: 2))] {
            let found = try #require(entry.owner(in: key).entry)
            #expect(found.key == key && found.entry == entry)
        }
        let manifest = ManifestID(partition: PartitionID(index: 1), creationBallot: .zero)
        #expect(ReferenceOwner.manifest(manifest).entry == nil)
    }
}
