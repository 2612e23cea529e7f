import StoreModel
import Testing

/// The bytes of docs/format/records.md, "Imports".
struct ImportRecordTests {
    @Test("An import state follows the flags of a record, and lists ignore it")
    func importState() throws {
        var version = Version(
            marker: VersionID(high: 1, low: 2),
            isNull: true,
            modified: HybridTime(microseconds: 3),
            access: ACL()
        )
        version.isMarker = false
        version.hasOpaqueETag = true
        version.listsMilliseconds = true
        var record = ObjectRecord(versions: [version], garbage: [], modified: version.modified)
        let plain = record.encoded
        for (importState, bytes) in [(ImportState.local, [1]), (.imported(writes: 7), [0, 0, 0, 0, 7])]
            as [(ImportState, [UInt8])]
        {
            record.importState = importState
            #expect(record.encoded == [6, 8] + bytes + plain.dropFirst(2))
            #expect(try ObjectRecord(decoding: record.encoded) == record)
            #expect(try ObjectRecord.listed(in: record.encoded) == .version(version.encoded))
        }
    }

    @Test("Only a record with imported names has the new version, which release 0.2.0 never gets")
    func importedNames() throws {
        var record = AccessKeysRecord()
        #expect(record.encoded.first == 1)
        record.imports["old"] = ImportedNames(["ann"])
        #expect(record.encoded.first == 5 && record.format == .second)
        #expect(try AccessKeysRecord(decoding: record.encoded) == record)
    }

    @Test("The versions of records that only development builds wrote are refused")
    func unreleasedVersions() {
        for version in UInt8(2)...4 {
            #expect(throws: RecordError.unsupportedVersion(version)) { try AccessKeysRecord(decoding: [version]) }
            #expect(throws: RecordError.unsupportedVersion(version)) { try BucketRecord(decoding: [version]) }
            #expect(throws: RecordError.unsupportedVersion(version + 4)) { try PartRecord(decoding: [version + 4]) }
        }
    }

    @Test("The longest run of an import takes less than the sender that it does without")
    func run() throws {
        var run = ImportRun(.finish)
        run.cursor = [UInt8](repeating: 1, count: ImportRun.cursorBytes)
        run.sourceError = String(repeating: "e", count: ImportRun.errorBytes)
        run.waitingSince = HybridTime(microseconds: 1)
        run.counts[.absent] = 2
        #expect(try ImportRun(decoding: run.encoded) == run)
        run.failuresHash = .max
        #expect(try ImportRun(decoding: run.encoded) == run)
        #expect(run.encoded.count < JobSender.textBytesMax)
    }
}
