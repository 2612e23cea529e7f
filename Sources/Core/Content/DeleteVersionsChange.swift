package import Register
package import StoreModel

/// Deletes several versions of a key in one change, with the effect of single deletions in order.
///
/// A record with many versions is large: this reads, sends and writes it once. The change is not forwarded to other
/// nodes.
package struct DeleteVersionsChange: PagedChange {
    /// Maximum number of versions deleted by one change: the garbage list keeps room for other changes.
    package static let countMax = 200

    /// 1 to ``countMax`` deletions, none of which adds a delete marker.
    package let deletions: [DeleteChange]

    package init(_ deletions: [DeleteChange]) {
        precondition((1...Self.countMax).contains(deletions.count), "A change is bounded.")
        precondition(
            deletions.allSatisfy { if case .hide = $0.deletion { false } else { true } },
            "The change adds no version."
        )
        self.deletions = deletions
    }

    /// - Returns: the outcome of each deletion, in order.
    package func apply(
        to value: RegisterValue?,
        ballot: Ballot,
        pages: inout PageSet
    ) throws(RecordError) -> ChangeDecision<[DeleteChange.Outcome]> {
        var record = try ObjectRecord(value)
        var outcomes: [DeleteChange.Outcome] = []
        var isChanged = false
        var ceiling = Ballot.zero
        for deletion in self.deletions {
            switch deletion.apply(to: &record, at: ballot, &pages) {
            case .changed(let outcome):
                outcomes.append(outcome)
                isChanged = true
            case .unchanged(let outcome): outcomes.append(outcome)
            case .above(let other): ceiling = max(ceiling, other)
            }
        }
        guard ceiling == .zero else { return .retry(above: ceiling) }
        assert(outcomes.count == self.deletions.count, "Each deletion has an outcome.")
        guard isChanged else { return .keep(outcomes) }
        return record.decision(outcomes).checked(after: value, at: ballot)
    }
}
