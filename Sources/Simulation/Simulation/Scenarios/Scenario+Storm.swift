import SimulatedRuntime

extension Scenario {
    /// Mostly copies of all kinds (by reference, independent, onto the same key, part by part) and deletions, during
    /// continuous crashes without other faults.
    package mutating func copyStorm() {
        self.nodes = max(3, self.nodes)
        self.faults = FaultPlan(kinds: [.crashes], pauseMicroseconds: 500_000...3_000_000)
        self.formsUnderFaults = false
        self.injectedDelays = [:]
        self.layoutChanges = nil
        self.workload.clients = 6
        self.workload.keys = 6
        self.workload.pauseMicroseconds = 60_000
        self.workload.chunkedPermille = 700
        self.workload.conditionPermille = 100
        self.workload.weights = [(.put, 12), (.get, 6), (.delete, 12), (.copy, 60), (.upload, 20)]
        self.phase = .seconds(12)
    }
}
