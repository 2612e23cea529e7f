#if INJECTED_BUGS

package import StoreModel

/// Injected bugs of a replica: each breaks one rule, so that the simulation proves its checkers.
package struct AcceptorBugs: OptionSet, Hashable, Sendable {
    package let rawValue: Int

    package init(rawValue: Int) { self.rawValue = rawValue }

    /// An erased row leaves no floor.
    package static let eraseWithoutFloor = AcceptorBugs(rawValue: 1 << 0)
    /// A row is erased although a higher ballot was promised.
    package static let eraseIgnoresPromise = AcceptorBugs(rawValue: 1 << 1)
    /// A manifest may be created below the floor of its partition.
    package static let creationIgnoresFloor = AcceptorBugs(rawValue: 1 << 2)
    /// A corrupt row counts as absent.
    package static let corruptRowIsAbsent = AcceptorBugs(rawValue: 1 << 16)
    /// A corrupt row is repaired at a ballot below promises that it may have made.
    package static let repairBelowPromises = AcceptorBugs(rawValue: 1 << 17)
    /// Register requests of an older layout are executed.
    package static let fenceIgnored = AcceptorBugs(rawValue: 1 << 8)
    /// A migrated row is installed although a higher ballot was promised.
    package static let migrationIgnoresPromises = AcceptorBugs(rawValue: 1 << 9)
    /// A corrupt or missing detached segment list counts as empty.
    package static let missingDetachedListIsEmpty = AcceptorBugs(rawValue: 1 << 19)
    /// Promises that were in memory only are forgotten by a restart.
    package static let startForgetsPromises = AcceptorBugs(rawValue: 1 << 20)
    /// Recovery does not replay the accepts that are attached to records of volumes.
    package static let attachmentsNotReplayed = AcceptorBugs(rawValue: 1 << 21)
    /// Rows are erased in a joint layout.
    package static let eraseDuringLayoutChange = AcceptorBugs(rawValue: 1 << 10)
    /// The incarnation with the higher random number counts as the newer one.
    package static let incarnationsByNumber = AcceptorBugs(rawValue: 1 << 18)
    /// A directory is compared by its incarnations alone, not by what they have synced.
    package static let progressNotCompared = AcceptorBugs(rawValue: 1 << 22)
    /// Rows are written until no byte of the disk is left.
    package static let rowsIgnoreReserve = AcceptorBugs(rawValue: 1 << 23)
    /// A node that has joined a partition accepts writes before it has the fences (B4).
    package static let joinedWithoutFences = AcceptorBugs(rawValue: 1 << 24)
    /// The fences of buckets are kept in memory only (B1).
    package static let fenceLostByRestart = AcceptorBugs(rawValue: 1 << 25)
}

extension AcceptorRow {
    /// ``erase(_:floor:)`` as a replica with injected bugs does it.
    package mutating func erase(
        _ tombstone: Ballot,
        floor: inout Ballot,
        _ bugs: AcceptorBugs
    ) -> RegisterReply {
        if bugs.contains(.eraseIgnoresPromise), self.accepted == tombstone {
            self = self.withoutPromise
        }
        guard bugs.contains(.eraseWithoutFloor) else { return self.erase(tombstone, floor: &floor) }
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
