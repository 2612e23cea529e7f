import MetadataClient

/// Sum of the results of many runs.
package struct RunTotal: Hashable, Sendable, CustomStringConvertible {
    package private(set) var runs = 0
    package private(set) var operations = 0
    package private(set) var copies = 0
    package private(set) var unknown = 0
    package private(set) var checked = 0
    package private(set) var gaveUp = 0
    /// Completed layout changes, and runs with any.
    package private(set) var layoutChanges = 0
    package private(set) var changingRuns = 0
    package private(set) var crashes = 0
    /// Runs with combined changes, and with forwarded ones.
    package private(set) var combining = 0
    package private(set) var forwarding = 0
    package private(set) var steps: UInt64 = 0
    package private(set) var virtualSeconds: UInt64 = 0
    package private(set) var violations = 0
    package private(set) var drills = 0
    /// The runs that have both of two features; a feature paired with itself counts its runs.
    private var pairs: [[Feature]: Int] = [:]

    package init() {}

    package mutating func add(_ report: RunReport) {
        self.runs += 1
        self.operations += report.operations
        self.copies += report.copies
        self.unknown += report.unknown
        self.checked += report.checked
        self.gaveUp += report.gaveUp
        self.layoutChanges += report.layoutChanges
        self.changingRuns += report.layoutChanges > 0 ? 1 : 0
        self.crashes += report.crashes
        self.combining += report.writes.combined > 0 ? 1 : 0
        self.forwarding += report.writes.received > 0 ? 1 : 0
        self.steps += report.steps
        self.virtualSeconds += report.virtualSeconds
        self.violations += report.violations.count
        self.drills += report.drills
        let features = report.scenario.features
        for first in features {
            for second in features { self.pairs[[first, second], default: 0] += 1 }
        }
    }

    /// The runs of the pair of features that has the fewest.
    package var runsOfRarestPair: Int {
        Feature.allCases.flatMap { first in Feature.allCases.map { self.pairs[[first, $0]] ?? 0 } }.min() ?? 0
    }

    /// The lines of a table with the runs of each pair of features.
    package var pairTable: [String] {
        func line(_ cells: [String]) -> String {
            cells.map { String(repeating: " ", count: max(1, 11 - $0.count)) + $0 }.joined()
        }
        return [line([""] + Feature.allCases.map(\.rawValue))]
            + Feature.allCases.map { first in
                line([first.rawValue] + Feature.allCases.map { "\(self.pairs[[first, $0]] ?? 0)" })
            }
    }

    package var description: String {
        "\(self.runs) runs, \(self.virtualSeconds) virtual seconds, \(self.crashes) crashes, "
            + "\(self.layoutChanges) layout changes in \(self.changingRuns) runs, "
            + "\(self.operations) operations (\(self.copies) copies; " + "\(self.unknown) of unknown outcome), "
            + "\(self.checked) checked for linearizability (gave up on \(self.gaveUp) keys), "
            + "changes combined in \(self.combining) runs, forwarded in \(self.forwarding), "
            + "\(self.drills) failures that status allowed, " + "\(self.steps) steps, \(self.violations) violations"
    }
}
