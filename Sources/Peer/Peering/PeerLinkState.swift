import NIOCore
import Runtime

/// State machine of the way to one node: when to connect, and which calls wait, run and end.
///
///     idle ──► connecting ──► connected
///      ▲            │             │
///      └────────────┴─────────────┘ after a failure calls fail at once until the back-off is over
///
/// No sockets, tasks or clock: ``PeerLink`` passes the time in and executes what comes out. `Call` and `Connection` are
/// its handles, which the machine stores and returns.
struct PeerLinkState<Call, Connection: AnyObject> {
    typealias CallID = ObjectIdentifier

    /// What follows from a new call.
    enum Start: Hashable {
        /// It ends at once.
        case fail(NetworkError)
        /// It waits for a connection that has to be made.
        case connect
        /// It waits for a connection that is being made.
        case wait
        /// It waits for a free stream, if there is none.
        case send
    }

    /// A call that has not ended.
    struct Entry {
        let call: Call
        let deadline: NIODeadline
        /// Until when the call waits for a connection, if not until its own deadline.
        fileprivate(set) var connectBy: NIODeadline?
        /// Where its request was sent.
        fileprivate(set) var stream: (connection: Connection, number: UInt64)?

        fileprivate var expiry: NIODeadline { min(self.deadline, self.connectBy ?? self.deadline) }
    }

    private enum Phase {
        case idle
        case connecting
        case connected(Connection)
    }

    private let settings: PeeringSettings
    private var phase = Phase.idle
    private var entries: [CallID: Entry] = [:]
    /// Calls that wait for a connection or for a free stream, in order.
    private var queue = CircularBuffer<CallID>()
    /// Connections that the other end is leaving, until their last reply has come.
    private var leaving: [Connection] = []
    /// Attempts to connect that failed in a row.
    private(set) var failures = 0
    private var retryAt = NIODeadline.distantPast
    /// When the one timer for all calls fires; nil if it is not set.
    private var timerAt: NIODeadline?
    /// Whether `timerAt` is new.
    private var isTimerNew = false
    private(set) var isShutDown = false

    init(_ settings: PeeringSettings) { self.settings = settings }

    // MARK: Calls

    mutating func start(_ id: CallID, _ call: Call, deadline: NIODeadline, at now: NIODeadline) -> Start {
        if deadline <= now { return .fail(.timedOut) }
        if self.isShutDown { return .fail(.unreachable) }
        if self.entries.count >= self.settings.callsPerPeer { return .fail(.overloaded) }
        if case .idle = self.phase, now < self.retryAt { return .fail(.unreachable) }
        var entry = Entry(call: call, deadline: deadline)
        if self.connection == nil, self.failures > 0 {
            entry.connectBy = now + TimeAmount(self.settings.reconnectTimeout)
        }
        self.entries[id] = entry
        self.queue.append(id)
        self.setTimer(before: entry.expiry)
        switch self.phase {
        case .connected: return .send
        case .connecting: return .wait
        case .idle:
            self.phase = .connecting
            return .connect
        }
    }

    /// The next call whose request has not been sent; followed by ``sent(_:on:stream:)``.
    ///
    /// - Precondition: there is a connection, and it has a free stream.
    mutating func nextToSend() -> (id: CallID, call: Call)? {
        while let id = self.queue.popFirst() {
            if let entry = self.entries[id] { return (id, entry.call) }
        }
        return nil
    }

    mutating func sent(_ id: CallID, on connection: Connection, stream: UInt64) {
        guard var entry = self.entries.removeValue(forKey: id) else { return }
        // Not changed in place: for a generic entry that allocates three times.
        entry.stream = (connection, stream)
        entry.connectBy = nil
        self.entries[id] = entry
    }

    /// Removes a call that ends: with its reply, or because it is given up.
    ///
    /// - Returns: nil if it has ended before.
    mutating func end(_ id: CallID) -> Entry? {
        guard let entry = self.entries.removeValue(forKey: id) else { return nil }
        if entry.stream == nil { self.queue.removeAll { $0 == id } }
        return entry
    }

