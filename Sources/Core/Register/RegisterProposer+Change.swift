package import StoreModel

extension RegisterProposer {
    private typealias Progress = ChangeProgress<CombinedChange>

    /// Commits several changes of the register at once: prepare and accept, ballot after ballot.
    ///
    /// An error applies to all of them. Changes without a result in the outcome were not part of the committed
    /// proposal, and had no effect.
    ///
    /// - Parameters:
    ///   - key: The register.
    ///   - operation: The id of this call; never reused.
    ///   - generation: The bucket's generation that all of them carry.
    ///   - options: See ``ChangeOptions``.
    ///   - change: The changes.
    ///   - beforeAccept: Receives the ballot and the outcome of each proposal just before it is sent. The changes with
    ///     the returned indices are withdrawn, now and for all later attempts; they take effect only if an earlier
    ///     attempt does.
    /// - Returns: the result of all changes or of some.
    package func change(
        _ key: RegisterKey,
        operation: OperationID,
        generation: UInt64,
        _ options: ChangeOptions,
        _ change: CombinedChange,
        beforeAccept: (Ballot, CombinedChange.Outcome) async -> Set<Int>
    ) async -> CombinedResult {
        var progress = Progress(change, key: key, operation: operation, generation: generation)
        var given = options.prepared
        var rounds = Rounds(
            now: self.replicas.uptime,
            deadline: options.deadline,
            above: given?.ballot ?? .zero,
            absenceTrust: self.absenceTrust
        )
        do throws(RegisterError) {
            while true {
                if let completion = try self.giveUp(
                    &progress,
                    rounds: &rounds,
                    options: options,
                    hasBallot: given != nil
                ) {
                    return CombinedResult(completion, lost: rounds.lost)
                }
                guard let prepared = try await self.ballot(for: progress, given: &given, &rounds) else { continue }
                let proposal: Proposal
                switch await self.step(&progress, rounds: &rounds, prepared: prepared, options: options, beforeAccept) {
                case .finish(let completion):
                    return CombinedResult(completion, lost: rounds.lost)
                case .retry(let unused):
                    given = unused
                    continue
                case .accept(let next): proposal = next
                }
                let group = prepared.group
                let replies = await self.replicas.gather(
                    .accept(prepared.ballot, proposal.value, generation: proposal.generation, next: proposal.next),
                    about: key,
                    of: group,
                    RoundOptions(stragglerTimeout: Self.roundStragglerTimeout)
                ) { AcceptTally($0, of: group).isCertain }
                let tally = AcceptTally(replies, of: group)
                rounds.saw(tally.newest)
                if tally.isRefusedByAll { progress.refused(at: prepared.ballot) }
                switch tally.round {
                case .accepted: return CombinedResult(proposal.completion, lost: rounds.lost)
                case .fenced(let least):
                    progress.refuse(.error(.fenced(generation: least)))
                    if progress.hasSent, let newer = await options.generationBehindFence?(least) {
                        progress.resolve(under: newer)
                        continue
                    }
                case .conflict:
                    rounds.lose(at: self.replicas.uptime)
                    if let completion = try await self.resolve(&progress, rounds: rounds) {
                        return CombinedResult(completion, lost: rounds.lost)
                    }
                case .noMajority: break
                }
                await self.pause(&rounds)
            }
        } catch { return CombinedResult(result: .failure(error), lost: rounds.lost) }
    }

    /// The use of a prepared ballot.
    private enum Step {
        case accept(Proposal)
        case finish(Progress.Completion)
        /// Begin another attempt: with this ballot, which was not used, or with a new one.
        case retry(PreparedBallot?)
    }

    /// Decides the use of a prepared ballot, and withdraws the changes that `beforeAccept` returns.
    ///
    /// If the base's last change is the caller's last one (``ChangeOptions/ownLastOperation``), the accept also
    /// promises a ballot for the caller's next change.
    private func step(
        _ progress: inout Progress,
        rounds: inout Rounds,
        prepared: PreparedBallot,
        options: ChangeOptions,
        _ beforeAccept: (Ballot, CombinedChange.Outcome) async -> Set<Int>
    ) async -> Step {
        switch progress.step(prepared, canTrustAbsence: rounds.canTrustAbsence(at: self.replicas.uptime)) {
        case .finish(let completion): return .finish(completion)
        case .prepare(let above):
            rounds.saw(above)
            return .retry(nil)
        #if INJECTED_BUGS
        case .recommit(_, _, let completion) where self.replicas.skipsRecommits:
            return .finish(completion)
        #endif
        case .recommit(let value, let generation, let completion):
            return .accept(Proposal(value: value, generation: generation, completion: completion))
        case .propose(let value, let nextAbove, let outcome):
            let withdrawn = await beforeAccept(prepared.ballot, outcome)
            guard withdrawn.isEmpty else {
                assert(withdrawn.allSatisfy { outcome[$0] != nil }, "Only changes in the proposal are withdrawn.")
                let rest = progress.change.without(withdrawn)
                if rest.isEmpty {
                    progress.refuse(.withdrawn)
                    return .retry(nil)
                }
                progress.replace(with: rest)
                return .retry(prepared)
            }
            progress.sent(at: prepared.ballot, value, outcome)
            let followsOwnChange =
                options.ownLastOperation != nil && prepared.value?.recentOperations.last == options.ownLastOperation
            return .accept(
                self.proposal(
                    of: value,
                    outcome,
                    at: prepared,
                    for: progress,
                    nextAbove: followsOwnChange ? nextAbove : nil
                )
            )
        }
    }

