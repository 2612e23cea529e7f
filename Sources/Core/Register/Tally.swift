import StoreModel

/// The replies to one prepare.
struct PrepareTally {
    let group: ReplicaGroup
    /// Indices of the replicas that have promised.
    private(set) var promised: [Int] = []
    private(set) var refused: [Int] = []
    private(set) var newest = Ballot.zero
    private(set) var accepted = Ballot.zero
    private(set) var value: RegisterValue?
    /// Indices of the replicas that have accepted ``accepted``.
    private var holders: [Int] = []

    init(_ replies: [(replica: Int, reply: RegisterReply)], of group: ReplicaGroup) {
        self.group = group
        assert(group.quorum.areDistinct(replies.map(\.replica)), "A replica replies once.")
        for (replica, reply) in replies { self.add(reply, of: replica) }
        assert(Set(self.holders).isSubset(of: self.promised), "A promise shows the accepted ballot.")
    }

    private mutating func add(_ reply: RegisterReply, of replica: Int) {
        switch reply {
        case .promised(let accepted, let value):
            self.promised.append(replica)
            if self.promised.count == 1 || accepted > self.accepted {
                self.accepted = accepted
                self.value = value
                self.holders = [replica]
            } else if accepted == self.accepted {
                self.holders.append(replica)
            }
        case .conflict(let newest):
            self.refused.append(replica)
            self.newest = max(self.newest, newest)
        case .accepted, .fenced, .row, .corrupt, .erased, .detachedListMissing, .unchanged:
            break
        }
    }

    private var isPromised: Bool { self.group.quorum.isMet(by: self.promised) }

    /// Whether further replies cannot change the outcome of the round.
    var isDecided: Bool {
        self.isPromised || !self.group.quorum.canBeMet(without: self.refused)
    }

    func prepared(_ ballot: Ballot) -> PreparedBallot? {
        guard self.isPromised, self.accepted < ballot else { return nil }
        return PreparedBallot(
            ballot: ballot,
            accepted: self.accepted,
            value: self.value,
            isChosen: self.group.quorum.isMet(by: self.holders),
            group: self.group
        )
    }
}

/// The replies to one accept.
struct AcceptTally {
    let group: ReplicaGroup
    /// Indices of the replicas that have accepted the value.
    private(set) var accepted: [Int] = []
    private(set) var refused: [Int] = []
    private(set) var fenced: [Int] = []
    private(set) var newest = Ballot.zero
    private(set) var leastGeneration: UInt64 = 0

    init(_ replies: [(replica: Int, reply: RegisterReply)], of group: ReplicaGroup) {
        self.group = group
        assert(group.quorum.areDistinct(replies.map(\.replica)), "A replica replies once.")
        for (replica, reply) in replies {
            switch reply {
            case .accepted:
                self.accepted.append(replica)
            case .conflict(let newest):
                self.refused.append(replica)
                self.newest = max(self.newest, newest)
            case .fenced(let generation):
                self.fenced.append(replica)
                self.leastGeneration = max(self.leastGeneration, generation)
            case .promised, .row, .corrupt, .erased, .detachedListMissing, .unchanged:
                break
            }
        }
        assert(!self.isChosen || !self.isRefusedByAll, "A value that all refuse is not chosen.")
    }

    var isChosen: Bool { self.group.quorum.isMet(by: self.accepted) }

    var isDecided: Bool {
        self.isChosen || !self.group.quorum.canBeMet(without: self.refused + self.fenced)
    }

    /// Whether no replica has accepted the value, nor ever will: a replica repeats its refusal.
    var isRefusedByAll: Bool { self.refused.count + self.fenced.count == self.group.count }

    /// Whether the accept is known to have an effect, or none.
    ///
    /// An operation waits for this a little longer than for a refusal by a majority. Many changes may follow its
    /// promise. Unless all replicas are known to have refused the accept, it may be part of the value that the others
    /// build on, and leave the recent operations: then it cannot be found out whether it took effect.
    var isCertain: Bool { self.isChosen || self.isRefusedByAll }

    /// The outcome of the round.
    enum Round: Hashable {
        case accepted
        case conflict(newest: Ballot)
        case fenced(leastGeneration: UInt64)
        case noMajority(needed: Int, answered: Int)
    }

    var round: Round {
        if self.isChosen { return .accepted }
        if !self.group.quorum.canBeMet(without: self.fenced) {
            assert(self.isDecided, "No majority can accept the value any more.")
            return .fenced(leastGeneration: self.leastGeneration)
        }
        if !self.refused.isEmpty { return .conflict(newest: self.newest) }
        let answered = self.accepted.count + self.fenced.count
        return .noMajority(needed: self.group.quorum.least, answered: answered)
    }
}

/// The replies to one read.
struct ReadTally {
    let group: ReplicaGroup
    private let replies: [(replica: Int, reply: RegisterReply)]

    init(_ replies: [(replica: Int, reply: RegisterReply)], of group: ReplicaGroup) {
        assert(group.quorum.areDistinct(replies.map(\.replica)), "A replica replies once.")
        self.group = group
        self.replies = replies
    }

    var rows: [(replica: Int, accepted: Ballot, value: RegisterValue?)] {
        self.replies.compactMap { replica, reply in
            guard case .row(let accepted, let value) = reply else { return nil }
            return (replica: replica, accepted: accepted, value: value)
        }
    }

    /// Whether a quorum has replied, with one ballot or several.
    var isQuorum: Bool { self.group.quorum.isMet(byReplies: self.replies) { $0.rowBallot != nil } }

    /// Indices of the replicas that show this ballot.
    func holders(of ballot: Ballot) -> [Int] {
        self.rows.filter { $0.accepted == ballot }.map(\.replica)
    }

    /// The state that a majority shows.
    ///
    /// "No row" is a state of its own, different from a tombstone.
    var agreed: RegisterState? {
        guard let index = Self.agreedIndex(in: self.replies, of: self.group),
            case .row(let accepted, let value) = self.replies[index].reply
        else { return nil }
        assert(self.isQuorum, "The replicas that agree are among those that have replied.")
        return RegisterState(ballot: accepted, value: value)
    }

    /// The index of a reply whose ballot a majority shows; nil if there is no ``agreed`` state.
    static func agreedIndex(in replies: [(replica: Int, reply: RegisterReply)], of group: ReplicaGroup) -> Int? {
        replies.indices.first { index in
            guard let ballot = replies[index].reply.rowBallot else { return false }
            return group.quorum.isMet(byReplies: replies) { $0.rowBallot == ballot }
        }
    }

    var newest: RegisterState? {
        self.rows.max { $0.accepted < $1.accepted }.map {
            RegisterState(ballot: $0.accepted, value: $0.value)
        }
    }
}

extension RegisterReply {
    /// The accepted ballot in the reply to a read; nil for other replies.
    fileprivate var rowBallot: Ballot? {
        if case .row(let accepted, _) = self { accepted } else { nil }
    }
}
