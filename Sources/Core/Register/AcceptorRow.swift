package import StoreModel

/// Paxos acceptor: the ballot that one replica has promised, and the value that it has accepted, for one register.
///
/// Promises and values change only here. The caller makes the new row durable *before* it sends the reply: a reply is a
/// promise about the disk. A promise may stay in memory instead if the caller restores it after a restart, or a higher
/// one (``promising(_:)``). A register without a row behaves like ``init()``; the floor of its partition (the low-water
/// mark of promises) replaces the promises of erased rows.
///
///     promised ballot | accepted ballot | value, unless the accepted ballot is zero
///
/// Source: docs/protocol/registers.md, "Acceptor".
package struct AcceptorRow: Hashable, Sendable, BinaryRecord {
    /// The highest promised ballot: proposals below it are refused.
    ///
    /// Zero if nothing was promised.
    package private(set) var promised: Ballot
    /// The ballot of ``value``.
    ///
    /// Zero if nothing was accepted.
    package private(set) var accepted: Ballot
    /// Not `?`, whose implicit nil makes initializers copy the struct.
    package private(set) var value: Optional<RegisterValue>

    /// The row of an absent register.
    package init() {
        self.promised = .zero
        self.accepted = .zero
        self.value = nil
    }

    /// Promises `ballot` if it is above every ballot promised and accepted, and above the floor.
    package mutating func prepare(_ ballot: Ballot, floor: Ballot) -> RegisterReply {
        let newest = self.newest(floor: floor)
        guard ballot > newest else { return .conflict(newest: newest) }
        self.promised = ballot
        self.checkInvariants()
        assert(!self.mustAwaitFloor(ballot), "An accept at a promised ballot need not wait for the floor.")
        return .promised(accepted: self.accepted, value: self.value)
    }

    /// Accepts `value`, unless a higher ballot was promised, accepted or erased, or the fence forbids it.
    ///
    /// Idempotent. Two values for one ballot break the protocol: the second is refused.
    ///
    /// `next` is promised together with the accept, so that the same proposer can skip the prepare of its next change.
    /// The reply `accepted` covers both, so a repeated accept renews the promise, too.
    package mutating func accept(
        _ ballot: Ballot,
        _ value: RegisterValue,
        generation: UInt64,
        next: Ballot? = nil,
        rules: AcceptorRules
    ) -> RegisterReply {
        assert(next.map { $0 > ballot } ?? true, "The next promised ballot lies above the accepted one.")
        let newest = self.newest(floor: rules.floor)
        if ballot == self.accepted, ballot != .zero {
            guard value == self.value else { return .conflict(newest: newest) }
            self.promised = max(self.promised, next ?? ballot)
            self.checkInvariants()
            return .accepted
        }
        guard ballot >= newest, ballot > self.accepted, ballot > .zero else {
            return .conflict(newest: newest)
        }
        // With nothing accepted the floor itself is refused, too: it may be the ballot of an erased row.
        guard self.accepted != .zero || ballot > rules.floor else {
            return .conflict(newest: newest)
        }
        guard generation >= rules.leastGeneration else {
            return .fenced(generation: rules.leastGeneration)
        }
        self.promised = max(ballot, next ?? ballot)
        self.accepted = ballot
        self.value = value
        self.checkInvariants()
        assert(self.promised >= newest, "A promise is never taken back.")
        return .accepted
    }

    /// Whether an accept must wait until this replica knows the floor of its partition: the replica has joined recently
    /// and has no row.
    ///
    /// A ballot that this replica has promised was prepared at the old replicas, too, and they know what was erased.
    /// The accept that creates a register has no prepare; without the floor the replica cannot tell it from a delayed
    /// accept of an erased row.
    package func mustAwaitFloor(_ ballot: Ballot) -> Bool {
        self.accepted == .zero && self.promised != ballot
    }

    /// Returns the accepted ballot and value.
    ///
    /// Promises stay as they are. `known` is the ballot of a conditional read.
    package func read(unless known: Ballot? = nil) -> RegisterReply {
        self.accepted == known ? .unchanged : .row(accepted: self.accepted, value: self.value)
    }

    /// Reads the accepted ballot of a row's binary form, and not its value.
    package static func accepted(in reader: inout ByteReader) throws(RecordError) -> Ballot {
        _ = try Ballot(from: &reader)
        return try Ballot(from: &reader)
    }

    /// Erases a tombstone that every replica has accepted at `tombstone`; the partition's floor takes over its promise.
    ///
    /// Refused if another value was accepted or a higher ballot promised: that promise would be lost with the row. The
    /// caller makes the removal of the row and the new floor durable *together*. Idempotent.
    package mutating func erase(_ tombstone: Ballot, floor: inout Ballot) -> RegisterReply {
        if self.accepted == .zero, tombstone <= floor { return .erased }
        guard self.accepted == tombstone, tombstone > .zero, self.value?.isTombstone == true, self.promised <= tombstone
        else { return .conflict(newest: self.newest(floor: floor)) }
        self = AcceptorRow()
        floor = max(floor, tombstone)
        return .erased
    }

    /// The replacement for a corrupt row; nil if `ballot` is too low.
    ///
    /// The accepted value is not lost: the other replicas know every chosen value, and a majority of them has chosen
    /// `value` at `ballot` without this replica. The promise is lost, and the others cannot tell it: a proposer may
    /// still rely on a promise above all of theirs. But this replica has promised nothing in round `ceiling` or above,
    /// so a `ballot` of that round or a later one keeps every promise that it has ever made.
    package static func repaired(at ballot: Ballot, _ value: RegisterValue, ceiling: UInt64) -> AcceptorRow? {
        guard ballot.round >= ceiling, ballot > .zero else { return nil }
        var row = AcceptorRow()
        row.promised = ballot
        row.accepted = ballot
        row.value = value
        row.checkInvariants()
        return row
    }

    /// The row with its value in another form: whole, or with a detached segment list.
    package func with(_ value: RegisterValue) -> AcceptorRow {
        assert(value.changeNumber == self.value?.changeNumber, "Another form is not another change.")
        assert(value.recentOperations == self.value?.recentOperations, "Every form has the same recent operations.")
        var row = self
        row.value = value
        row.checkInvariants()
        return row
    }

    /// The row with a promise that it lacks, unless its own is higher.
    package func promising(_ ballot: Ballot) -> AcceptorRow {
        var row = self
        row.promised = max(self.promised, ballot)
        row.checkInvariants()
        return row
    }

    /// Whether the row must be stored: it has a value, or a promise above the floor.
    package func isNeeded(floor: Ballot) -> Bool {
        self.accepted != .zero || self.promised > floor
    }

    /// The highest ballot seen: a lower one is refused.
    private func newest(floor: Ballot) -> Ballot {
        let seen = max(self.promised, self.accepted)
        return self.accepted == .zero ? max(seen, floor) : seen
    }

    package func checkInvariants() {
        precondition((self.accepted == .zero) == (self.value == nil), "A value has a ballot.")
        precondition(self.promised >= self.accepted, "An accepted ballot is promised, too.")
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let promised = try Ballot(from: &reader)
        let accepted = try Ballot(from: &reader)
        guard promised >= accepted else { throw .invalid("accepted above promised") }
        let value = accepted == .zero ? nil : try RegisterValue(from: &reader)
        self.init(promised: promised, accepted: accepted, value: value)
    }

    private init(promised: Ballot, accepted: Ballot, value: RegisterValue?) {
        self.promised = promised
        self.accepted = accepted
        self.value = value
    }

    package func encode(into writer: inout ByteWriter) {
        self.promised.encode(into: &writer)
        self.accepted.encode(into: &writer)
        self.value?.encode(into: &writer)
    }
}

/// The floor and the fence that apply to accepts on one register.
package struct AcceptorRules: Hashable, Sendable {
    /// What a register without a row has promised.
    package var floor: Ballot
    /// The least generation that the fence of the object's bucket allows; 0 without a fence.
    package var leastGeneration: UInt64

    package init(floor: Ballot = .zero, leastGeneration: UInt64 = 0) {
        self.floor = floor
        self.leastGeneration = leastGeneration
    }
}