    /// The result of an operation that may not try another ballot; nil if it may.
    ///
    /// After its deadline an operation that may have an effect goes on to find that out, for at most
    /// ``Rounds/resolveMax`` rounds.
    private func giveUp(
        _ progress: inout Progress,
        rounds: inout Rounds,
        options: ChangeOptions,
        hasBallot: Bool
    ) throws(RegisterError) -> Progress.Completion? {
        assert(options.lostMax.map { $0 > 0 } ?? true, "At least one attempt may be lost.")
        if rounds.isOver(at: self.replicas.uptime) {
            progress.refuse(.error(.contended))
        }
        if let refusal = progress.refusal {
            guard progress.hasSent else { return .refused(refusal) }
            guard rounds.mayResolve() else { throw .unknownOutcome }
        } else if options.yields(after: rounds.lost), !progress.hasSent, !hasBallot {
            return .refused(.error(.contended))
        }
        return nil
    }

    /// A value to be sent, and the result if a majority accepts it.
    private struct Proposal {
        let value: RegisterValue
        let generation: UInt64
        var next: Ballot?
        let completion: Progress.Completion
    }

    /// The proposal of an operation's effect.
    ///
    /// With `nextAbove` the accept also promises a ballot above it for the caller's next change.
    private func proposal(
        of value: RegisterValue,
        _ outcome: CombinedChange.Outcome,
        at prepared: PreparedBallot,
        for progress: Progress,
        nextAbove: Ballot?
    ) -> Proposal {
        let state = RegisterState(ballot: prepared.ballot, value: value)
        let next = nextAbove.flatMap {
            self.promise(progress.key, after: state, above: $0, of: prepared.group)
        }
        assert(next.map { $0.ballot > prepared.ballot } ?? true, "The next ballot lies above.")
        return Proposal(
            value: value,
            generation: progress.generation,
            next: next?.ballot,
            completion: .done(Changed(outcome: outcome, state: state, name: value.recentOperations.last, next: next))
        )
    }

    /// The ballot that is promised for the change after `state`, valid once `state` is accepted; nil if no higher
    /// ballot exists.
    private func promise(
        _ key: RegisterKey,
        after state: RegisterState,
        above: Ballot,
        of group: ReplicaGroup
    ) -> PreparedBallot? {
        let least = max(state.ballot, above)
        guard least.round < Ballot.highestRound else { return nil }
        let ballot = self.replicas.ballot(above: least, for: key)
        precondition(ballot > above, "A new ballot lies above the one that the next change needs.")
        return PreparedBallot(
            ballot: ballot,
            accepted: state.ballot,
            value: state.value,
            isChosen: true,
            isFresh: false,
            group: group
        )
    }

    /// Finds out at once whether accepts that lost to other proposers took effect.
    ///
    /// During pauses and lost rounds other proposers may make more changes than a value's recent operations hold: then
    /// it could not be found out any more whether an accept was completed.
    ///
    /// - Returns: the result of the operation, if an attempt took effect.
    private func resolve(_ progress: inout Progress, rounds: Rounds) async throws(RegisterError) -> Progress.Completion?
    {
        var newest = Ballot.zero
        var unchanged = 0
        for read in 0..<Self.resolvingReadsMax where progress.hasSent {
            let tally = try await self.readOnce(progress.key)
            guard tally.isQuorum else { return nil }
            let seen = tally.newest?.ballot ?? .zero
            (newest, unchanged) = (seen, seen == newest ? unchanged + 1 : 0)
            if let chosen = tally.agreed {
                let completion = progress.resolve(
                    from: chosen,
                    canTrustAbsence: rounds.canTrustAbsence(at: self.replicas.uptime)
                )
                if completion != nil || !progress.hasSent { return completion }
            }
            // No proposer is active: the one with the higher promise has ended, or keeps it for later.
            guard unchanged < Self.unchangedReadsMax else { return nil }
            await self.replicas.pause(upTo: read < 8 ? Self.readStragglerTimeout : .milliseconds(16))
        }
        return nil
    }

    /// Maximum number of reads after a lost accept, until the other proposers have committed a value: within a third of
    /// a second if reads are quick.
    private static var resolvingReadsMax: Int { 48 }

    /// Reads in a row without a new ballot after which the operation continues.
    private static var unchangedReadsMax: Int { 8 }

    /// The ballot for the next attempt: the given one, unless the layout has changed, or a new one; nil if this round
    /// did not get one.
    private func ballot(
        for progress: Progress,
        given: inout PreparedBallot?,
        _ rounds: inout Rounds
    ) async throws(RegisterError) -> PreparedBallot? {
        if let prepared = given {
            given = nil
            if !self.hasMoved(progress.key, from: prepared.group) { return prepared }
        }
        switch try await self.prepareOnce(progress.key, rounds: &rounds) {
        case .prepared(let prepared):
            return prepared
        case .noMajority(let needed, let answered):
            guard rounds.mayRetryWithoutMajority() else {
                throw .unavailable(needed: needed, answered: answered, mayHaveHappened: progress.hasSent)
            }
        case .conflict:
            rounds.lose(at: self.replicas.uptime)
        }
        await self.pause(&rounds)
        return nil
    }
}
