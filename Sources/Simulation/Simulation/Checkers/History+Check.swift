extension History {
    /// Checks that the operations on each key, and on the bucket, are linearizable.
    ///
    /// - Parameter partner: The other key of a pair within which objects are renamed; nil if the key has none.
    /// - Returns: The number of operations checked, and of keys on which the checker gave up.
    package func check(pairs partner: (Int) -> Int? = { _ in nil }) -> (checked: Int, gaveUp: Int) {
        var checked = 0
        var gaveUp = 0
        let bodies = self.bodies
        for key in self.operations.indices {
            let other = partner(key)
            if let other, other < key { continue }
            let operations = self.operations(of: key, and: other)
            switch Linearizability.check(operations, bodies: bodies) {
            case .linearizable: checked += operations.count
            case .gaveUp: gaveUp += 1
            case .violation(let details):
                let keys = "k\(key)" + (other.map { " and k\($0)" } ?? "")
                self.report(Violation(.notLinearizable, "\(keys): \(details)"))
            }
        }
        switch Linearizability.check(self.bucketOperations, bodies: [:]) {
        case .linearizable: checked += self.bucketOperations.count
        case .gaveUp: gaveUp += 1
        case .violation(let details):
            self.report(Violation(.bucketNotLinearizable, details))
        }
        if self.violations.isEmpty { self.checkSightings(bodies, pairs: partner) }
        return (checked, gaveUp)
    }

    /// Operations on a key, and on the other key of its pair, if any.
    private func operations(of key: Int, and other: Int?) -> [KeyOperation] {
        let operations = self.operations
        guard let other else { return operations[key] }
        return operations[key]
            + operations[other].map { operation in
                var operation = operation
                operation.place = 1
                return operation
            }
    }

    /// Search limit for one sighting; a run has hundreds of them.
    private static let sightingConfigurationsMax = 10_000

    /// Checks that a key explains each listed common prefix and each "bucket not empty": its operations are still
    /// linearizable with one more that found an object.
    private func checkSightings(_ bodies: [Int: Int], pairs partner: (Int) -> Int?) {
        for sight in self.sightings {
            let isExplained = sight.keys.contains { key in
                let verdict = Linearizability.check(
                    self.operations(of: key, and: partner(key)) + [sight.operation],
                    bodies: bodies,
                    configurationsMax: Self.sightingConfigurationsMax
                )
                if case .violation = verdict { return false }
                return true
            }
            guard !isExplained else { continue }
            let keys = sight.keys.map { "k\($0)" }.joined(separator: ", ")
            self.report(
                Violation(.phantomKey, "#\(sight.operation.number) found an object among \(keys), which have none")
            )
        }
    }
}
