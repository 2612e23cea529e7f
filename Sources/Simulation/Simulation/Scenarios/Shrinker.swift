import Coordinator
import Register
import Runtime

/// Test-case reduction: simplifies the scenario of a failing run while it still fails.
///
/// Each step removes something (a kind of fault, a client, half of the time, …) and is kept if a run of the simpler
/// scenario has the same kind of violation. A removal changes everything that follows, so each step tries several
/// seeds.
package struct Shrinker {
    /// Seeds tried for each step.
    private static let seedsPerStep: UInt64 = 12

    /// The simplest failing scenario so far.
    package private(set) var scenario: Scenario
    package private(set) var firstViolation: Violation?
    /// Number of runs so far.
    package private(set) var runs = 0

    package init(_ scenario: Scenario) {
        self.scenario = scenario
        self.firstViolation = World.run(scenario).violations.first
        self.runs = 1
    }

    /// Reduces the scenario until no step succeeds, or `stepsMax` have.
    ///
    /// Calls `report` for each successful step.
    package mutating func run(stepsMax: Int = .max, _ report: (String) -> Void) {
        guard let kind = self.firstViolation?.kind else { return }
        var steps = 0
        var hasProgress = true
        while hasProgress {
            hasProgress = false
            for step in ScenarioStep.all {
                while steps < stepsMax, let smaller = step.apply(self.scenario), self.fails(smaller, by: kind) {
                    report("still fails with \(step.name)")
                    (steps, hasProgress) = (steps + 1, steps + 1 < stepsMax)
                }
            }
        }
    }

    /// Tries a simpler scenario and keeps it if it has the same kind of violation.
    private mutating func fails(_ smaller: Scenario, by kind: Violation.Kind) -> Bool {
        var candidate = smaller
        for offset in 0..<Self.seedsPerStep {
            candidate.seed = smaller.seed &+ offset
            self.runs += 1
            let violations = World.run(candidate).violations
            guard let violation = violations.first(where: { $0.kind == kind }) else { continue }
            self.scenario = candidate
            self.firstViolation = violation
            return true
        }
        return false
    }
}

/// One way to simplify a scenario.
struct ScenarioStep: Sendable {
    let name: String
    /// The simpler scenario; nil if there is nothing to remove.
    let apply: @Sendable (Scenario) -> Scenario?

    init(_ name: String, _ apply: @escaping @Sendable (Scenario) -> Scenario?) {
        self.name = name
        self.apply = apply
    }

    /// All steps, those with the largest effect first.
    static let all: [ScenarioStep] =
        [
            Self("no orphan searches") { scenario in
                scenario.searchesOrphans ? scenario.with { $0.searchesOrphans = false } : nil
            },
            Self("no layout changes") { scenario in
                scenario.layoutChanges != nil ? scenario.with { $0.layoutChanges = nil } : nil
            },
            Self("no faults while the cluster forms") { scenario in
                scenario.formsUnderFaults ? scenario.with { $0.formsUnderFaults = false } : nil
            },
            Self("no erased tombstones") { scenario in
                scenario.erasesEarly ? scenario.with { $0.erasesEarly = false } : nil
            },
            Self("half the time") { scenario in
                scenario.phase > .seconds(1) ? scenario.with { $0.phase = $0.phase / 2 } : nil
            },
            Self("no bodies of several chunks") { scenario in
                scenario.workload.largeBodies > 0 ? scenario.with { $0.workload.largeBodies = 0 } : nil
            },
            Self("no chunks") { scenario in
                scenario.workload.chunkedPermille > 0 ? scenario.with { $0.workload.chunkedPermille = 0 } : nil
            },
            Self("no conditions") { scenario in
                scenario.workload.conditionPermille > 0 ? scenario.with { $0.workload.conditionPermille = 0 } : nil
            },
            Self("no initial clock skew") { scenario in
                scenario.skewsFromStart ? scenario.with { $0.skewsFromStart = false } : nil
            },
            Self("no pauses in bodies") { scenario in
                scenario.workload.bodyPauseMicroseconds > 0
                    ? scenario.with { $0.workload.bodyPauseMicroseconds = 0 } : nil
            },
            Self("no affinity of keys to nodes") { scenario in
                scenario.workload.affinityPermille > 0 ? scenario.with { $0.workload.affinityPermille = 0 } : nil
            },
            Self("one client less") { scenario in
                scenario.workload.clients > 1 ? scenario.with { $0.workload.clients -= 1 } : nil
            },
            Self("one key less") { scenario in
                scenario.workload.keys > 1 ? scenario.with { $0.workload.keys -= 1 } : nil
            },
            Self("one node less") { scenario in
                scenario.nodes > 1 ? scenario.with { $0.nodes -= 1 } : nil
            },
        ] + Self.withoutFaults + Self.withoutOperations + Self.withoutInjectedDelays

