import StoreModel

extension RegisterProposer {
    /// The outcome of one prepare.
    enum PrepareRound {
        case prepared(PreparedBallot)
        case conflict
        case noMajority(needed: Int, answered: Int)
    }

    /// Draws a ballot and requests the promises of all replicas, once.
    func prepareOnce(_ key: RegisterKey, rounds: inout Rounds) async throws(RegisterError) -> PrepareRound {
        let group = try self.replicas.group(of: key)
        // The accept that creates a manifest has the lowest ballot: all others start above it.
        if case .manifest(let manifest) = key { rounds.saw(manifest.creationBallot) }
        // A register with the highest ballot cannot change: no valid ballot lies above.
        guard rounds.newest.round < Ballot.highestRound else { return .conflict }
        let ballot = self.replicas.ballot(above: rounds.newest, for: key)
        precondition(ballot.round > rounds.newest.round, "A new ballot lies above every ballot seen.")
        rounds.saw(ballot)
        let replies = await self.replicas.gather(
            .prepare(ballot),
            about: key,
            of: group,
            RoundOptions(stragglerTimeout: Self.roundStragglerTimeout)
        ) { PrepareTally($0, of: group).isDecided }
        let tally = PrepareTally(replies, of: group)
        rounds.saw(tally.newest)
        if let prepared = tally.prepared(ballot) {
            rounds.majorityAnswered()
            return .prepared(prepared)
        }
        if !tally.refused.isEmpty || self.hasMoved(key, from: group) { return .conflict }
        return .noMajority(needed: group.quorum.least, answered: tally.promised.count)
    }

    /// Timeout for the remaining replies after a majority has replied to a prepare or an accept, some with a promise
    /// and some with a refusal.
    ///
    /// The remaining replies would decide the round; but if one replica is stuck, every change of a contended register
    /// would wait for it.
    static var roundStragglerTimeout: Duration { .milliseconds(25) }

    /// Prepares ballots until a majority has promised one.
    func prepare(_ key: RegisterKey, _ rounds: inout Rounds) async throws(RegisterError) -> PreparedBallot {
        while true {
            switch try await self.prepareOnce(key, rounds: &rounds) {
            case .prepared(let prepared):
                return prepared
            case .conflict:
                try await self.pause(&rounds, orThrow: .contended)
            case .noMajority(let needed, let answered):
                let error = RegisterError.unavailable(needed: needed, answered: answered, mayHaveHappened: false)
                guard rounds.mayRetryWithoutMajority() else { throw error }
                try await self.pause(&rounds, orThrow: error)
            }
        }
    }

    /// Commits the current value again, at a new ballot.
    func recommit(
        _ key: RegisterKey,
        generation: UInt64,
        _ rounds: inout Rounds
    ) async throws(RegisterError) -> RegisterState {
        while true {
            if let committed = try await self.recommitOnce(
                key,
                prepared: try await self.prepare(key, &rounds),
                generation: generation,
                rounds: &rounds
            ) {
                return committed
            }
            try await self.pause(&rounds, orThrow: .contended)
        }
    }

    /// Prepares a ballot and commits the current value again, once.
    ///
    /// - Returns: nil if another proposer has a higher ballot.
    func prepareAndRecommitOnce(
        _ key: RegisterKey,
        generation: UInt64,
        rounds: inout Rounds
    ) async throws(RegisterError) -> RegisterState? {
        switch try await self.prepareOnce(key, rounds: &rounds) {
        case .prepared(let prepared):
            return try await self.recommitOnce(key, prepared: prepared, generation: generation, rounds: &rounds)
        case .conflict: return nil
        case .noMajority(let needed, let answered):
            guard rounds.mayRetryWithoutMajority() else {
                throw .unavailable(needed: needed, answered: answered, mayHaveHappened: false)
            }
            return nil
        }
    }

    /// Commits the base of a prepared ballot again, once.
    ///
    /// - Returns: nil if another proposer has a higher ballot, or too few replicas have replied.
    private func recommitOnce(
        _ key: RegisterKey,
        prepared: PreparedBallot,
        generation: UInt64,
        rounds: inout Rounds
    ) async throws(RegisterError) -> RegisterState? {
        let group = prepared.group
        let replies = await self.replicas.gather(
            .accept(prepared.ballot, prepared.recommitValue, generation: prepared.isChosen ? .max : generation),
            about: key,
            of: group,
            RoundOptions(stragglerTimeout: Self.roundStragglerTimeout)
        ) { AcceptTally($0, of: group).isDecided }
        let tally = AcceptTally(replies, of: group)
        rounds.saw(tally.newest)
        switch tally.round {
        case .accepted:
            return RegisterState(ballot: prepared.ballot, value: prepared.recommitValue)
        case .conflict: return nil
        case .fenced(let leastGeneration):
            throw .fenced(generation: leastGeneration)
        case .noMajority(let needed, let answered):
            let error = RegisterError.unavailable(needed: needed, answered: answered, mayHaveHappened: false)
            guard !rounds.isOver(at: self.replicas.uptime) else { throw error }
            return nil
        }
    }

    /// Pauses before the next round, unless the deadline has passed.
    func pause(_ rounds: inout Rounds, orThrow error: RegisterError) async throws(RegisterError) {
        guard !rounds.isOver(at: self.replicas.uptime) else { throw error }
        await self.pause(&rounds)
    }

    /// Pauses before the next round (backoff).
    func pause(_ rounds: inout Rounds) async {
        await self.replicas.pause(upTo: rounds.pause(now: self.replicas.uptime))
        rounds.resume(at: self.replicas.uptime)
    }
}
