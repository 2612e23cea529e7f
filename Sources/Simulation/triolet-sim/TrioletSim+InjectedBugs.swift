#if INJECTED_BUGS

import Runtime
import Simulation
import Synchronization

extension TrioletSim {
    /// The first run that detected an injected bug.
    private struct Detection: Sendable {
        let seed: UInt64
        let violation: Violation
    }

    /// Seeds tried for each bug unless `--seeds` says otherwise.
    private static let defaultSeeds: UInt64 = 2_000

    /// The bug that `--inject` names.
    var bug: InjectedBug? { InjectedBug.simulated.first { "\($0)" == self.inject } }

    /// Searches for the first run that detects a bug.
    ///
    /// - Returns: True if none does.
    func detect(_ bug: InjectedBug) async -> Bool {
        guard let found = await self.firstDetection(of: bug) else {
            print("\(bug): not detected")
            return true
        }
        print("\(bug): detected after \(self.count(found)): \(found.violation)")
        return false
    }

    /// Injects every bug, one at a time, and prints which run detected it.
    ///
    /// - Returns: True if one is not detected, or if the run that detected it also fails without the bug.
    func detectAll() async -> Bool {
        let start = ContinuousClock().now
        let bugs = InjectedBug.simulated.filter { !self.quick || $0.isQuick }
        let from = self.from ?? 1
        let seeds = from..<(from + (self.seeds ?? Self.defaultSeeds))
        let rows = Shared([String](repeating: "", count: bugs.count))
        let missed = Shared(0)
        // The first seed detects most bugs, so the jobs divide the bugs, not the seeds of one bug.
        await SeedRunner(jobs: self.jobs, from: 0, seeds: UInt64(bugs.count)).run { index in
            let bug = bugs[Int(index)]
            var found: Detection?
            for seed in seeds where found == nil { found = Self.detection(of: bug, seed: seed) }
            let other = found.flatMap { found in
                var scenario = Scenario(seed: found.seed)
                scenario.inject(bug)
                return World.run(scenario.withoutInjectedBug).violations.first
            }
            if found == nil || other != nil { missed.value.withLock { $0 += 1 } }
            if self.markdown {
                rows.value.withLock { $0[Int(index)] = self.row(bug, found, other) }
            } else {
                self.printNow(self.line(bug, found, other))
            }
            return true
        }
        if self.markdown {
            print("| injected bug | what it would do | detected after | replay |")
            print("|---|---|---|---|")
            for row in rows.current { print(row) }
        } else {
            let seconds = (ContinuousClock().now - start).components.seconds
            print("mutations: \(missed.current) bugs not detected, \(seconds) s")
        }
        return missed.current > 0
    }

    /// Runs one seed with a bug, and returns nil if the run has no violation.
    private static func detection(of bug: InjectedBug, seed: UInt64) -> Detection? {
        var scenario = Scenario(seed: seed)
        scenario.inject(bug)
        return World.run(scenario).violations.first.map { Detection(seed: seed, violation: $0) }
    }

    private func firstDetection(of bug: InjectedBug) async -> Detection? {
        let runner = SeedRunner(jobs: self.jobs, from: self.from ?? 1, seeds: self.seeds, minutes: self.minutes)
        let first = Shared<Detection?>(nil)
        await runner.run { seed in
            guard let found = Self.detection(of: bug, seed: seed) else { return true }
            first.value.withLock { first in
                if seed < first?.seed ?? .max { first = found }
            }
            return false
        }
        return first.current
    }

    /// "1 seed", "24 seeds".
    private func count(_ found: Detection) -> String {
        let tried = found.seed - (self.from ?? 1) + 1
        return tried == 1 ? "1 seed" : "\(tried) seeds"
    }

    /// Describes the result for one bug; `other` is the violation of the same run without the bug.
    private func line(_ bug: InjectedBug, _ found: Detection?, _ other: Violation?) -> String {
        guard let found else { return "\(bug): not detected" }
        if let other {
            return "\(bug): seed \(found.seed) also fails without it: \(other)"
        }
        return "\(bug): detected after \(self.count(found)), by seed \(found.seed): " + found.violation.kind.rawValue
    }

    /// Formats the result for one bug as a row of a Markdown table.
    private func row(_ bug: InjectedBug, _ found: Detection?, _ other: Violation?) -> String {
        guard let found else { return "| \(bug.rawValue) | | **not detected** | |" }
        let result = other == nil ? self.count(found) : "**also fails without it**"
        let command = "triolet-sim --seed \(found.seed) --inject \(bug)"
        return "| \(bug.rawValue) | \(found.violation.kind.consequence) | \(result) | `\(command)` |"
    }
}

#endif
