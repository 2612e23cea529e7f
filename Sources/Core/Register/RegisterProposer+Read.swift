package import StoreModel

extension RegisterProposer {
    /// Timeout for further replies after a majority has replied to a read with different ballots.
    static var readStragglerTimeout: Duration { .milliseconds(3) }

    /// Timeout for further replies in a repeated read, which needs the remaining replicas.
    private static var rereadStragglerTimeout: Duration { .milliseconds(100) }

    /// Maximum number of attempts of a read before it recommits, as long as they find new ballots.
    private static var readAttemptsMax: Int { 12 }

    /// How long a read may continue without a majority, unless its first round takes longer.
    ///
    /// Below the time that clients wait for a first byte: 3 s in pyarrow.
    private static var noMajorityMax: Duration { .seconds(3) }

    /// Repeated reads without a new ballot after which no other proposer is assumed to be active.
    private static var unchangedRereadsMax: Int { 2 }

    /// Reads the register: linearizable, the returned state was chosen at some instant during the call.
    ///
    /// One round if a majority, which is requested first, shows the same ballot. Otherwise read repair sends the newest
    /// value to the replicas without it. If they have promised a higher ballot, another proposer is about to change the
    /// register: the read is repeated for a while, and only then recommits the value it has found, under the read
    /// repair lock (``RegisterReplicas/beginReadRepair(_:)``). So readers seldom preempt writers and each other,
    /// however many there are. `generation` is the bucket's generation that the caller has read (0 for registers
    /// without one): a value that only a minority has is not completed in a bucket that is being deleted.
    ///
    /// - Throws: `unavailable`, `contended`, or `fenced` if the bucket has a newer generation.
    package func read(
        _ key: RegisterKey,
        generation: UInt64,
        deadline: Duration = Self.defaultDeadline
    ) async throws(RegisterError) -> RegisterState {
        var rounds = Rounds(now: self.replicas.uptime, deadline: deadline, above: .zero)
        var found = try await self.readWithRepair(key, generation: generation, rounds: &rounds)
        rounds.majorityAnswered()
        while true {
            if let found { return found }
            if await self.replicas.beginReadRepair(key) {
                if let committed = try await self.recommitLocked(key, generation: generation, rounds: &rounds) {
                    return committed
                }
                try await self.pause(&rounds, orThrow: .contended)
            } else if rounds.isOver(at: self.replicas.uptime) {
                throw .contended
            }
            found = try await self.readWithRepair(key, generation: generation, rounds: &rounds)
        }
    }

    /// Recommits the register once and releases its read repair lock.
    private func recommitLocked(
        _ key: RegisterKey,
        generation: UInt64,
        rounds: inout Rounds
    ) async throws(RegisterError) -> RegisterState? {
        defer { self.replicas.endReadRepair(key) }
        let seen = rounds.newest
        let committed = try await self.prepareAndRecommitOnce(key, generation: generation, rounds: &rounds)
        assert(committed.map { $0.ballot > seen } ?? true, "A recommit lies above every ballot seen.")
        return committed
    }

    /// Reads until a majority shows one ballot, or no other proposer seems to be active.
    ///
    /// - Returns: nil if the caller has to recommit the register.
    private func readWithRepair(
        _ key: RegisterKey,
        generation: UInt64,
        rounds: inout Rounds
    ) async throws(RegisterError) -> RegisterState? {
        var newest = Ballot.zero
        var unchanged = 0
        for attempt in 0..<Self.readAttemptsMax {
            let tally = try await self.readQuorum(key, isRepeated: attempt > 0, rounds: &rounds)
            if let agreed = tally.agreed { return agreed }
            if let repaired = try await self.repair(key, tally: tally, generation: generation) {
                return repaired
            }
            let seen = tally.newest?.ballot ?? .zero
            rounds.saw(seen)
            (newest, unchanged) = (seen, seen == newest ? unchanged + 1 : 0)
            guard unchanged < Self.unchangedRereadsMax, !rounds.isOver(at: self.replicas.uptime) else { return nil }
            await self.replicas.pause(upTo: attempt < 8 ? Self.readStragglerTimeout : .milliseconds(16))
        }
        return nil
    }

    /// Reads the rows of all replicas, once.
    func readOnce(
        _ key: RegisterKey,
        quorumFirst: Bool = false,
        stragglerTimeout: Duration = Self.readStragglerTimeout
    ) async throws(RegisterError) -> ReadTally {
        let group = try self.replicas.group(of: key)
        let replies = await self.replicas.gather(
            .read,
            about: key,
            of: group,
            RoundOptions(stragglerTimeout: stragglerTimeout, quorumFirst: quorumFirst)
        ) { ReadTally.agreedIndex(in: $0, of: group) != nil }
        return ReadTally(replies, of: group)
    }

    /// Reads until a quorum has replied.
    ///
    /// The first read requests a quorum first; repeated reads request all replicas and wait for them.
    private func readQuorum(
        _ key: RegisterKey,
        isRepeated: Bool,
        rounds: inout Rounds
    ) async throws(RegisterError) -> ReadTally {
        var isFirst = !isRepeated
        let began = self.replicas.uptime
        while true {
            let roundBegan = self.replicas.uptime
            let tally = try await self.readOnce(
                key,
                quorumFirst: isFirst,
                stragglerTimeout: isRepeated ? Self.rereadStragglerTimeout : Self.readStragglerTimeout
            )
            isFirst = false
            if tally.isQuorum { return tally }
            let error = RegisterError.unavailable(
                needed: tally.group.quorum.least,
                answered: tally.rows.count,
                mayHaveHappened: false
            )
            if !self.hasMoved(key, from: tally.group) {
                let now = self.replicas.uptime
                // The next round may take as long as this one.
                let taken = Rounds.elapsed(from: began, to: now)
                guard taken + Rounds.elapsed(from: roundBegan, to: now) <= Self.noMajorityMax,
                    rounds.mayRetryWithoutMajority()
                else { throw error }
            }
            try await self.pause(&rounds, orThrow: error)
        }
    }

    /// Read repair: sends the newest accept seen to the replicas without it, until a majority has it.
    ///
    /// Any node may do so: it repeats the original message. Nil if a replica refuses or does not reply.
    private func repair(
        _ key: RegisterKey,
        tally: ReadTally,
        generation: UInt64
    ) async throws(RegisterError) -> RegisterState? {
        assert(tally.agreed == nil, "A ballot that a majority shows needs no repair.")
        guard let newest = tally.newest, let value = newest.value else { return nil }
        let group = tally.group
        var holders = tally.holders(of: newest.ballot)
        let request = RegisterRequest.accept(newest.ballot, value, generation: generation)
        for row in tally.rows where row.accepted < newest.ballot && !group.quorum.isMet(by: holders) {
            switch await self.replicas.send(request, about: key, of: group, replica: row.replica) {
            case .accepted: holders.append(row.replica)
            case .fenced(let least): throw .fenced(generation: least)
            default: return nil
            }
        }
        assert(holders.count <= group.count, "A replica is requested once.")
        return group.quorum.isMet(by: holders) ? newest : nil
    }
}
