import Content
import Register
import StoreModel
import TestSupport
import Testing

/// Random changes of a key with archive pages, compared with a plain list of its versions.
struct ArchiveModelTests {
    private struct Key {
        var value: RegisterValue?
        var pages = PageSet()
        var clock: UInt64 = 0
        var record: ObjectRecord { get throws { try ObjectRecord(self.value) } }

        mutating func newID() -> VersionID {
            self.clock += 1
            return VersionID(at: HybridTime(microseconds: self.clock * 1_000), random: self.clock)
        }

        var ballot: Ballot {
            Ballot(round: self.clock * 2 * Ballot.ceilingRounds, node: 0, incarnation: 0, sequence: 0)
        }

        mutating func apply(_ change: some RegisterChange) throws {
            self.clock += 1
            guard case .write(let body, let hasGarbage, _, _, _) = try change.apply(to: self.value, ballot: self.ballot)
            else { return }
            self.value = RegisterValue(changeNumber: 1, recentOperations: [], body: body, hasGarbage: hasGarbage)
        }

        mutating func write(_ planned: PlannedPage) -> PageReference {
            let page: ArchivePage
            switch planned {
            case .existing(let reference): return reference
            case .versions(let versions): page = ArchivePage(of: .layout, .versions(versions))
            case .index(let below):
                page = ArchivePage(of: .layout, .pages(below.map { self.write($0) }))
            }
            let segment = SegmentRun(manifest: ManifestID(partition: .system, creationBallot: self.ballot), length: 1)
            let reference = PageReference(page, id: self.newID(), segment: segment, ceiling: .zero)
            self.pages.insert(page, as: reference)
            return reference
        }

        mutating func put(isNull: Bool) throws -> Version {
            let version = Version(
                id: self.newID(),
                etag: "",
                size: 0,
                storageClass: .standard,
                modified: HybridTime(microseconds: self.clock * 1_000),
                metadata: ObjectMetadata(),
                checksums: [],
                content: .inline([]),
                isNull: isNull
            )
            try self.apply(PutChange(version, condition: .none))
            return version
        }

        mutating func planCompaction() throws -> CompactChange? {
            var thresholds = CompactionThresholds()
            (thresholds.versions, thresholds.pages, thresholds.masks) = (4, 2, 2)
            let plan = CompactionPlan(try self.record, thresholds, &self.pages)
            return plan.map { CompactChange($0, pages: $0.pages.map { self.write($0) }) }
        }
    }

    @Test(
        "No compaction changes the versions of a key, however late it commits",
        arguments: UInt64(1)...(Thoroughness.isFull ? 60 : 2)
    )
    func model(seed: UInt64) throws {
        var random = SplitMix64(seed: seed)
        var (key, expected, planned, wasArchived) = (Key(), [Version](), [CompactChange](), false)
        for step in 0..<300 {
            let index = Bool.random(using: &random) ? 0 : expected.indices.randomElement(using: &random) ?? 0
            // Keys grow and become empty by turns.
            switch expected.isEmpty ? 0 : Int.random(in: step % 150 < 100 ? 0...9 : 5...14, using: &random) {
            case 0...4:
                let version = try key.put(isNull: step.isMultiple(of: 13))
                expected = [version] + expected.filter { $0.name != version.name }
            case 5, 6: planned = (planned + [try key.planCompaction()]).compactMap { $0 }.suffix(2)
            case 7: if !planned.isEmpty { try key.apply(planned.remove(at: index % planned.count)) }
            case 8:
                expected[index].tags = [Tag(key: "step", value: "\(step)")]
                try key.apply(ChangeWithPages(EditChange(expected[index].name, .tags(expected[index].tags)), key.pages))
            default:
                let version = expected.remove(at: index)
                let deletion = DeleteChange(
                    version.isNull ? .null : .version(version.id),
                    condition: .none,
                    now: version.modified
                )
                try key.apply(ChangeWithPages(deletion, key.pages))
                let rest = key.pages.versions(
                    of: try key.record,
                    after: VersionMarker(
                        after: version.name,
                        modified: version.modified,
                        older: expected[index...].first?.modified
                    ),
                    limit: 1_000
                )
                try #require(rest.map(\.id) == expected[index...].map(\.id))
            }
            let record = try key.record
            let found = key.pages.versions(of: record, after: nil, limit: 1_000)
            try #require(found.map(\.id) == expected.map(\.id) && found.map(\.tags) == expected.map(\.tags))
            try #require(record.newest?.id == expected.first?.id && record.holders.isEmpty == expected.isEmpty)
            wasArchived = wasArchived || record.archive != nil
        }
        #expect(wasArchived)
    }
}
