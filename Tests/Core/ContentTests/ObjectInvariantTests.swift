import Register
import StoreModel
import Testing

@testable import Content

/// Assertions about every change of an object record.
struct ObjectInvariantTests {
    /// Faults of a change.
    enum Fault: String, CaseIterable, Codable, Sendable {
        /// The reference of a dropped version is never released.
        case noGarbage
        /// The reference of an existing version is released.
        case releasedWhileNamed
        /// The fence does not lie above the ceiling: the reference could not be released.
        case lowFence
        case otherContent
        case otherOrder
        case timeGoesBack

        /// The record after a faulty change of ``old`` at ballot 20.
        func record() -> ObjectRecord {
            var record = ObjectInvariantTests.old
            let dropped = Garbage(entry: .version(entry(2)), manifest: manifestID(2), fence: ballot(20))
            switch self {
            case .noGarbage: record.versions.removeLast()
            case .releasedWhileNamed: record.garbage = [dropped]
            case .lowFence:
                record.versions.removeFirst()
                record.garbage = [Garbage(entry: .version(entry(3)), manifest: manifestID(3), fence: ballot(20))]
            case .otherContent: record.versions[1].etag = "another"
            case .otherOrder: record.versions.reverse()
            case .timeGoesBack: record.modified = HybridTime(microseconds: 1)
            }
            return record
        }
    }

    private static var old: ObjectRecord {
        var newest = version(3, of: manifestID(3), upTo: 30)
        newest.isNull = false
        return ObjectRecord(
            versions: [newest, version(2, of: manifestID(2), upTo: 10)],
            garbage: [],
            modified: HybridTime(microseconds: 5_000)
        )
    }

    private static func keepsRules(_ record: ObjectRecord) -> Bool {
        let decision = record.decision(())
        return decision.keepsObjectRules(after: Self.old.value, at: ballot(20))
    }

    @Test("A change that violates an invariant ends the process", arguments: Fault.allCases)
    func fault(fault: Fault) async {
        await #expect(processExitsWith: .failure) { [fault = fault as Fault] in
            _ = Self.keepsRules(fault.record())
        }
    }

    @Test("A change that drops a version into the garbage list passes")
    func sound() {
        var record = Self.old
        record.versions.removeLast()
        record.garbage = [Garbage(entry: .version(entry(2)), manifest: manifestID(2), fence: ballot(20))]
        #expect(Self.keepsRules(record))
    }
}
