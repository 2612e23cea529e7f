import Runtime
import Simulation
import TestSupport
import Testing

/// Mutation tests of the checkers: they must detect injected bugs.
@Suite(.slow, .serialized)
struct InjectedBugTests {
    /// Maximum number of seeds for each bug.
    private static let budget: UInt64 = 25

    /// A bug of listings and one of repair; `triolet-sim --mutations --quick` has the other kinds.
    private static let quick: [InjectedBug] = [.listingWithoutReadRepair, .noRepair]

    @Test("Each injected bug is detected", arguments: Self.quick)
    func detected(bug: InjectedBug) {
        for seed in 1...Self.budget {
            var scenario = Scenario(seed: seed)
            scenario.inject(bug)
            if !World.run(scenario).violations.isEmpty { return }
        }
        Issue.record("\(bug) is not detected by \(Self.budget) seeds")
    }

    @Test("The same runs have no violations without the bug", arguments: Self.quick)
    func clean(bug: InjectedBug) {
        var scenario = Scenario(seed: 1)
        scenario.inject(bug)
        #expect(World.run(scenario.withoutInjectedBug).violations == [])
    }

    @Test("Every injected bug has a scenario that exposes it")
    func scenarios() {
        for bug in InjectedBug.simulated {
            var scenario = Scenario(seed: 1)
            scenario.inject(bug)
            #expect(scenario.injectedBug == bug)
        }
    }
}