    /// Removes the calls whose requests were not sent, in order: the node cannot be reached.
    private mutating func failQueue() -> [Call] {
        guard !self.queue.isEmpty else { return [] }
        defer { self.queue = CircularBuffer() }
        return self.queue.compactMap { self.entries.removeValue(forKey: $0)?.call }
    }

    // MARK: Connections

    /// The connection for new requests.
    var connection: Connection? {
        if case .connected(let connection) = self.phase { connection } else { nil }
    }

    /// Whether a connection that was made for another purpose is of use.
    var canAdopt: Bool {
        if case .idle = self.phase { !self.isShutDown } else { false }
    }

    /// A connection has been made, or adopted; the queue can be sent.
    ///
    /// - Returns: false if it is not needed, since the link was shut down: close it.
    mutating func connected(_ connection: Connection) -> Bool {
        guard !self.isShutDown else { return false }
        self.resetBackOff()
        self.phase = .connected(connection)
        return true
    }

    /// An attempt to connect has failed: the next one follows after the back-off.
    ///
    /// - Returns: the calls that waited, which fail.
    mutating func connectFailed(at now: NIODeadline) -> [Call] {
        self.phase = .idle
        let factor = 1 << min(self.failures, 16)
        let pause = min(self.settings.backOffMin * factor, self.settings.backOffMax)
        self.retryAt = now + TimeAmount(pause)
        self.failures += 1
        return self.failQueue()
    }

    mutating func resetBackOff() {
        self.failures = 0
        self.retryAt = .distantPast
    }

    /// The other end takes no more requests on a connection; those sent are still answered.
    ///
    /// - Returns: if it was the one for new requests, the calls that waited, which fail.
    mutating func leaves(_ connection: Connection) -> [Call]? {
        guard self.connection === connection else { return nil }
        self.leaving.append(connection)
        self.phase = .idle
        return self.failQueue()
    }

    /// - Returns: if it was the one for new requests, the calls that waited, which fail.
    mutating func closed(_ connection: Connection) -> [Call]? {
        self.leaving.removeAll { $0 === connection }
        guard self.connection === connection else { return nil }
        self.phase = .idle
        return self.failQueue()
    }

    // MARK: Time

    /// When to set the timer, in place of the one that is set; nil if that one is early enough.
    mutating func takeTimer() -> NIODeadline? {
        guard self.isTimerNew else { return nil }
        self.isTimerNew = false
        return self.timerAt
    }

    /// The timer has fired: the calls to give up, each with its error.
    ///
    /// Followed by ``resetTimer()`` once they have ended.
    mutating func expired(at now: NIODeadline) -> [(id: CallID, error: NetworkError)] {
        self.timerAt = nil
        return self.entries.filter { $0.value.expiry <= now }.map {
            ($0.key, $0.value.deadline <= now ? .timedOut : .unreachable)
        }
    }

    mutating func resetTimer() {
        if let next = self.entries.values.map(\.expiry).min() { self.setTimer(before: next) }
    }

    private mutating func setTimer(before expiry: NIODeadline) {
        if let timerAt = self.timerAt, timerAt <= expiry { return }
        self.timerAt = expiry
        self.isTimerNew = true
    }

    // MARK: Shutting down

    /// Ends the link: calls fail from now on.
    ///
    /// - Returns: the calls that waited, which fail, and the connections to close.
    mutating func shutDown() -> (unsent: [Call], connections: [Connection]) {
        self.isShutDown = true
        self.timerAt = nil
        self.isTimerNew = false
        return (self.failQueue(), self.leaving + (self.connection.map { [$0] } ?? []))
    }

    /// For tests.
    func checkInvariants() {
        precondition(self.queue.allSatisfy { self.entries[$0]?.stream == nil })
        let unsent = self.entries.values.count { $0.stream == nil }
        precondition(unsent == self.queue.count, "\(unsent) unsent, \(self.queue.count) queued")
        precondition(self.entries.count <= self.settings.callsPerPeer)
        if case .idle = self.phase { precondition(self.queue.isEmpty, "Calls wait for nothing.") }
        if let next = self.entries.values.map(\.expiry).min(), !self.isShutDown {
            precondition(self.timerAt.map { $0 <= next } == true, "A call outlives its deadline.")
        }
    }
}
