import Logging
import NIOCore
import Runtime
import StoreModel

/// The way to one node: its connection while there is one, and all calls that have not ended.
///
/// A shell around ``PeerLinkState``, which decides: it has the sockets, the clock and the tasks.
///
/// Unchecked: every variable is used on `loop` only; the entry points say so or hop there.
final class PeerLink: ClientConnection.Owner, @unchecked Sendable {
    /// What gets the result of a call.
    private enum Receiver: Sendable {
        case task(Wakeup<CallResult>)
        case handler(@Sendable (CallResult) -> Void)
    }

    private final class Call: Sendable {
        let pending: PendingCall
        let receiver: Receiver

        init(pending: PendingCall, receiver: Receiver) {
            self.pending = pending
            self.receiver = receiver
        }
    }

    let node: NodeID
    let loop: any EventLoop
    private let dialer: PeerDialer
    private let address: @Sendable () -> PeerAddress?

    private var state: PeerLinkState<Call, ClientConnection>
    /// For the next call that expires.
    private var timer: Scheduled<Void>?

    init(to node: NodeID, on loop: any EventLoop, dialer: PeerDialer, address: @escaping @Sendable () -> PeerAddress?) {
        self.node = node
        self.loop = loop
        self.dialer = dialer
        self.address = address
        self.state = PeerLinkState(dialer.settings)
    }

    // MARK: Calls

    func call(_ request: PeerMessage, within timeout: Duration) async throws(NetworkError) -> PeerMessage {
        let pending = PendingCall(request, within: timeout)
        let result: CallResult = await withTaskCancellationHandler {
            await suspended { self.submit(Call(pending: pending, receiver: .task($0))) }
        } onCancel: {
            pending.cancel()
            self.loop.execute { self.giveUp(ObjectIdentifier(pending), error: .cancelled) }
        }
        return try result.get()
    }

    func send(_ request: PeerMessage, within timeout: Duration, completion: @escaping @Sendable (CallResult) -> Void) {
        let pending = PendingCall(request, within: timeout)
        self.submit(Call(pending: pending, receiver: .handler(completion)))
    }

    /// Starts a call on the loop; allocates no closure if the caller is on it.
    private func submit(_ call: Call) {
        if self.loop.inEventLoop { return self.start(call) }
        self.loop.execute { self.start(call) }
    }

    private func onLoop(_ work: @escaping @Sendable () -> Void) {
        if self.loop.inEventLoop { work() } else { self.loop.execute(work) }
    }

    private func start(_ call: Call) {
        if call.pending.isCancelled { return self.finish(call, result: .failure(.cancelled)) }
        let start = self.state.start(ObjectIdentifier(call.pending), call, deadline: call.pending.deadline, at: .now())
        self.setTimer()
        switch start {
        case .fail(let error): self.finish(call, result: .failure(error))
        case .connect: self.connect()
        case .wait: break
        case .send: if let connection = self.state.connection { self.hasRoom(connection) }
        }
    }

    private func giveUp(_ id: ObjectIdentifier, error: NetworkError) {
        guard let entry = self.state.end(id) else { return }
        if let (connection, stream) = entry.stream { connection.abandon(stream) }
        self.finish(entry.call, result: .failure(error))
    }

    private func finish(_ call: Call, result: CallResult) {
        self.dialer.ended(call.pending, to: self.node, result)
        switch call.receiver {
        case .task(let wakeup): wakeup.resume(returning: result)
        case .handler(let completion): completion(result)
        }
    }

    private func fail(_ unsent: [Call]) {
        for call in unsent { self.finish(call, result: .failure(.unreachable)) }
    }

    // MARK: Events of the connection

    func didEnd(_ id: ObjectIdentifier, _ result: CallResult) {
        if let entry = self.state.end(id) { self.finish(entry.call, result: result) }
    }

    func hasRoom(_ connection: ClientConnection) {
        guard self.state.connection === connection else { return }
        while connection.hasRoom, let (id, call) = self.state.nextToSend() {
            let stream = connection.start(call.pending, of: id)
            self.state.sent(id, on: connection, stream: stream)
        }
    }

    func isLeaving(_ connection: ClientConnection) {
        guard let unsent = self.state.leaves(connection) else { return }
        self.disconnected(because: "it is shutting down")
        self.fail(unsent)
    }

    func didClose(_ connection: ClientConnection) {
        guard let unsent = self.state.closed(connection) else { return }
        self.disconnected(because: "the connection was closed")
        self.fail(unsent)
    }

    private func disconnected(because reason: String) {
        self.dialer.disconnected(
            self.node,
            because: self.state.isShutDown ? "this node is shutting down" : reason,
            isExpected: self.state.isShutDown
        )
    }

    // MARK: Connecting

    private func connect() {
        guard let address = self.address() else { return self.didNotConnect("no address known") }
        self.dialer.dial(address, on: self.loop, expected: self.node) { peer, channel in
            try self.install(peer, on: channel)
        }.whenFailure { error in self.didNotConnect("\(error)") }
    }

    private func didNotConnect(_ reason: String) {
        let unsent = self.state.connectFailed(at: .now())
        self.dialer.notConnected(self.node, because: reason)
        self.fail(unsent)
    }

    /// Ends the back-off: the node has connected to this one.
    func met() { self.onLoop { self.state.resetBackOff() } }

    /// Takes over a connection that was made to find out which node answers, if there is none.
    ///
    /// Called on the loop, which is that of the channel.
    ///
    /// - Returns: whether the connection was taken.
    func adopt(_ channel: any Channel, to peer: AuthenticatedPeer) -> Bool {
        self.loop.preconditionInEventLoop()
        guard self.state.canAdopt else { return false }
        do { try self.install(peer, on: channel) } catch { return false }
        return true
    }

    private func install(_ peer: AuthenticatedPeer, on channel: any Channel) throws {
        let client = ClientConnection(
            owner: self,
            peer: peer,
            settings: self.dialer.settings,
            budget: self.dialer.budget,
            instruments: self.dialer.instruments
        )
        var logger = self.dialer.logger
        logger[metadataKey: "peer"] = "\(self.node.short)"
        let frames = FrameConnection(
            channel: channel,
            end: client,
            tickInterval: self.dialer.settings.pingInterval / 2,
            instruments: self.dialer.instruments,
            logger: logger
        )
        try client.install(frames)
        guard self.state.connected(client) else { throw ChannelError.eof }
        self.dialer.connected(peer)
        self.hasRoom(client)
    }

    /// The channel of the connection.
    ///
    /// For tests.
    func channel() async throws -> (any Channel)? {
        try await self.loop.submit { self.state.connection?.frames?.channel }.get()
    }

    // MARK: Time

    private func setTimer() {
        guard let time = self.state.takeTimer() else { return }
        self.timer?.cancel()
        self.timer = self.loop.scheduleTask(deadline: time) { self.expire() }
    }

    private func expire() {
        self.timer = nil
        for (id, error) in self.state.expired(at: .now()) { self.giveUp(id, error: error) }
        self.state.resetTimer()
        self.setTimer()
    }

    // MARK: Shutting down

    /// Ends all calls and closes the connection.
    func shutdown() async {
        // Fails only if the loop has ended, and the connection with it.
        try? await self.loop.submit { self.shutdownOnLoop() }.get()
    }

    private func shutdownOnLoop() {
        let (unsent, connections) = self.state.shutDown()
        self.timer?.cancel()
        self.timer = nil
        self.fail(unsent)
        for connection in connections { connection.close() }
    }
}
