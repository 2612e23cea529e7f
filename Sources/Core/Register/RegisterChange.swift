package import StoreModel

/// A change of one register as data: a pure function from the old value to the new one.
///
/// The proposer evaluates it again for each ballot, on the value found there; the same arguments must give the same
/// decision. One operation id belongs to one change.
package protocol RegisterChange: Sendable {
    associatedtype Outcome: Sendable

    /// Decides the new value at `ballot`.
    ///
    /// `value` is nil if the register has no row; for clients that is the same as a tombstone (``RegisterValue/body``
    /// nil). An error means that the record cannot be decoded: nothing is written.
    func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome>

    /// What a write with this outcome has done to an object, in order (rule FEED-2).
    func effects(of outcome: Outcome) -> [ObjectEffect]

    /// What a write with this outcome has done for replication; nil if the target never follows it.
    func replicationEffect(of outcome: Outcome) -> ReplicationEffect?
}

extension RegisterChange {
    package func effects(of outcome: Outcome) -> [ObjectEffect] { [] }

    package func replicationEffect(of outcome: Outcome) -> ReplicationEffect? { nil }
}

/// The decision of a change on the value that it was evaluated on.
package enum ChangeDecision<Outcome: Sendable>: Sendable {
    /// Write the record; a nil body writes a tombstone.
    ///
    /// The proposer adds history and ballot. The next change will need a ballot above `nextAbove`, for example a
    /// ceiling in the record: the ballot promised for it lies there. Without `requests` the value keeps its recent
    /// requests.
    case write(body: [UInt8]?, hasGarbage: Bool, nextAbove: Ballot = .zero, requests: RecentRequests? = nil, Outcome)
    /// Write nothing: there is nothing to do, or a condition is false.
    case keep(Outcome)
    /// Try again above this ballot, for example the ceiling of a reference that the change drops.
    case retry(above: Ballot)

    /// Returns this decision with its outcome transformed.
    package func map<Other>(_ transform: (Outcome) -> Other) -> ChangeDecision<Other> {
        switch self {
        case .write(let body, let hasGarbage, let nextAbove, let requests, let outcome):
            .write(body: body, hasGarbage: hasGarbage, nextAbove: nextAbove, requests: requests, transform(outcome))
        case .keep(let outcome): .keep(transform(outcome))
        case .retry(let ceiling): .retry(above: ceiling)
        }
    }
}

/// The result of a committed change, or of one that was not needed.
package struct Changed<Outcome: Sendable>: Sendable {
    package let outcome: Outcome
    /// A state that was chosen, with the effect of the change.
    ///
    /// Other changes may have followed since.
    package let state: RegisterState
    /// The id of the change's own proposal in the recent operations, if that proposal made ``state``.
    package let name: OperationID?
    /// A ballot that a majority has promised for the next change, if it was requested.
    package let next: PreparedBallot?

    package init(outcome: Outcome, state: RegisterState, name: OperationID? = nil, next: PreparedBallot? = nil) {
        assert(next.map { $0.accepted == state.ballot } ?? true, "The next change builds on this one.")
        assert(next == nil || name != nil, "Only a committed change has a promise for the next one.")
        assert(
            name.map { $0 == state.value?.recentOperations.last } ?? true,
            "The change is the last of the recent operations."
        )
        self.outcome = outcome
        self.state = state
        self.name = name
        self.next = next
    }
}

extension Changed: Equatable where Outcome: Equatable {}

/// A chosen pair of ballot and value.
package struct RegisterState: Hashable, Sendable {
    /// Zero if the register has no row.
    package let ballot: Ballot
    /// Nil if the register has no row; a value without a body is a tombstone.
    package let value: RegisterValue?

    package init(ballot: Ballot, value: RegisterValue?) {
        precondition((ballot == .zero) == (value?.changeNumber == nil), "A value has a ballot.")
        self.ballot = ballot
        self.value = value
    }

    /// The record's bytes; nil without a row and for a tombstone.
    package var body: [UInt8]? { self.value?.body }
}

/// A ballot that a majority has promised, with the highest value that the promises showed.
///
/// It can be kept for a later change (multi-Paxos): then ``isFresh`` is false. A ballot stands for one value: use it
/// for one change at most.
package struct PreparedBallot: Hashable, Sendable {
    package let ballot: Ballot
    /// The highest accepted ballot in the replies; zero if there is no row.
    package let accepted: Ballot
    /// The value of ``accepted``: the base of the change.
    package let value: RegisterValue?
    /// Whether a majority showed this very ballot, or no row: the base is chosen already.
    package let isChosen: Bool
    /// Whether the promise was received by the operation that uses it.
    ///
    /// A ballot kept from an earlier operation may have been overtaken by a higher one since. If an accept at it
    /// succeeds, it was not; a result without a write cannot rely on it.
    package let isFresh: Bool
    /// The replicas that have promised: the ballot is valid for an accept by this group only.
    package let group: ReplicaGroup

    package init(
        ballot: Ballot,
        accepted: Ballot,
        value: RegisterValue?,
        isChosen: Bool,
        isFresh: Bool = true,
        group: ReplicaGroup
    ) {
        precondition(ballot > accepted, "A promised ballot lies above the accepted one.")
        precondition((accepted == .zero) == (value == nil), "A value has a ballot.")
        self.ballot = ballot
        self.accepted = accepted
        self.value = value
        self.isChosen = isChosen
        self.isFresh = isFresh
        self.group = group
    }

    /// This ballot marked as not fresh, for use by a later operation.
    package var asCached: PreparedBallot {
        PreparedBallot(
            ballot: self.ballot,
            accepted: self.accepted,
            value: self.value,
            isChosen: self.isChosen,
            isFresh: false,
            group: self.group
        )
    }

    /// Whether the base was chosen during this operation, so that a result without a write may rely on it.
    package var isEvidence: Bool { self.isChosen && self.isFresh }
    /// The state if the change writes nothing.
    var base: RegisterState { RegisterState(ballot: self.accepted, value: self.value) }
    /// The value that a recommit writes: the base, or a tombstone without history if there is no row.
    package var recommitValue: RegisterValue { self.value ?? .void }
}

/// The outcome of a creation without a prepare.
package enum CreateOutcome: Hashable, Sendable {
    case created
    /// No majority can accept it any more, and no replica has confirmed it.
    case refused
    /// Fewer than a majority have confirmed it.
    ///
    /// A read of the register finds out, and completes the creation if a replica has it.
    case unknown
}

extension RegisterValue {
    /// A tombstone without history, for a register that had no row.
    static let void = RegisterValue(changeNumber: 0, recentOperations: [], body: nil, hasGarbage: false)

    /// The value after one more change.
    static func following(
        _ base: RegisterValue?,
        operation: OperationID,
        body: [UInt8]?,
        hasGarbage: Bool,
        requests: RecentRequests? = nil
    ) -> RegisterValue {
        RegisterValue(
            changeNumber: (base?.changeNumber ?? 0) + 1,
            recentOperations: ((base?.recentOperations ?? []) + [operation]).suffix(Limit.recentOperations),
            body: body,
            hasGarbage: hasGarbage,
            recentRequests: requests ?? base?.recentRequests ?? RecentRequests()
        )
    }

    /// The first value of a register, for creations without a prepare.
    package static func first(body: [UInt8], operation: OperationID) -> RegisterValue {
        .following(nil, operation: operation, body: body, hasGarbage: false)
    }
}
