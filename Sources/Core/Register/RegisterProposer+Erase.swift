package import StoreModel

/// The outcome of an attempt to erase a register's rows.
package enum EraseOutcome: Hashable, Sendable {
    /// All replicas were requested to erase their rows, and this many have confirmed it.
    case erased(replicas: Int)
    /// The register has a value or a recent request, or no replica has a row.
    case notNeeded
    /// A replica does not reply or has promised a higher ballot: try later.
    case postponed
}

extension RegisterProposer {
    /// Erases the rows of a deleted register.
    ///
    /// The tombstone is committed at a fresh ballot, without a promise for a next change, and *all* replicas must
    /// accept it: an older value on one of them would win the next prepare once the others have erased the tombstone.
    /// An erasure that reaches only some replicas is harmless: a proposer that finds "no row" beside a tombstone
    /// commits the tombstone again, above the floor.
    ///
    /// - Parameters:
    ///   - key: The register.
    ///   - generation: The bucket's generation under which a tombstone that only a minority shows may be completed.
    ///   - deadline: No new ballot is tried after it.
    ///   - recent: A tombstone that remembers a later request stays: it may be newer than the one whose age the caller
    ///     has checked.
    /// - Returns: The outcome.
    /// - Throws: `unavailable`, `contended`, `fenced`. No row was erased.
    /// Source: docs/protocol/registers.md, "Erasing tombstones".
    package func erase(
        _ key: RegisterKey,
        generation: UInt64,
        deadline: Duration = Self.defaultDeadline,
        keepingRequestsAfter recent: HybridTime = HybridTime(microseconds: .max)
    ) async throws(RegisterError) -> EraseOutcome {
        let group = try self.replicas.group(of: key)
        // A joining replica would have to erase the row, too, and may not have it yet.
        guard !group.isJoint else { return .postponed }
        return try await self.erase(
            key,
            of: group,
            generation: generation,
            deadline: deadline,
            keepingRequestsAfter: recent
        ) {
            $0.count == group.count
        }
    }

    /// Erases the rows of a register once `suffice` returns true for the replicas that have replied.
    func erase(
        _ key: RegisterKey,
        of group: ReplicaGroup,
        generation: UInt64,
        deadline: Duration,
        keepingRequestsAfter recent: HybridTime = HybridTime(microseconds: .max),
        suffice: ([Int]) -> Bool
    ) async throws(RegisterError) -> EraseOutcome {
        func isErasable(_ value: RegisterValue?) -> Bool {
            value.map { $0.isTombstone && !$0.recentRequests.hasAny(after: recent) } ?? false
        }
        // Read first: write nothing while the erasure cannot succeed.
        let shown = ReadTally(await self.gatherAll(.read, about: key, of: group), of: group)
        guard suffice(shown.rows.map(\.replica)) else { return .postponed }
        guard let newest = shown.newest, isErasable(newest.value) else { return .notNeeded }
        var rounds = Rounds(now: self.replicas.uptime, deadline: deadline, above: newest.ballot)
        let prepared = try await self.prepare(key, &rounds)
        assert(prepared.ballot > newest.ballot, "The tombstone is committed above every ballot seen.")
        guard isErasable(prepared.recommitValue) else { return .notNeeded }
        guard prepared.group == group else { return .postponed }
        let accept = RegisterRequest.accept(
            prepared.ballot,
            prepared.recommitValue,
            generation: prepared.isChosen ? .max : generation
        )
        let tally = AcceptTally(await self.gatherAll(accept, about: key, of: group), of: group)
        if case .fenced(let least) = tally.round { throw .fenced(generation: least) }
        guard suffice(tally.accepted) else { return .postponed }
        let replies = await self.gatherAll(.erase(prepared.ballot), about: key, of: group)
        assert(replies.count <= group.count, "A replica answers once.")
        return .erased(replicas: replies.count { $0.reply == .erased })
    }

    /// Sends a request to all replicas and waits for each reply.
    private func gatherAll(
        _ request: RegisterRequest,
        about key: RegisterKey,
        of group: ReplicaGroup
    ) async -> [(replica: Int, reply: RegisterReply)] {
        await self.replicas.gather(request, about: key, of: group, RoundOptions()) { _ in false }
    }
}
