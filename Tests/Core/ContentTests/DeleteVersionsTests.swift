import Content
import Register
import StoreModel
import Testing

/// Deletions of several versions in one change.
struct DeleteVersionsTests {
    private static let now = HybridTime(microseconds: 9_000)

    /// Versions with content in manifests, each with its own ceiling.
    private static func record(_ numbers: ClosedRange<UInt64>, garbage: Int = 0) -> ObjectRecord {
        ObjectRecord(
            versions: numbers.reversed().map { number in
                var versioned = version(number, of: manifestID(number), upTo: 100 * number)
                versioned.isNull = false
                return versioned
            },
            garbage: (0..<UInt64(garbage)).map { number in
                let entry = Entry.version(entry(5_000 + number))
                return Garbage(entry: entry, manifest: manifestID(5_000), fence: ballot(1))
            },
            modified: HybridTime(microseconds: 5_000)
        )
    }

    private static func deletions(_ numbers: [UInt64]) -> [DeleteChange] {
        numbers.map { DeleteChange(.version(entry($0)), condition: .none, now: Self.now) }
    }

    @Test("One change of several deletions has the effects and outcomes of single ones")
    func equality() throws {
        let deletions =
            Self.deletions([3, 9, 1, 3]) + [
                DeleteChange(.null, condition: .none, now: Self.now),
                DeleteChange(.version(entry(2)), condition: .matches(etag: "another"), now: Self.now),
            ]
        let record = Self.record(1...4)
        let all = try DeleteVersionsChange(deletions).apply(to: record.value, ballot: ballot(9_000))
        let together = try #require(written(all))
        var (value, outcomes) = (record.value, [DeleteChange.Outcome]())
        for deletion in deletions {
            let one = try deletion.apply(to: value, ballot: ballot(9_000))
            if let change = written(one) {
                value = .after(value, body: change.body, hasGarbage: change.hasGarbage)
                outcomes.append(change.outcome)
            } else {
                outcomes.append(try #require(kept(one)))
            }
        }
        #expect(together.outcome == outcomes)
        #expect(outcomes.prefix(4) == [.deleted, .absent, .deleted, .absent])
        #expect(together.body == value.body && together.hasGarbage)
    }

    @Test("The ballot must lie above the ceilings of all deleted versions")
    func ceilings() throws {
        let change = DeleteVersionsChange(Self.deletions([1, 3, 2]))
        let value = Self.record(1...4).value
        guard case .retry(let above) = try change.apply(to: value, ballot: ballot(150)) else {
            Issue.record("References above the fence would not be released.")
            return
        }
        #expect(above == ballot(300))
        #expect(written(try change.apply(to: value, ballot: ballot(301))) != nil)
    }

    @Test("Versions without room in the garbage list stay, the others are deleted")
    func garbage() throws {
        let change = DeleteVersionsChange(Self.deletions([1, 2, 3]))
        let record = Self.record(1...4, garbage: Limit.garbage - 2)
        let decision = try change.apply(to: record.value, ballot: ballot(9_000))
        let changed = try #require(written(decision))
        #expect(changed.outcome == [.deleted, .deleted, .refused(.garbageFull)])
        let after = try ObjectRecord(decoding: try #require(changed.body))
        #expect(after.versions.map(\.id) == [entry(4), entry(3)])
        #expect(after.garbage.count == Limit.garbage)
    }

    @Test("Nothing is written if nothing is deleted")
    func nothing() throws {
        let change = DeleteVersionsChange(Self.deletions([7, 8]))
        let decision = try change.apply(to: Self.record(1...2).value, ballot: ballot(9_000))
        #expect(kept(decision) == [.absent, .absent])
    }
}
