package import MetadataClient

/// Result of a run.
package struct RunReport: Sendable {
    package let scenario: Scenario
    package let violations: [Violation]
    package let operations: Int
    /// Successful copies of objects and parts.
    package let copies: Int
    package let succeeded: Int
    package let unknown: Int
    /// Operations checked for linearizability.
    package let checked: Int
    /// Keys on which the checker gave up.
    package let gaveUp: Int
    /// Completed layout changes.
    package let layoutChanges: Int
    package let crashes: Int
    /// Failures of nodes and zones that the cluster has allowed in drills.
    package let drills: Int
    /// Register writes of all coordinators.
    package let writes: WriteCounts
    package let steps: UInt64
    package let virtualSeconds: UInt64
    package let traceHash: UInt64
    package let events: [String]
    /// Objects and tasks still in memory after the run.
    package var leakedObjects: [String] = []
}

extension RunReport {
    /// One line with the trace hash, which is equal for equal seeds.
    package var summary: String {
        let hash = String(self.traceHash, radix: 16)
        return "seed \(self.scenario.seed): \(self.operations) operations, "
            + "\(self.succeeded) succeeded, \(self.unknown) of unknown outcome, "
            + "\(self.crashes) crashes, \(self.layoutChanges) layout changes, "
            + "\(self.virtualSeconds) virtual seconds, "
            + "\(self.steps) steps, \(self.violations.count) violations, trace \(hash)"
    }
}
