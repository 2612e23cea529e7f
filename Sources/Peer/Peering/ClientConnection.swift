import NIOCore
import Runtime
import Wire

/// The dialer's end of a connection: requests out, replies in.
///
/// All functions are called on the loop of the connection; ``ClientConnection/Owner`` receives the results.
final class ClientConnection: ConnectionEnd {
    /// The link that the calls belong to.
    protocol Owner: AnyObject {
        func didEnd(_ call: ObjectIdentifier, _ result: CallResult)
        /// A stream has become free.
        func hasRoom(_ connection: ClientConnection)
        /// The other end takes no more requests.
        func isLeaving(_ connection: ClientConnection)
        func didClose(_ connection: ClientConnection)
    }

    private struct Stream {
        let call: ObjectIdentifier
        var reply: IncomingStream?
        /// The standing credit that the request uses until its own credit arrives.
        var advance = 0
        /// The memory that is reserved for the reply until that begins.
        var replyCredit = 0

        var reservedBytes: Int { self.replyCredit + (self.reply?.reservedBytes ?? 0) }
    }

    private weak var owner: (any Owner)?
    private let peer: AuthenticatedPeer
    private let settings: PeeringSettings
    private let budget: MemoryLimiter
    private let instruments: PeerInstruments
    private var streams: [UInt64: Stream] = [:]
    private var lastStream: UInt64 = 0
    private var pingSentAt: NIODeadline?
    /// The standing credit that the listener has granted, and the part that requests are using.
    private var standing = (granted: 0, used: 0)
    private var lastLongRequest = NIODeadline.distantPast
    /// Set once, when the connection is made.
    private(set) var frames: FrameConnection?
    private(set) var isLeaving = false

    init(
        owner: any Owner,
        peer: AuthenticatedPeer,
        settings: PeeringSettings,
        budget: MemoryLimiter,
        instruments: PeerInstruments
    ) {
        self.owner = owner
        self.peer = peer
        self.settings = settings
        self.budget = budget
        self.instruments = instruments
    }

    func install(_ frames: FrameConnection) throws {
        precondition(self.frames == nil)
        self.frames = frames
        try frames.install()
    }

    // MARK: Calls

    var hasRoom: Bool { self.streams.count < self.settings.streamsPerConnection }

    /// Sends a request.
    ///
    /// - Returns: its stream.
    /// - Precondition: ``hasRoom``.
    func start(_ pending: PendingCall, of call: ObjectIdentifier) -> UInt64 {
        precondition(self.hasRoom && !self.isLeaving)
        guard let frames = self.frames else { preconditionFailure("Not connected.") }
        self.lastStream += 1
        let request = pending.request
        let state = Stream(
            call: call,
            advance: self.takeStandingCredit(for: pending),
            replyCredit: self.reserveReply(to: request)
        )
        self.streams[self.lastStream] = state
        frames.send(
            OutgoingMessage(
                .request,
                stream: self.lastStream,
                requestID: pending.context?.id,
                replyCredit: state.replyCredit,
                advance: state.advance,
                message: request.kind,
                epoch: request.epoch,
                head: request.head,
                body: request.body
            )
        )
        return self.lastStream
    }

    /// - Returns: the bytes beyond its window that the request sends without waiting.
    private func takeStandingCredit(for pending: PendingCall) -> Int {
        let bytes = pending.request.head.readableBytes + pending.request.body.readableBytes
        guard bytes > FrameLimit.windowBytes else { return 0 }
        let left = self.standing.granted - self.standing.used
        let advance = min(bytes - FrameLimit.windowBytes, left)
        self.standing.used += advance
        self.lastLongRequest = pending.begin
        return advance
    }

    /// - Returns: the bytes reserved for a long reply; 0 if that has to wait for its credit.
    private func reserveReply(to request: PeerMessage) -> Int {
        let bytes = request.expectedReplyBytes
        guard bytes > FrameLimit.windowBytes, self.peer.hasEarlyCredit else { return 0 }
        return self.budget.takeAhead(bytes, upToPercent: 50) ? bytes : 0
    }

    /// Abandons a call, and has the other end cancel its work.
    func abandon(_ stream: UInt64) {
        guard let frames = self.frames, let state = self.streams.removeValue(forKey: stream) else { return }
        self.budget.release(state.reservedBytes)
        self.standing.used -= state.advance
        frames.drop(stream)
        frames.send(.cancel(stream: stream))
        self.owner?.hasRoom(self)
        self.closeIfLeft()
    }

    func close() { self.frames?.close(because: "closing", isError: false) }

    // MARK: Frames

