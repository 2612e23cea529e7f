import Register
import Runtime

/// One round of requests to the replicas of a register: decides which replicas get the request, and when the round
/// ends.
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
        /// Marks a replica that failed or was late, so that reads ask it last for a while.
        case markSlow(Int)
    }

    private let group: ReplicaGroup
    private let stragglerTimeout: Duration?
    private let began: MonotonicInstant
    /// In order of arrival.
    private(set) var replies: [(replica: Int, reply: RegisterReply)] = []
    /// All replicas, in the order in which they get the request.
    private var order: [Int] = []
    /// Number of replicas asked so far; the rest are asked only if these do not decide the round.
    private var requestedCount = 0
    /// Number of requested replicas that have neither replied nor failed.
    private var pendingCount = 0
    /// Time from the start of the round until the remaining replicas were asked because the first replies disagreed.
    private var headStart = Duration.zero
    private var hasStragglerTimer = false

    /// `stragglerTimeout`: see ``RoundOptions``.
    init(_ group: ReplicaGroup, stragglerTimeout: Duration?, at now: MonotonicInstant) {
        self.group = group
        self.stragglerTimeout = stragglerTimeout
        self.began = now
    }

    private var hasWaiting: Bool { self.requestedCount < self.order.count }

    /// Requests the first `count` replicas of `order`; the others may follow.
    mutating func begin(_ order: consuming [Int], first count: Int) -> [Action] {
        self.order = order
        self.requestedCount = min(count, self.order.count)
        self.pendingCount = self.requestedCount
        self.replies.reserveCapacity(self.order.count)
        var actions: [Action] = []
        actions.reserveCapacity(self.requestedCount + 1)
        for index in 0..<self.requestedCount { actions.append(.request(self.order[index])) }
        if self.hasWaiting { actions.append(.startHedgeTimer) }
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
            let requested = self.order.prefix(self.requestedCount)
            self.requestOthers(than: requested.filter { !replied.contains($0) }, &actions)
        case .reply(let replica, let reply?):
            self.pendingCount -= 1
            self.replies.append((replica, reply))
            if enough(self.replies) { return nil }
        case .reply(let replica, nil):
            self.pendingCount -= 1
            self.requestOthers(than: [replica], &actions)
        }
        if self.pendingCount == 0, self.hasWaiting {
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

    /// Sends the request to all replicas not asked yet, if any, and then marks `slow` as slow.
    private mutating func requestOthers(than slow: [Int], _ actions: inout [Action]) {
        guard self.hasWaiting else { return }
        actions += slow.map { .markSlow($0) }
        actions += self.order[self.requestedCount...].map { .request($0) }
        self.pendingCount += self.order.count - self.requestedCount
        self.requestedCount = self.order.count
    }
}