    private static let withoutFaults = FaultPlan.Kind.allCases.map { kind in
        Self("no \(kind.rawValue)") { scenario in
            guard scenario.faults.has(kind) else { return nil }
            return scenario.with { scenario in
                scenario.faults.kinds.removeAll { $0 == kind }
            }
        }
    }

    private static let withoutInjectedDelays = Failpoint.allCases.map { failpoint in
        Self("no delay at \(failpoint.rawValue)") { scenario in
            guard scenario.injectedDelays[failpoint] != nil else { return nil }
            return scenario.with { $0.injectedDelays[failpoint] = nil }
        }
    }

    private static let withoutOperations = Workload.Kind.allCases.map { kind in
        Self("no \(kind.rawValue)") { scenario in
            let weights = scenario.workload.weights
            guard weights.contains(where: { $0.kind == kind && $0.weight > 0 }),
                weights.contains(where: { $0.kind != kind && $0.weight > 0 })
            else { return nil }
            return scenario.with { $0.workload.weights.removeAll { $0.kind == kind } }
        }
    }
}

extension Scenario {
    func with(_ change: (inout Scenario) -> Void) -> Scenario {
        var scenario = self
        change(&scenario)
        return scenario
    }

    /// Swift code of a test that runs this scenario, for `WorldTests`.
    package var source: String {
        let workload = self.workload
        let kinds = self.faults.kinds.map { ".\($0.rawValue)" }.joined(separator: ", ")
        let pause = self.faults.pauseMicroseconds
        let weights = workload.weights.filter { $0.weight > 0 }.map { "(.\($0.kind.rawValue), \($0.weight))" }.joined(
            separator: ", "
        )
        var lines = [
            "var scenario = Scenario(seed: \(self.seed))",
            "scenario.nodes = \(self.nodes)",
            "scenario.faults = FaultPlan(kinds: [\(kinds)], pauseMicroseconds: \(pause))",
            "scenario.faults.isolationMicroseconds = \(self.faults.isolationMicroseconds)",
            "scenario.faults.downMilliseconds = \(self.faults.downMilliseconds)",
            "scenario.faults.victimIsHub = \(self.faults.victimIsHub)",
            "scenario.faults.skewMicroseconds = \(self.faults.skewMicroseconds)",
            "scenario.faults.lossPermille = \(self.faults.lossPermille)",
            "scenario.searchesOrphans = \(self.searchesOrphans)",
            "scenario.formsUnderFaults = \(self.formsUnderFaults)",
            "scenario.erasesEarly = \(self.erasesEarly)",
            "scenario.versionReferences = \(self.versionReferences)",
            "scenario.detachedListBytes = \(self.detachedListBytes)",
            "scenario.skewsFromStart = \(self.skewsFromStart)",
            "scenario.registerTimeout = .milliseconds(\(self.registerTimeout.milliseconds))",
            "scenario.tombstoneAge = .milliseconds(\(self.tombstoneAge.milliseconds))",
            "scenario.sparesInFlight = \(self.sparesInFlight)",
            "scenario.releaseGrace = .milliseconds(\(self.releaseGrace.milliseconds))",
            "scenario.layoutChanges = \(self.layoutChanges?.source ?? "nil")",
            "scenario.checksCleanup = \(self.checksCleanup)",
            "scenario.phase = .milliseconds(\(self.phase.milliseconds))",
            "scenario.workload.clients = \(workload.clients)",
            "scenario.workload.keys = \(workload.keys)",
            "scenario.workload.pauseMicroseconds = \(workload.pauseMicroseconds)",
            "scenario.workload.conditionPermille = \(workload.conditionPermille)",
            "scenario.workload.absentPermille = \(workload.absentPermille)",
            "scenario.workload.recentBodies = \(workload.recentBodies)",
            "scenario.workload.chunkedPermille = \(workload.chunkedPermille)",
            "scenario.workload.largeBodies = \(workload.largeBodies)",
            "scenario.workload.reducedPermille = \(workload.reducedPermille)",
            "scenario.workload.affinityPermille = \(workload.affinityPermille)",
            "scenario.workload.bodyPauseMicroseconds = \(workload.bodyPauseMicroseconds)",
            "scenario.workload.bodyBytesBeforePauses = \(workload.bodyBytesBeforePauses)",
            "scenario.workload.retryPermille = \(workload.retryPermille)",
            "scenario.workload.versions.clients = \(workload.versions.clients)",
            "scenario.expiresObjects = \(self.expiresObjects)",
            "scenario.hasJobs = \(self.hasJobs)",
            "scenario.hasEvents = \(self.hasEvents)",
            "scenario.replicates = \(self.replicates)",
            "scenario.hasPoints = \(self.hasPoints)",
            "scenario.hasImports = \(self.hasImports)",
            "scenario.movesLive = \(self.movesLive)",
            "scenario.hasLocks = \(self.hasLocks)",
            "scenario.hasAppends = \(self.hasAppends)",
            "scenario.encrypts = \(self.encrypts)",
            "scenario.hasSnapshots = \(self.hasSnapshots)",
            "scenario.codesContent = \(self.codesContent)",
            "scenario.dataDisks = \(self.dataDisks)",
            "scenario.zones = \(self.zones.map { "\($0)" } ?? "nil")",
            "scenario.hasLongTransfers = \(self.hasLongTransfers)",
            "scenario.abandonedWrites = \(self.abandonedWrites)",
            "scenario.changeDeadline = .seconds(\(self.changeDeadline.components.seconds))",
            "scenario.frozenJobs = [\(self.frozenJobs.map { ".\($0)" }.joined(separator: ", "))]",
            "scenario.drills = [\(self.drills.map { ".\($0.rawValue)" }.joined(separator: ", "))]",
            "scenario.faults.hasFastClock = \(self.faults.hasFastClock)",
            "scenario.workload.abortPercent = \(workload.abortPercent)",
            "scenario.workload.weights = [\(weights)]",
        ]
        if let changes = self.layoutChanges {
            lines.append("scenario.layoutChanges?.scrapPermille = \(changes.scrapPermille)")
            lines.append("scenario.layoutChanges?.usesRemainingNodes = \(changes.usesRemainingNodes)")
        }
        if let pause = self.collectionPause {
            lines.append("scenario.collectionPause = .milliseconds(\(pause.milliseconds))")
        }
        if let pause = self.orphanSearchPause {
            lines.append("scenario.orphanSearchPause = .milliseconds(\(pause.milliseconds))")
        }
        lines.append("scenario.injectedDelays = [:]")
        for failpoint in Failpoint.allCases {
            guard let delay = self.injectedDelays[failpoint] else { continue }
            lines.append("scenario.injectedDelays[.\(failpoint.rawValue)] = \(delay.source)")
        }
        #if INJECTED_BUGS
        if let bug = self.injectedBug {
            lines.append("scenario.injectedBug = .\(bug)")
        }
        #endif
        lines.append("#expect(World.run(scenario).violations == [])")
        return lines.joined(separator: "\n")
    }
}

extension Duration {
    var milliseconds: Int64 {
        self.components.seconds * 1_000 + self.components.attoseconds / 1_000_000_000_000_000
    }
}
