#if INJECTED_BUGS

package import StoreModel

extension AcceptorRow {
    /// ``erase(_:floor:)`` as a replica does it that ignores a higher promise, or leaves no floor.
    package mutating func erase(
        _ tombstone: Ballot,
        floor: inout Ballot,
        ignoresPromise: Bool = false,
        leavesFloor: Bool
    ) -> RegisterReply {
        if ignoresPromise, self.accepted == tombstone {
            self = self.withoutPromise
        }
        if leavesFloor { return self.erase(tombstone, floor: &floor) }
        var raised = floor
        return self.erase(tombstone, floor: &raised)
    }

    /// Accepts a value although a higher ballot was promised; the promise stays.
    package mutating func acceptBelowPromise(
        _ ballot: Ballot,
        value: RegisterValue,
        generation: UInt64,
        rules: AcceptorRules
    ) -> RegisterReply {
        var row = self.withoutPromise
        let reply = row.accept(ballot, value, generation: generation, rules: rules)
        guard reply == .accepted else { return reply }
        _ = row.prepare(self.promised, floor: .zero)
        self = row
        return reply
    }

    /// The row as if it had promised nothing above its accepted ballot.
    private var withoutPromise: AcceptorRow {
        guard let value = self.value else { return AcceptorRow() }
        return Self.repaired(at: self.accepted, value, ceiling: 0) ?? self
    }
}

extension MigrationStep {
    /// The migration step if promises did not count.
    package init(ignoringPromisesOf rows: [ReplicaRow]) {
        self.init(
            rows.map { row in
                guard case .row(_, let accepted, let value) = row else { return row }
                return .row(promised: accepted, accepted: accepted, value: value)
            },
            floors: rows.map { _ in .zero }
        )
    }
}

extension RegisterReplicas {
    package var skipsRecommits: Bool { false }
}

extension RegisterProposer {
    /// ``erase(_:generation:deadline:)`` without one of its rules.
    ///
    /// - Parameters:
    ///   - key: The register.
    ///   - generation: The bucket's generation.
    ///   - deadline: No new ballot is tried after it.
    ///   - needsAll: False: a majority of the replicas suffices.
    ///   - mayBeJoint: True: rows are erased in a joint layout, too.
    /// - Returns: The outcome.
    /// - Throws: `unavailable`, `contended`, `fenced`.
    package func erase(
        _ key: RegisterKey,
        generation: UInt64,
        deadline: Duration = Self.defaultDeadline,
        needsAll: Bool,
        mayBeJoint: Bool
    ) async throws(RegisterError) -> EraseOutcome {
        let group = try self.replicas.group(of: key)
        guard !group.isJoint || mayBeJoint else { return .postponed }
        return try await self.erase(key, of: group, generation: generation, deadline: deadline) {
            needsAll ? $0.count == group.count : group.quorum.isMet(by: $0)
        }
    }
}

#endif
