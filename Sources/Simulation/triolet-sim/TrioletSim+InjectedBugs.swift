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

    /// Searches for the first run that detects a bug.
    ///
    /// - Returns: True if none does.
    func detect(_ bug: InjectedBug) async -> Bool {
        guard let found = await self.firstDetection(of: bug, within: self.seeds) else {
            print("\(bug.rawValue): not detected")
            return true
        }
        print("\(bug.rawValue): detected after \(self.count(found)): \(found.violation)")
        return false
    }

    /// Injects every bug, one at a time, and prints which run detected it.
    ///
    /// - Returns: True if one is not detected, or if the run that detected it also fails without
    ///   the bug.
    func detectAll() async -> Bool {
        let start = ContinuousClock().now
        var missed = 0
        if self.markdown {
            self.printNow("| injected bug | what it would do | detected after | replay |")
            self.printNow("|---|---|---|---|")
        }
        for bug in InjectedBug.allCases where !self.quick || bug.isQuick {
            let found = await self.firstDetection(of: bug, within: self.seeds ?? Self.defaultSeeds)
            var scenario = Scenario(seed: found?.seed ?? 0)
            scenario.inject(bug)
            let other = found.flatMap { _ in
                World.run(scenario.withoutInjectedBug).violations.first
            }
            if found == nil || other != nil { missed += 1 }
            self.printNow(
                self.markdown ? self.row(bug, found, other) : self.line(bug, found, other)
            )
        }
        let seconds = (ContinuousClock().now - start).components.seconds
        if !self.markdown { print("mutations: \(missed) bugs not detected, \(seconds) s") }
        return missed > 0
    }

    private func firstDetection(
        of bug: InjectedBug,
        within seeds: UInt64?
    ) async -> Detection? {
        let runner = SeedRunner(
            jobs: self.jobs,
            from: self.from ?? 1,
            seeds: seeds,
            minutes: self.minutes
        )
        let first = Shared<Detection?>(nil)
        await runner.run { seed in
            var scenario = Scenario(seed: seed)
            scenario.inject(bug)
            guard let violation = World.run(scenario).violations.first else { return true }
            first.value.withLock { first in
                if seed < first?.seed ?? .max {
                    first = Detection(seed: seed, violation: violation)
                }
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
        guard let found else { return "\(bug.rawValue): not detected" }
        if let other {
            return "\(bug.rawValue): seed \(found.seed) also fails without it: \(other)"
        }
        return "\(bug.rawValue): detected after \(self.count(found)), by seed \(found.seed): "
            + found.violation.kind.rawValue
    }

    /// Formats the result for one bug as a row of a Markdown table.
    private func row(_ bug: InjectedBug, _ found: Detection?, _ other: Violation?) -> String {
        guard let found else { return "| \(bug.summary) | | **not detected** | |" }
        let result = other == nil ? self.count(found) : "**also fails without it**"
        let command = "triolet-sim --seed \(found.seed) --inject \(bug.rawValue)"
        return "| \(bug.summary) | \(found.violation.kind.consequence) | \(result) | `\(command)` |"
    }
}