    func receive(_ part: FrameDecoder.Part, on connection: FrameConnection) throws(FrameError) {
        switch part {
        case .data(let stream, let piece):
            guard try self.isOpen(stream, kind: .data) else { return }
            try self.receive(piece, of: stream)
        case .frame(.reply, let stream, let payload):
            guard try self.isOpen(stream, kind: .reply) else { return }
            try self.open(stream, payload: payload, on: connection)
        case .frame(.credit, let stream, var payload):
            guard try self.isOpen(stream, kind: .credit) else { return }
            let bytes = Int(payload.readInteger(as: UInt32.self) ?? 0)
            // This credit also covers what was sent on standing credit, which is free again.
            let advance = self.streams[stream]?.advance ?? 0
            self.streams[stream]?.advance = 0
            self.standing.used -= advance
            if advance > 0, bytes == advance { return }
            guard connection.grant(bytes - advance, stream: stream) else {
                throw .unknownStream(kind: .credit, stream: stream)
            }
        case .frame(.standingCredit, _, var payload) where self.peer.hasEarlyCredit && self.standing.granted == 0:
            self.standing.granted = Int(payload.readInteger(as: UInt32.self) ?? 0)
        case .frame(.pong, _, _): self.pingSentAt = nil
        case .frame(.goAway, _, _):
            self.isLeaving = true
            self.owner?.isLeaving(self)
            self.closeIfLeft()
        case .frame(let kind, _, _): throw .unexpectedKind(kind)
        }
    }

    /// Whether frames of the stream are of use.
    ///
    /// Those of an abandoned call may still arrive and are ignored; frames of a stream that was never opened are an
    /// error.
    private func isOpen(_ stream: UInt64, kind: FrameKind) throws(FrameError) -> Bool {
        guard stream <= self.lastStream else { throw .unknownStream(kind: kind, stream: stream) }
        return self.streams[stream] != nil
    }

    private func open(_ stream: UInt64, payload: ByteBuffer, on connection: FrameConnection) throws(FrameError) {
        // A reply comes once, and after all of the request and its credit.
        guard var state = self.streams[stream], state.reply == nil, state.advance == 0, !connection.isSending(stream)
        else { throw .unexpectedKind(.reply) }
        let message = try IncomingMessage(stream: stream, payload: payload)
        self.instruments.received(message.prefix)
        if message.isComplete { return self.finish(stream, reply: message.whole) }
        var reply = IncomingStream(message)
        let bytes = reply.bytesToReserve
        if bytes > 0, bytes <= state.replyCredit { reply.grant(at: .now()) }
        self.budget.release(state.replyCredit - reply.reservedBytes)
        state.replyCredit = 0
        state.reply = reply
        self.streams[stream] = state
        guard reply.reservedBytes < bytes else { return }
        let bound = NIOLoopBound((self, connection), eventLoop: connection.loop)
        let budget = self.budget
        budget.take(bytes, on: connection.loop) {
            let (client, connection) = bound.value
            guard let credit = client.streams[stream]?.reply?.grant(at: .now()) else { return budget.release(bytes) }
            connection.send(.credit(stream: stream, bytes: credit))
        }
    }

    private func receive(_ piece: ByteBuffer, of stream: UInt64) throws(FrameError) {
        // Changed in place, so that its buffers have one owner and are not copied.
        guard try self.streams[stream]?.reply?.receive(piece) != nil else {
            throw .unknownStream(kind: .data, stream: stream)
        }
        guard let reply = self.streams[stream]?.reply, reply.message.isComplete else { return }
        self.finish(stream, reply: reply.message.whole)
    }

    private func finish(_ stream: UInt64, reply: consuming PeerMessage) {
        guard let state = self.streams.removeValue(forKey: stream) else { return }
        self.budget.release(state.reservedBytes)
        if let owner = self.owner {
            owner.didEnd(state.call, .success(reply))
            owner.hasRoom(self)
        }
        self.closeIfLeft()
    }

    private func closeIfLeft() {
        if self.isLeaving, self.streams.isEmpty { self.close() }
    }

    // MARK: Life of the connection

    func didSend(_ stream: UInt64, on connection: FrameConnection) {}

    func tick(_ now: NIODeadline, on connection: FrameConnection) {
        if self.standing.granted > 0, self.standing.used == 0,
            now - self.lastLongRequest > TimeAmount(self.settings.standingCreditIdle)
        {
            connection.send(.standingCredit(bytes: self.standing.granted))
            self.standing.granted = 0
        }
        if let sentAt = self.pingSentAt {
            // Any bytes received after the ping prove that the peer is alive.
            if connection.lastReceived > sentAt {
                self.pingSentAt = nil
            } else if now - sentAt > TimeAmount(self.settings.deadAfter) {
                return connection.close(because: "no answer to a ping")
            }
        } else if now - connection.lastReceived > TimeAmount(self.settings.pingInterval) {
            self.pingSentAt = now
            connection.send(.ping)
        }
    }

    func didClose(_ connection: FrameConnection) {
        let streams = self.streams
        self.streams = [:]
        for state in streams.values {
            self.budget.release(state.reservedBytes)
            self.owner?.didEnd(state.call, .failure(.disconnected))
        }
        self.owner?.didClose(self)
        self.frames = nil
    }
}
