import StoreModel
import Testing

@testable import Content

/// Assertions about every change of a manifest.
struct ManifestInvariantTests {
    /// Faults of a change.
    enum Fault: String, CaseIterable, Codable, Sendable {
        case reopened
        case otherSegments
        case otherClass
        /// The owner may name the manifest at ballots above the ceiling.
        case lowerCeiling
        case allHoldsGone

        /// The record after a faulty change of ``old``.
        func record() -> ManifestRecord {
            var record = ManifestInvariantTests.old
            switch self {
            case .reopened:
                record.state = .open
                record.list = SegmentList([])
            case .otherSegments: record.list = SegmentList(segments(of: manifestID(11)))
            case .otherClass: record.storageClass = .reducedRedundancy
            case .lowerCeiling: record.references[0].ceiling = ballot(19)
            case .allHoldsGone:
                record.references = []
                record.state = .deleted
            }
            return record
        }
    }

    private static var old: ManifestRecord {
        sealed(manifestID(10), reference(owner("d", 2), upTo: 20), reference(owner("s", 1), upTo: 20))
    }

    @Test("A change that violates an invariant ends the process", arguments: Fault.allCases)
    func fault(fault: Fault) async {
        await #expect(processExitsWith: .failure) { [fault = fault as Fault] in
            _ = fault.record().follows(Self.old)
        }
    }

    @Test("A change that removes a reference passes")
    func sound() {
        var record = Self.old
        #expect(record.release(owner("s", 1), fence: ballot(21)) == .removed)
        #expect(record.follows(Self.old))
    }
}
