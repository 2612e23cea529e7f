import StoreModel
import Testing

/// Names, bytes and schedules of snapshots.
struct SnapshotRecordTests {
    private static func snapshot(_ number: UInt64, at seconds: UInt64, name: SnapshotName?) -> Snapshot {
        var snapshot = Snapshot(
            closing: number,
            created: HybridTime(microseconds: seconds * 1_000_000),
            name: name,
            isProtected: true
        )
        snapshot.isSealed = true
        return snapshot
    }

    @Test(
        "A name that would split in two ways, be a version, or mislead an SDK is refused",
        arguments: ["", "-a", "a-", "a--b", "A", "a.b", "2026", "x-s3", "table-s3"]
    )
    func names(text: String) { #expect(SnapshotName(text) == nil) }

    @Test("The name of a snapshot as a bucket splits at its last two hyphens")
    func aliases() {
        let split = BucketName("a--b--night-1")?.asSnapshot
        #expect(split?.bucket.text == "a--b" && split?.label == "night-1")
        #expect(BucketName("a-b-c")?.asSnapshot == nil)
    }

    @Test("Scheduled snapshots are named by their time in UTC")
    func dates() {
        // The seconds are those of `date -u -d @SECONDS`.
        #expect(SnapshotSchedule.name(dueAt: 1_709_251_199)?.text == "auto-20240229-235959")
        #expect(SnapshotSchedule.name(dueAt: 1_798_761_600)?.text == "auto-20270101-000000")
    }

    @Test("A snapshot and a schedule have the bytes of docs/format/records.md")
    func bytes() throws {
        let snapshot = Self.snapshot(5, at: 1, name: SnapshotName("a"))
        let bytes: [[UInt8]] = [
            [0, 0, 0, 0, 0, 0, 0, 5], [0, 0, 0, 0, 0, 0x0F, 0x42, 0x40], [3], [0, 0, 0, 0], [1, 0, 0, 0, 1, 0x61], [0],
        ]
        #expect(snapshot.encoded == Array(bytes.joined()))
        #expect(try Snapshot(decoding: snapshot.encoded) == snapshot)
        let schedule = SnapshotSchedule(seconds: 3_600, hourly: 24, daily: 7, weekly: 4)
        #expect(schedule?.encoded == [1, 0, 0, 0x0E, 0x10, 0, 24, 7, 4])
    }

    @Test("Only a bucket that records generations has version 6")
    func recordsGenerations() throws {
        var bucket = BucketRecord(state: .active, id: BucketID(1), generation: 6, created: HybridTime(microseconds: 1))
        bucket.snapshots = [Self.snapshot(5, at: 1, name: nil)]
        let plain = bucket.encoded
        bucket.recordsGenerations = true
        #expect(plain.first == 5 && bucket.encoded == [6] + plain.dropFirst())
        #expect(try BucketRecord(decoding: bucket.encoded) == bucket)
    }

    @Test("A rollback remembers that it restores rights")
    func restoresRights() throws {
        let bucket = try #require(BucketName("abc"))
        var definition = JobDefinition(.rollback, try #require(KeyPrefix("", in: bucket)))
        definition.snapshot = JobSnapshot(Self.snapshot(5, at: 1, name: nil), through: 6)
        definition.restoresRights = true
        #expect(try JobDefinition(decoding: definition.encoded) == definition)
    }

    @Test("A chain of forks remembers its first source and the latest ones")
    func origins() throws {
        var settings = BucketSettings()
        settings.origins.imported = "old"
        settings.origins = settings.origins.forking(try #require(BucketName("abc")))
        let texts: [UInt8] = [0, 0, 0, 1, 0, 0, 0, 3] + "abc".utf8 + [1, 0, 0, 0, 3] + "old".utf8
        #expect(settings[.origins] == [1] + texts)
        #expect(settings.format == .fourth)
        for number in 1...40 {
            settings.origins = settings.origins.forking(try #require(BucketName("fork-\(number)")))
        }
        let read = try BucketSettings(decoding: settings.encoded).origins
        #expect(read.sources == ["abc"] + (10...40).map { "fork-\($0)" })
        #expect(read.imported == "old")
    }

    @Test("The flags of a revision follow its generations", arguments: UInt8(0)...3)
    func revisionFlags(flags: UInt8) throws {
        let id = VersionID(high: 1, low: 2)
        var version = Version(marker: id, isNull: true, modified: HybridTime(microseconds: 3), access: ACL())
        version.isMarker = false
        var revision = Revision(version, in: 1..<2, isOwner: flags & 1 != 0)
        revision.isCharged = flags & 2 == 0
        #expect(revision.encoded[16] == flags)
        #expect(try Revision(decoding: revision.encoded) == revision)
    }

    @Test("A schedule keeps the newest snapshot of each last hour, day and week, and all others'")
    func retention() throws {
        let schedule = try #require(SnapshotSchedule(seconds: 3_600, hourly: 3, daily: 3, weekly: 3))
        // Monday, 2024-01-01, 0:00 UTC.
        let start: UInt64 = 1_704_067_200
        var kept = [Self.snapshot(1, at: start - 9, name: SnapshotName("by-hand"))]
        for hour in 0...UInt64(21 * 24 + 1) {
            let now = HybridTime(microseconds: (start + hour * 3_600 + 5) * 1_000_000)
            let due = try #require(schedule.dueTime(among: kept, at: now))
            kept.append(Self.snapshot(hour + 2, at: due, name: SnapshotSchedule.name(dueAt: due)))
            #expect(schedule.dueTime(among: kept, at: now) == nil)
            kept.removeAll(where: schedule.expired(among: kept).contains)
        }
        #expect(
            kept.map(\.label) == [
                "by-hand", "auto-20240114-230000", "auto-20240120-230000", "auto-20240121-230000",
                "auto-20240122-000000", "auto-20240122-010000",
            ]
        )
    }
}
