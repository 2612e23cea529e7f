import Simulation

extension TrioletSim {
    /// Reduces a failing run to a simpler one and prints it as a test.
    ///
    /// - Returns: True if the run fails.
    func shrinkRun(_ seed: UInt64) -> Bool {
        var shrinker = Shrinker(self.scenario(seed))
        guard let first = shrinker.firstViolation else {
            print("seed \(seed) has no violations")
            return false
        }
        self.printNow("seed \(seed): \(first)")
        shrinker.run { self.printNow($0) }
        print("after \(shrinker.runs) runs: \(shrinker.firstViolation ?? first)")
        print(shrinker.scenario.source)
        return true
    }
}
