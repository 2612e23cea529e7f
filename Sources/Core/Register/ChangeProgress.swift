import StoreModel

/// Paxos proposer, pure part: decides what one operation proposes at each ballot, and its result.
///
/// Input: the promises of a majority, and the outcome of each accept. Three rules:
/// 1. After a conflict another proposer may have completed the operation: its attempts are searched
///   in the value's recent operations.
/// 2. After an accept was sent, every result but success waits for a commit at a higher ballot,
///   because a later proposer may still adopt a value that only a minority has accepted.
/// 3. A base that only a minority has shown is adopted under the generation of the operation, which
///   the fence checks.
///
/// Source: docs/protocol/registers.md, "Changes".
struct ChangeProgress<Change: RegisterChange> {
    /// Maximum number of accepts of one operation that are remembered; no further one is sent.
    static var attemptsMax: Int { 1_000 }

    /// An accept that was sent with the operation's effect.
    struct Attempt {
        /// The attempt's id in ``RegisterValue/recentOperations``.
        ///
        /// Two attempts can have different outcomes, and other proposers may complete either.
        let name: OperationID
        let ballot: Ballot
        let changeNumber: UInt64
        let outcome: Change.Outcome
        /// Every replica has refused the accept, and refuses it from now on.
        var isRefused = false
    }

    /// Why the operation sends no further accept with its effect.
    enum Refusal: Equatable {
        case error(RegisterError)
        /// All changes of the operation were withdrawn before an accept.
        case withdrawn
    }

    /// The result of the operation.
    enum Completion {
        case done(Changed<Change.Outcome>)
        case refused(Refusal)
    }

    /// The use of a prepared ballot.
    enum Step {
        /// Propose the value with the effect; call ``sent(at:_:_:)`` first.
        ///
        /// The ballot promised for the next change, if any, lies above `nextAbove`.
        case propose(RegisterValue, nextAbove: Ballot, Change.Outcome)
        /// Commit the base again; the result is valid once a majority has accepted.
        case recommit(RegisterValue, generation: UInt64, Completion)
        case finish(Completion)
        case prepare(above: Ballot)
    }

    private(set) var change: Change
    let key: RegisterKey
    let operation: OperationID
    private(set) var generation: UInt64
    /// Attempts that another proposer may still complete.
    private(set) var attempts: [Attempt] = []
    private var attemptsMade = 0
    private(set) var refusal: Refusal?

    init(_ change: Change, key: RegisterKey, operation: OperationID, generation: UInt64) {
        self.change = change
        self.key = key
        self.operation = operation
        self.generation = generation
    }

    /// Whether a replica may have accepted the effect.
    var hasSent: Bool { self.attempts.contains { !$0.isRefused } }

    /// The first attempt has the operation's own id, the later ones the numbers after it.
    private var nextName: OperationID {
        OperationID(self.operation.number &+ UInt64(self.attemptsMade))
    }

    /// Stops the operation: from now on it only finds out whether it took effect.
    ///
    /// The first reason stays.
    mutating func refuse(_ reason: Refusal) {
        if self.refusal == nil { self.refusal = reason }
    }

    /// Finds out the outcome under a newer generation (rule B6 of docs/protocol/snapshots.md).
    mutating func resolve(under generation: UInt64) {
        assert(self.refusal != nil, "Nothing new is proposed under another generation.")
        self.generation = max(self.generation, generation)
    }

    /// Replaces the change for all further attempts.
    ///
    /// Attempts that were sent keep their outcomes.
    mutating func replace(with change: Change) {
        assert(self.refusal == nil, "A stopped operation proposes nothing more.")
        self.change = change
    }

    /// Records that the accept of a proposed value is about to be sent.
    mutating func sent(at ballot: Ballot, _ value: RegisterValue, _ outcome: Change.Outcome) {
        precondition(self.refusal == nil, "A stopped operation sends no accept.")
        precondition(self.attempts.last.map { $0.ballot < ballot } ?? true, "Ballots increase.")
        precondition(value.recentOperations.last == self.nextName, "An attempt carries its own id.")
        assert(self.attemptsMade < Self.attemptsMax, "Attempts are bounded.")
        assert(!self.attempts.contains { $0.name == self.nextName }, "Each attempt has its own id.")
        self.attempts.append(
            Attempt(name: self.nextName, ballot: ballot, changeNumber: value.changeNumber, outcome: outcome)
        )
        self.attemptsMade += 1
        if self.attemptsMade == Self.attemptsMax { self.refuse(.error(.contended)) }
    }

    /// Records that every replica has refused the accept at a ballot.
    mutating func refused(at ballot: Ballot) {
        for index in self.attempts.indices where self.attempts[index].ballot == ballot {
            self.attempts[index].isRefused = true
        }
    }

