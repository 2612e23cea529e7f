package import StoreModel

/// Multi-Paxos proposer: reads and changes registers, linearizable under any failure of replicas and messages.
///
/// It has no state: any number of proposers may work on one register at once. Source: docs/protocol/registers.md.
package struct RegisterProposer<Replicas: RegisterReplicas>: Sendable {
    /// Time after which an operation gives up.
    package static var defaultDeadline: Duration { .seconds(10) }

    package let replicas: Replicas
    /// How long a missing row proves that an operation had no effect.
    ///
    /// Far below the age at which the row of a tombstone may be erased.
    package let absenceTrust: Duration

    package init(replicas: Replicas, absenceTrust: Duration = .seconds(60)) {
        assert(absenceTrust >= .zero, "A time is not negative.")
        self.replicas = replicas
        self.absenceTrust = absenceTrust
    }

    /// Prepares a ballot above `after`: a majority promises it.
    ///
    /// May be called before the change is known, to save the round trip later; if the promise is overtaken by then, the
    /// change takes another round.
    ///
    /// - Throws: `contended` after too many conflicts, `unavailable` without a majority. Nothing is written.
    package func prepare(
        _ key: RegisterKey,
        after: Ballot = .zero,
        deadline: Duration = Self.defaultDeadline
    ) async throws(RegisterError) -> PreparedBallot {
        var rounds = Rounds(now: self.replicas.uptime, deadline: deadline, above: after)
        let prepared = try await self.prepare(key, &rounds)
        assert(prepared.ballot > after, "The prepared ballot lies above the given one.")
        return prepared
    }

    /// Prepares a new ballot, once; nil if no majority has promised it.
    package func prepareOnce(_ key: RegisterKey) async -> PreparedBallot? {
        var rounds = Rounds(now: self.replicas.uptime, deadline: Self.defaultDeadline, above: .zero)
        do throws(RegisterError) {
            guard case .prepared(let prepared) = try await self.prepareOnce(key, rounds: &rounds) else { return nil }
            return prepared
        } catch {
            // There is no layout yet: the change that follows says so.
            return nil
        }
    }

    /// Changes the register, or finds that there is nothing to do: one change on its own.
    ///
    /// - Parameters:
    ///   - key: The register.
    ///   - operation: The id of this call; never reused.
    ///   - generation: The bucket's generation that the caller has read; 0 for registers without one.
    ///   - prepared: A ballot prepared earlier and not used yet.
    ///   - deadline: See ``ChangeOptions/deadline``.
    ///   - ownLastOperation: See ``ChangeOptions/ownLastOperation``.
    ///   - change: The change; see ``RegisterChange``.
    /// - Returns: The outcome of the change, and the chosen state that it applies to.
    /// - Throws: `contended`, `fenced` and `damaged`: the change had no effect. `unavailable` says whether it may have
    ///   one.
    package func change<Change: RegisterChange>(
        _ key: RegisterKey,
        operation: OperationID,
        generation: UInt64,
        from prepared: PreparedBallot? = nil,
        deadline: Duration = Self.defaultDeadline,
        ownLastOperation: OperationID? = nil,
        _ change: Change
    ) async throws(RegisterError) -> Changed<Change.Outcome> {
        let end = await self.change(
            key,
            operation: operation,
            generation: generation,
            ChangeOptions(prepared: prepared, deadline: deadline, ownLastOperation: ownLastOperation),
            CombinedChange([change])
        ) { _, _ in [] }
        guard let changed = try end.result.get() else {
            preconditionFailure("Only `beforeAccept` withdraws a change.")
        }
        switch changed.outcome[0] {
        case .wrote(let outcome)?, .kept(let outcome)?:
            guard let outcome = outcome as? Change.Outcome else {
                preconditionFailure("A change has outcomes of one type.")
            }
            return Changed(outcome: outcome, state: changed.state, name: changed.name, next: changed.next)
        case .damaged?, nil: throw .damaged(key)
        }
    }

    /// Commits the current value again at a fresh ballot, and so proves that it is current.
    ///
    /// Without a row it writes a tombstone. `generation` is as in ``change(_:operation:generation:from:deadline:_:)``.
    package func recommit(
        _ key: RegisterKey,
        generation: UInt64,
        above: Ballot = .zero,
        deadline: Duration = Self.defaultDeadline
    ) async throws(RegisterError) -> RegisterState {
        var rounds = Rounds(now: self.replicas.uptime, deadline: deadline, above: above)
        let committed = try await self.recommit(key, generation: generation, &rounds)
        assert(committed.ballot > above, "A recommit lies above the given ballot.")
        return committed
    }

    /// Creates a register with one accept at its creation ballot; no other accept goes without a prepare.
    ///
    /// Replicas that have a newer layout ignore the accept. It is then sent again, under at most `layoutsMax` layouts
    /// in all.
    ///
    /// - Precondition: no other proposer ever uses `creationBallot` or a lower ballot.
    package func create(
        _ key: RegisterKey,
        at creationBallot: Ballot,
        _ value: RegisterValue,
        layoutsMax: Int = 1
    ) async throws(RegisterError) -> CreateOutcome {
        assert(creationBallot > .zero, "A value has a ballot.")
        assert(value.changeNumber <= 1, "A creation is the first change.")
        var isUncertain = false
        for _ in 0..<layoutsMax {
            let group = try self.replicas.group(of: key)
            let replies = await self.replicas.gather(
                .accept(creationBallot, value, generation: 0),
                about: key,
                of: group,
                RoundOptions()
            ) { AcceptTally($0, of: group).isDecided }
            let tally = AcceptTally(replies, of: group)
            if tally.isChosen { return .created }
            isUncertain = isUncertain || !tally.accepted.isEmpty || !tally.isDecided
            guard self.hasMoved(key, from: group) else { break }
        }
        return isUncertain ? .unknown : .refused
    }

    /// Whether the nodes that have accepted a value under `epoch` are a quorum of the register.
    ///
    /// False also if the layout has changed since.
    package func isChosen(_ key: RegisterKey, by acceptors: [NodeID], under epoch: UInt64) -> Bool {
        guard let group = try? self.replicas.group(of: key), group.epoch == epoch else { return false }
        return group.quorum.isMet(by: acceptors.compactMap { group.members.firstIndex(of: $0) })
    }

    /// Whether the register has another layout than this group by now.
    func hasMoved(_ key: RegisterKey, from group: ReplicaGroup) -> Bool {
        // Without a layout there is no group at all.
        (try? self.replicas.group(of: key).epoch) != group.epoch
    }
}
