import Register
import Runtime

/// One round of requests to the replicas of a register: decides which replicas get the request, and
/// when the round ends.
///
/// Pure: ``RoundExchange`` performs the actions and delivers the events.
///
///     begin ─► [actions] ─► event ─► receive ─► [actions] ─► event ─► … ─► nil: the round is over
struct ReplicaRound {
    /// Replicas are identified by their index in the group.
    enum Event: Sendable {
        /// A reply; nil if the replica failed or did not reply in time.
        case reply(Int, RegisterReply?)
        case hedgeDelayElapsed
        case stragglerTimeoutElapsed
    }

    enum Action: Equatable {
        case request(Int)
        /// Delivers ``Event/hedgeDelayElapsed`` after the hedge delay.
        case startHedgeTimer
        /// Delivers ``Event/stragglerTimeoutElapsed`` after this time.
        case startStragglerTimer(Duration)
        /// Requests this replica last for a while: the round had to go on without it.
        case markSlow(Int)
    }

    private let group: ReplicaGroup
    private let stragglerTimeout: Duration?
    private let began: MonotonicInstant
    /// In order of arrival.
    private(set) var replies: [(replica: Int, reply: RegisterReply)] = []
    /// Replicas that have got the request at the beginning.
    private var first: ArraySlice<Int> = []
    /// Number of requested replicas that have neither replied nor failed.
    private var pendingCount = 0
    /// Replicas that get the request only if the others do not decide the round.
    private var waiting: ArraySlice<Int> = []
    /// How much later than the first replicas the others got the request, because the first ones
    /// disagreed.
    private var headStart = Duration.zero
    private var hasStragglerTimer = false

    /// `stragglerTimeout`: see ``RoundOptions``.
    init(_ group: ReplicaGroup, stragglerTimeout: Duration?, at now: MonotonicInstant) {
        self.group = group
        self.stragglerTimeout = stragglerTimeout
        self.began = now
    }

    /// Requests the first `count` replicas of `order`; the others may follow.
    mutating func begin(_ order: [Int], first count: Int) -> [Action] {
        self.first = order.prefix(count)
        self.pendingCount = self.first.count
        self.waiting = order.dropFirst(count)
        self.replies.reserveCapacity(order.count)
        var actions: [Action] = []
        actions.reserveCapacity(self.first.count + 1)
        for replica in self.first { actions.append(.request(replica)) }
        if !self.waiting.isEmpty { actions.append(.startHedgeTimer) }
        return actions
    }

    /// Handles one event.
    ///
    /// - Parameters:
    ///   - event: The event.
    ///   - now: The time, read only when it is needed.
    ///   - enough: Whether these replies decide the round.
    /// - Returns: what to do next; nil if the round is over.
    mutating func receive(
        _ event: Event,
        at now: @autoclosure () -> MonotonicInstant,
        enough: ([(replica: Int, reply: RegisterReply)]) -> Bool
    ) -> [Action]? {
        var actions: [Action] = []
        switch event {
        case .stragglerTimeoutElapsed: return nil
        case .hedgeDelayElapsed:
            let replied = self.replies.map(\.replica)
            self.requestOthers(than: self.first.filter { !replied.contains($0) }, &actions)
        case .reply(let replica, let reply?):
            self.pendingCount -= 1
            self.replies.append((replica, reply))
            if enough(self.replies) { return nil }
        case .reply(let replica, nil):
            self.pendingCount -= 1
            self.requestOthers(than: [replica], &actions)
        }
        if self.pendingCount == 0, !self.waiting.isEmpty {
            self.headStart = now().elapsed(since: self.began)
            self.requestOthers(than: [], &actions)
        }
        if self.pendingCount == 0 { return nil }
        if let timeout = self.stragglerTimeout, !self.hasStragglerTimer,
            self.group.quorum.isMet(byReplies: self.replies, where: { _ in true })
        {
            self.hasStragglerTimer = true
            let taken = now().elapsed(since: self.began)
            actions.append(.startStragglerTimer(max(timeout + self.headStart, taken)))
        }
        return actions
    }

    /// Requests the waiting replicas, if there are any, because of some slow ones.
    private mutating func requestOthers(than slow: [Int], _ actions: inout [Action]) {
        guard !self.waiting.isEmpty else { return }
        actions += slow.map { .markSlow($0) }
        actions += self.waiting.map { .request($0) }
        self.pendingCount += self.waiting.count
        self.waiting = []
    }
}