    /// Searches the attempts in a state that was chosen later.
    ///
    /// - Returns: the result, if an attempt took effect. Attempts below the chosen ballot without an effect cannot be
    ///   completed any more and are removed, as in ``step(_:canTrustAbsence:)``.
    mutating func resolve(from chosen: RegisterState, canTrustAbsence: Bool) -> Completion? {
        switch self.effect(chosen.value, canTrustAbsence: canTrustAbsence) {
        case .applied(let outcome): return .done(Changed(outcome: outcome, state: chosen))
        case .notApplied: self.attempts.removeAll { $0.ballot < chosen.ballot }
        case .unknown: break
        }
        return nil
    }

    /// Decides the use of a prepared ballot.
    ///
    /// `canTrustAbsence` is false once a row with the effect may have been created, deleted and erased since the
    /// operation began.
    mutating func step(_ prepared: PreparedBallot, canTrustAbsence: Bool) -> Step {
        assert(self.attempts.allSatisfy { $0.ballot < prepared.ballot }, "Ballots increase.")
        switch self.effect(prepared.value, canTrustAbsence: canTrustAbsence) {
        case .unknown:
            return .finish(.refused(.error(.unknownOutcome)))
        case .applied(let outcome):
            return self.end(prepared, isProven: prepared.isEvidence) {
                .done(Changed(outcome: outcome, state: $0))
            }
        case .notApplied:
            break
        }
        // A value chosen above an attempt, without its effect, ends the attempt as well as a commit of our own: every
        // later proposer builds on the chosen value.
        if prepared.isChosen { self.attempts.removeAll { $0.ballot < prepared.accepted } }
        let isProven = prepared.isEvidence && !self.hasSent
        if let refusal = self.refusal {
            return self.end(prepared, isProven: isProven) { _ in .refused(refusal) }
        }
        do throws(RecordError) {
            guard (prepared.value?.changeNumber ?? 0) < RegisterValue.highestChange else {
                throw .invalid("change number")
            }
            switch try self.change.apply(to: prepared.value, ballot: prepared.ballot) {
            case .write(let body, let hasGarbage, let nextAbove, let requests, let outcome):
                guard (body?.count ?? 0) <= Limit.registerValueBytes else {
                    throw .tooLong(bytes: body?.count ?? 0, limit: Limit.registerValueBytes)
                }
                let value = RegisterValue.following(
                    prepared.value,
                    operation: self.nextName,
                    body: body,
                    hasGarbage: hasGarbage,
                    requests: requests
                )
                return .propose(value, nextAbove: nextAbove, outcome)
            case .keep(let outcome):
                return self.end(prepared, isProven: isProven) {
                    .done(Changed(outcome: outcome, state: $0))
                }
            case .retry(let above):
                return .prepare(above: max(above, prepared.ballot))
            }
        } catch {
            self.refuse(.error(.damaged(self.key)))
            guard self.hasSent else { return .finish(.refused(.error(.damaged(self.key)))) }
            return self.end(prepared, isProven: isProven) { _ in
                .refused(.error(.damaged(self.key)))
            }
        }
    }

    /// Finishes at once if the base is proven to be current, otherwise with its commit at this ballot.
    private func end(_ prepared: PreparedBallot, isProven: Bool, _ completion: (RegisterState) -> Completion) -> Step {
        assert(!isProven || prepared.isEvidence, "A result without a write needs evidence.")
        if isProven { return .finish(completion(prepared.base)) }
        let committed = RegisterState(ballot: prepared.ballot, value: prepared.recommitValue)
        return .recommit(
            prepared.recommitValue,
            generation: prepared.isChosen ? .max : self.generation,
            completion(committed)
        )
    }

    /// The effect of the operation's attempts on a base.
    private enum Effect {
        case applied(Change.Outcome)
        case notApplied
        case unknown
    }

    /// Searches the operation's attempts in the recent operations of a base.
    ///
    /// An attempt that took effect is in the history at its change number, so it is among the last
    /// ``Limit/recentOperations`` operations unless as many changes have followed. At most one attempt took effect:
    /// each was proposed on a base without the others.
    private func effect(_ value: RegisterValue?, canTrustAbsence: Bool) -> Effect {
        let recentOperations = value?.recentOperations ?? []
        if let attempt = self.attempts.last(where: { recentOperations.contains($0.name) }) {
            return .applied(attempt.outcome)
        }
        let open = self.attempts.filter { !$0.isRefused }
        guard let oldest = open.map(\.changeNumber).min() else {
            // Another operation has used the id; the two cannot be told apart.
            return recentOperations.contains(self.operation) ? .unknown : .notApplied
        }
        guard canTrustAbsence else { return .unknown }
        let current = value?.changeNumber ?? 0
        return current < oldest + UInt64(Limit.recentOperations) ? .notApplied : .unknown
    }
}
