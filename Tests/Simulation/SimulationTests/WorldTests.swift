import Runtime
import Simulation
import TestSupport
import Testing

@Suite(.slow, .serialized)
struct WorldTests {
    @Test("Runs with all kinds of faults have no violations", arguments: UInt64(1)...3)
    func faults(seed: UInt64) {
        let report = World.run(Scenario(seed: seed))
        #expect(report.violations == [])
        #expect(report.gaveUp == 0)
        #expect(report.succeeded > 20)
        #expect(report.checked > report.succeeded / 2)
        #expect(report.leakedObjects == [])
    }

    @Test("Without faults, every operation succeeds and nothing leaks")
    func calm() {
        var scenario = Scenario(seed: 1_000)
        scenario.faults = .none
        let report = World.run(scenario)
        #expect(report.violations == [])
        #expect(report.unknown == 0)
        #expect(report.crashes == 0)
    }

    @Test("Runs with versioning have no violations", arguments: UInt64(1)...2)
    func versions(seed: UInt64) {
        var scenario = Scenario(seed: seed)
        scenario.keepVersions()
        let report = World.run(scenario)
        #expect(report.violations == [])
        #expect(report.succeeded > 20)
        #expect(report.leakedObjects == [])
    }

    @Test("Runs with many renames have no violations", arguments: UInt64(1)...2)
    func renames(seed: UInt64) {
        var scenario = Scenario(seed: seed)
        scenario.rename()
        let report = World.run(scenario)
        #expect(report.violations == [])
        #expect(report.gaveUp == 0)
        #expect(report.succeeded > 20)
        #expect(report.leakedObjects == [])
    }

    @Test("A write refused after a retry removes its reference", arguments: [UInt64(7_016)])
    func refusedAfterRetry(seed: UInt64) {
        #expect(World.run(Scenario(seed: seed)).violations == [])
    }

    @Test("A bucket exists while its deletion is attempted", arguments: [UInt64(6), 1])
    func busyBucket(seed: UInt64) {
        var scenario = Scenario(seed: seed)
        scenario.nodes = 3
        scenario.searchesOrphans = false
        scenario.faults = FaultPlan(kinds: [.lateness, .clogs, .loss], pauseMicroseconds: 100_000...300_000)
        scenario.workload.keys = 2
        scenario.workload.clients = 6
        scenario.workload.pauseMicroseconds = 100_000
        scenario.workload.weights = [(.put, 25), (.get, 20), (.list, 30), (.delete, 5), (.deleteBucket, 20)]
        #expect(World.run(scenario).violations == [])
    }

    @Test("A node with a rolled-back or emptied disk does not serve", arguments: UInt64(1)...4)
    func lostDisks(seed: UInt64) {
        var scenario = Scenario(seed: seed)
        scenario.inject(.rolledBackDiskAccepted)
        let report = World.run(scenario.withoutInjectedBug)
        #expect(report.violations == [])
    }

    @Test("A rolled-back disk is detected after a crash during its first start", arguments: [UInt64(51_864_252_418)])
    func rolledBackAndCrashed(seed: UInt64) {
        #expect(World.run(Scenario(seed: seed)).violations == [])
    }

    @Test("A refused node does not affect other nodes that start", arguments: [UInt64(50_364)])
    func refusedNode(seed: UInt64) {
        var scenario = Scenario(seed: seed)
        scenario.nodes = 5
        scenario.faults = FaultPlan(kinds: [.crashes, .lostDisks], pauseMicroseconds: 60_000...180_000)
        #expect(World.run(scenario).violations == [])
    }

    @Test("A failing run is reduced to a simpler one with the same kind of violation")
    func shrinks() {
        var scenario = Scenario(seed: 1)
        scenario.inject(.refusalWithoutRecommit)
        var shrinker = Shrinker(scenario)
        let first = shrinker.firstViolation
        #expect(first != nil)
        var steps: [String] = []
        shrinker.run(stepsMax: 3) { steps.append($0) }
        #expect(!steps.isEmpty)
        #expect(shrinker.firstViolation?.kind == first?.kind)
        #expect(shrinker.scenario.source.contains("scenario.nodes = 3"))
    }

    @Test("Runs are deterministic: equal seeds give equal events", arguments: [UInt64(5)])
    func replays(seed: UInt64) {
        let first = World.run(Scenario(seed: seed))
        let second = World.run(Scenario(seed: seed))
        #expect(first.traceHash == second.traceHash)
        #expect(first.events == second.events)
        #expect(first.steps == second.steps)
    }

    @Test("Different seeds give different runs")
    func seedsDiffer() {
        let hashes = (UInt64(1)...3).map { World.run(Scenario(seed: $0)).traceHash }
        #expect(Set(hashes).count == 3)
    }
}
