import TestSupport
import Testing

struct ReferenceModelTests {
    @Test(
        "Content exists as long as a version references it, whatever crashes at whatever step",
        arguments: Thoroughness.seeds(0..<20)
    )
    func rules(group: Int) {
        for seed in UInt64(group * 50)..<UInt64(group * 50 + 50) {
            let model = ReferenceModel(seed: seed, broken: .none, crashes: true)
            #expect(model.run() == [], "seed \(seed)")
        }
    }

    @Test(
        "The same holds for versioned keys, whose versions are deleted one by one",
        arguments: Thoroughness.seeds(0..<20)
    )
    func versions(group: Int) {
        for seed in UInt64(group * 50)..<UInt64(group * 50 + 50) {
            let model = ReferenceModel(seed: seed, broken: .none, crashes: true, keepsVersions: true)
            #expect(model.run() == [], "seed \(seed)")
        }
    }

    @Test("With versioned keys, too, the checks detect a broken rule", .slow)
    func brokenVersions() {
        for rule in [BrokenRule.releaseIgnoresCeiling, .orphanSearchWithoutFence, .referenceAfterAccept] {
            let caught = (UInt64(0)..<3_000).first {
                !ReferenceModel(seed: $0, broken: rule, crashes: true, keepsVersions: true).run().isEmpty
            }
            #expect(caught != nil, "\(rule)")
        }
    }

    @Test("In the model operations succeed, and some content is deleted", .slow)
    func progress() {
        var successes = 0
        var (made, left) = (0, 0)
        for seed in UInt64(0)..<100 {
            let model = ReferenceModel(seed: seed, broken: .none, crashes: true)
            _ = model.run()
            successes += model.successes
            made += model.manifests.count
            left += model.chunks.count
        }
        #expect(successes > 300)
        #expect(left > 20)
        #expect(made > 2 * left)
    }

    @Test("The checks detect each broken rule", .slow, arguments: BrokenRule.allCases.filter { $0 != .none })
    func broken(rule: BrokenRule) {
        let caught = (UInt64(0)..<3_000).first {
            !ReferenceModel(seed: $0, broken: rule, crashes: true).run().isEmpty
        }
        #expect(caught != nil)
    }
}
