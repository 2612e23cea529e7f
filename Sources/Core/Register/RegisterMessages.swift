package import StoreModel

/// A request to one replica about one register.
///
/// Source: docs/protocol/registers.md, "Messages".
package enum RegisterRequest: Hashable, Sendable {
    case prepare(Ballot)
    /// `generation` is that of the object's bucket; 0 for all other registers.
    ///
    /// `next` is a higher ballot that the replica promises together with the accept.
    case accept(Ballot, RegisterValue, generation: UInt64, next: Ballot? = nil)
    case read
    /// Conditional read: the sender has the value of this ballot, and needs the row only if the replica has accepted
    /// another one.
    case readIfChanged(Ballot)
    /// Erase the row: every replica has accepted a tombstone at this ballot, and none has promised a higher one.
    case erase(Ballot)
    /// Replace a corrupt row by this value, which a majority of the *other* replicas has chosen at this ballot.
    case repair(Ballot, RegisterValue)
}

/// The reply of one replica.
package enum RegisterReply: Hashable, Sendable {
    /// Reply to prepare: the promise is durable.
    ///
    /// `accepted` is zero and `value` nil if the row is empty.
    case promised(accepted: Ballot, value: RegisterValue?)
    /// Reply to accept: the value is durable, and so is the promise of the next ballot if it was requested.
    case accepted
    /// Reply to prepare, accept and erase: the replica has seen this ballot, which is as high or higher.
    case conflict(newest: Ballot)
    /// Reply to accept: the bucket is being deleted, or has a newer generation.
    case fenced(generation: UInt64)
    /// Reply to read; indirect, since a round copies each reply several times.
    indirect case row(accepted: Ballot, value: RegisterValue?)
    /// The row is corrupt: its content is unknown, not absent.
    ///
    /// Counts in no quorum.
    case corrupt
    /// Reply to erase: there is no row, and its floor is durable.
    case erased
    /// Reply to accept and repair: the replica lacks the detached segment list that the value names.
    ///
    /// Nothing was written; the sender repeats the request with the whole value. Proposers never see it.
    case detachedListMissing
    /// Reply to a conditional read: the row has that ballot.
    ///
    /// Proposers get the row in its place.
    case unchanged
}

/// Options of one round of requests to the replicas of a register.
package struct RoundOptions: Sendable {
    /// Timeout for further replies after a quorum has replied without deciding the round.
    ///
    /// At least as long as the quorum took. Nil waits for all replicas (each request has its own timeout).
    package var stragglerTimeout: Duration?
    /// Whether a quorum is requested first, and the others only if it does not decide the round (hedged requests).
    ///
    /// The others follow as soon as a request fails, all replies are in without a decision, or the hedge delay has
    /// elapsed. Otherwise all replicas are requested at once.
    package var quorumFirst = false

    package init(stragglerTimeout: Duration? = nil, quorumFirst: Bool = false) {
        assert(stragglerTimeout.map { $0 >= .zero } ?? true, "A timeout is not negative.")
        self.stragglerTimeout = stragglerTimeout
        self.quorumFirst = quorumFirst
    }
}

/// The replicas of registers as ``RegisterProposer`` uses them: network, ballots, clock.
package protocol RegisterReplicas: Sendable {
    /// The replicas that store the register in the current layout.
    func group(of key: RegisterKey) throws(RegisterError) -> ReplicaGroup

    /// Sends a request to the replicas of a group, with the group's epoch, and collects their replies.
    ///
    /// Values in requests and replies are whole. A replica that is unreachable, replies ``RegisterReply/corrupt`` or
    /// acts by another layout has no reply here; that is no error. Outstanding requests continue in the background.
    ///
    /// `enough` receives the replies so far; true ends the wait. Replies are in order of arrival, each with the
    /// replica's index in the group, each index once.
    func gather(
        _ request: RegisterRequest,
        about key: RegisterKey,
        of group: ReplicaGroup,
        _ options: RoundOptions,
        enough: ([(replica: Int, reply: RegisterReply)]) -> Bool
    ) async -> [(replica: Int, reply: RegisterReply)]

    /// Sends a request to one replica; nil if it does not reply.
    func send(
        _ request: RegisterRequest,
        about key: RegisterKey,
        of group: ReplicaGroup,
        replica: Int
    ) async -> RegisterReply?

    /// A ballot that was never used, in a higher round than `other`.
    ///
    /// The round is seeded from the clock unless the key is a manifest's (its rounds count on from the creation
    /// ballot).
    func ballot(above other: Ballot, for key: RegisterKey) -> Ballot

    /// Sleeps for a random time between 0 and `longest`, uniformly distributed (jitter).
    func pause(upTo longest: Duration) async

    /// Monotonic time since a fixed point, for deadlines.
    var uptime: Duration { get }

    /// Acquires the read repair lock of a register: one read at a time repairs it, and then calls
    /// ``endReadRepair(_:)``.
    ///
    /// - Returns: false if another read has held the lock meanwhile: the register may be repaired, so the caller reads
    ///   it again. The other read's result may be older than this read.
    func beginReadRepair(_ key: RegisterKey) async -> Bool
    func endReadRepair(_ key: RegisterKey)

    #if INJECTED_BUGS
    /// Injected bug: a result without a write is returned before its base is committed again.
    var skipsRecommits: Bool { get }
    #endif
}

extension RegisterReplicas {
    /// Without locks, for callers that read alone.
    package func beginReadRepair(_ key: RegisterKey) async -> Bool { true }
    package func endReadRepair(_ key: RegisterKey) {}
}

/// Why a register operation has no result.
package enum RegisterError: Error, Hashable, Sendable {
    /// Too few replicas have replied.
    ///
    /// `mayHaveHappened` says whether a change may still take effect.
    case unavailable(needed: Int, answered: Int, mayHaveHappened: Bool)
    /// Too many conflicts until the deadline; the change was not applied.
    case contended
    /// The change may have been applied or not, and this cannot be found out any more.
    case unknownOutcome
    /// The bucket has a newer generation than the change carried; the change was not applied.
    case fenced(generation: UInt64)
    /// The value is not a valid record, or would not be after the change: nothing was written.
    case damaged(RegisterKey)
    /// The cluster has no layout yet.
    case noLayout
}
