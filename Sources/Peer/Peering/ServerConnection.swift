import Logging
import NIOCore
import Runtime
import StoreModel
import Wire

/// The listener's end of a connection: requests in, replies out.
///
///     receiving ──► waiting ──► running ──► replying ──► (closed)
///
/// Only a request that the handler cannot answer without blocking is *running*, in a task. A cancel frame closes a
/// stream in any state. All functions are called on the loop of the connection.
final class ServerConnection: ConnectionEnd {
    private enum Stream {
        case receiving(IncomingStream)
        case waiting(PeerMessage, RequestContext?, reservedBytes: Int)
        case running(Task<Void, Never>, reservedBytes: Int)
        case replying(bytes: Int)
    }

    /// The authenticated node at the other end.
    private let peer: AuthenticatedPeer
    private let handler: any PeerHandler
    private let settings: PeeringSettings
    private let budget: MemoryLimiter
    private let instruments: PeerInstruments
    private let logger: Logger
    private let didEnd: (ServerConnection) -> Void

    private var streams: [UInt64: Stream] = [:]
    /// Streams whose request is whole but not begun, in order of arrival.
    private var waiting = CircularBuffer<UInt64>()
    private var lastStream: UInt64 = 0
    /// Tasks that have not returned, those of cancelled streams included.
    private var runningTasks = 0
    private var unsentReplyBytes = 0
    /// The credit that requests have brought for replies that have not begun, by stream.
    private var replyCredits: [UInt64: Int] = [:]
    /// The standing credit of the dialer, and the bytes of requests that nothing else covers yet.
    private var standing = (granted: 0, used: 0)
    private var isReading = true
    private var isDraining = false

    init(
        peer: AuthenticatedPeer,
        handler: any PeerHandler,
        settings: PeeringSettings,
        budget: MemoryLimiter,
        instruments: PeerInstruments,
        logger: Logger,
        didEnd: @escaping (ServerConnection) -> Void
    ) {
        self.peer = peer
        self.handler = handler
        self.settings = settings
        self.budget = budget
        self.instruments = instruments
        self.logger = logger
        self.didEnd = didEnd
    }

    // MARK: Frames

    func receive(_ part: FrameDecoder.Part, on connection: FrameConnection) throws(FrameError) {
        switch part {
        case .data(let stream, let piece):
            try self.receive(piece, of: stream, on: connection)
        case .frame(.request, let stream, let payload):
            try self.open(stream, payload: payload, of: nil, on: connection)
        case .frame(.requestWithID, let stream, var payload):
            let context = payload.readInteger(as: UInt64.self).map { RequestContext(id: $0) }
            try self.open(stream, payload: payload, of: context, on: connection)
        case .frame(.requestWithCredit, let stream, var payload) where self.peer.hasEarlyCredit:
            let (id, credit) = payload.readMultipleIntegers(as: (UInt64, UInt32).self) ?? (0, 0)
            let context = id == 0 ? nil : RequestContext(id: id)
            self.replyCredits[stream] = Int(credit)
            try self.open(stream, payload: payload, of: context, on: connection)
        case .frame(.standingCredit, _, var payload) where self.standing.granted > 0:
            let bytes = Int(payload.readInteger(as: UInt32.self) ?? 0)
            guard self.standing == (bytes, 0) else { throw .unexpectedKind(.standingCredit) }
            self.budget.release(bytes)
            self.standing.granted = 0
        case .frame(.credit, let stream, var payload):
            let bytes = Int(payload.readInteger(as: UInt32.self) ?? 0)
            guard connection.grant(bytes, stream: stream) else {
                throw .unknownStream(kind: .credit, stream: stream)
            }
        case .frame(.cancel, let stream, _):
            self.cancel(stream, on: connection)
        case .frame(.pong, _, _), .frame(.goAway, _, _):
            break
        case .frame(let kind, _, _):
            throw .unexpectedKind(kind)
        }
    }

    private func open(
        _ stream: UInt64,
        payload: ByteBuffer,
        of context: RequestContext?,
        on connection: FrameConnection
    ) throws(FrameError) {
        guard stream > self.lastStream else { throw .streamInUse(stream) }
        guard self.streams.count < self.settings.streamsPerConnection else {
            throw .tooManyStreams(limit: self.settings.streamsPerConnection)
        }
        self.lastStream = stream
        let message = try IncomingMessage(stream: stream, payload: payload)
        let incoming = IncomingStream(message, of: context)
        self.instruments.received(incoming.message.prefix)
        if incoming.message.isComplete {
            return self.received(incoming, on: connection)
        }
        self.streams[stream] = .receiving(incoming)
        guard incoming.bytesToReserve > 0 else { return }
        self.grantStandingCredit(on: connection)
        let bound = NIOLoopBound((self, connection), eventLoop: connection.loop)
        let budget = self.budget
        let bytes = incoming.bytesToReserve
        budget.take(bytes, on: connection.loop) {
            let (server, connection) = bound.value
            if !server.grant(stream, on: connection) { budget.release(bytes) }
        }
    }

    /// Gives a request its reserved memory and its credit; returns false if its stream is closed.
    private func grant(_ stream: UInt64, on connection: FrameConnection) -> Bool {
        guard case .receiving(var incoming)? = self.streams.removeValue(forKey: stream) else { return false }
        self.standing.used -= incoming.message.advancedBytes
        let credit = incoming.grant(at: .now())
        self.streams[stream] = .receiving(incoming)
        // Sending may close the connection, and with it the stream.
        connection.send(.credit(stream: stream, bytes: credit))
        if incoming.isReady, self.streams[stream] != nil { self.received(incoming, on: connection) }
        return true
    }

    /// Lets the next long requests begin without a round trip, if there is memory to spare.
    private func grantStandingCredit(on connection: FrameConnection) {
        let bytes = self.settings.standingCreditBytes
        guard self.peer.hasEarlyCredit, self.standing.granted < bytes, self.budget.takeAhead(bytes, upToPercent: 25)
        else { return }
        self.standing.granted = bytes
        connection.send(.standingCredit(bytes: bytes))
    }

    private func receive(_ piece: ByteBuffer, of stream: UInt64, on connection: FrameConnection) throws(FrameError) {
        // Taken out while it changes, so that its buffers have one owner and are not copied.
        guard case .receiving(var incoming)? = self.streams.removeValue(forKey: stream) else {
            throw .unknownStream(kind: .data, stream: stream)
        }
        let advanced = incoming.message.advancedBytes
        let left = self.standing.granted - self.standing.used
        do throws(FrameError) { try incoming.receive(piece, standingCredit: left) } catch {
            self.budget.release(incoming.reservedBytes)
            throw error
        }
        self.standing.used += incoming.message.advancedBytes - advanced
        if incoming.isReady {
            self.received(incoming, on: connection)
        } else {
            self.streams[stream] = .receiving(incoming)
        }
    }

    // MARK: Requests

    private func received(_ incoming: IncomingStream, on connection: FrameConnection) {
        let stream = incoming.message.stream
        self.streams[stream] = .waiting(incoming.message.whole, incoming.context, reservedBytes: incoming.reservedBytes)
        self.waiting.append(stream)
        self.beginRequests(on: connection)
    }

    /// Begins waiting requests while the bounds of the connection allow it.
    private func beginRequests(on connection: FrameConnection) {
        while self.runningTasks < self.settings.requestsPerConnection,
            self.unsentReplyBytes < self.settings.unsentReplyBytes, let stream = self.waiting.popFirst()
        {
            guard case .waiting(let request, let context, let bytes)? = self.streams[stream] else { continue }
            if let reply = self.handler.tryHandle(request, from: self.peer.node) {
                self.budget.release(bytes)
                self.send(reply, of: stream, on: connection)
                continue
            }
            self.runningTasks += 1
            let bound = NIOLoopBound((self, connection), eventLoop: connection.loop)
            let handler = self.handler
            let node = self.peer.node
            let loop = connection.loop
            // Unstructured: the request outlives this event, and a cancel frame can cancel it.
            let task = Task(executorPreference: connection.executor) {
                let reply = await handler.handle(request, from: node, of: context)
                loop.execute {
                    let (server, connection) = bound.value
                    server.answer(stream, reply, on: connection)
                }
            }
            self.streams[stream] = .running(task, reservedBytes: bytes)
        }
        self.setReading(on: connection)
    }

    private func answer(_ stream: UInt64, _ reply: PeerMessage, on connection: FrameConnection) {
        self.runningTasks -= 1
        defer { self.beginRequests(on: connection) }
        // The stream may have been cancelled.
        guard case .running(_, let reservedBytes)? = self.streams[stream] else { return }
        self.budget.release(reservedBytes)
        self.send(reply, of: stream, on: connection)
    }

    private func send(_ reply: PeerMessage, of stream: UInt64, on connection: FrameConnection) {
        let head = reply.head.readableBytes
        let body = reply.body.readableBytes
        guard head <= PeerMessage.headBytesMax, body <= PeerMessage.bodyBytesMax else {
            self.streams[stream] = nil
            self.logger.error(
                "reply too long to be sent",
                metadata: ["head.bytes": "\(head)", "body.bytes": "\(body)"]
            )
            return connection.close(because: "a reply broke the limits")
        }
        let credit = self.replyCredits.removeValue(forKey: stream) ?? 0
        let isQueued = connection.send(
            OutgoingMessage(
                .reply,
                stream: stream,
                advance: head + body <= credit ? credit : 0,
                message: reply.kind,
                epoch: reply.epoch,
                head: reply.head,
                body: reply.body
            )
        )
        if isQueued {
            self.streams[stream] = .replying(bytes: head + body)
            self.unsentReplyBytes += head + body
        } else {
            self.streams[stream] = nil
            self.closeIfDrained(connection)
        }
    }

    func didSend(_ stream: UInt64, on connection: FrameConnection) {
        guard case .replying(let bytes)? = self.streams.removeValue(forKey: stream) else {
            preconditionFailure("Stream \(stream) was sent without a reply.")
        }
        self.unsentReplyBytes -= bytes
        self.beginRequests(on: connection)
        self.closeIfDrained(connection)
    }

    private func cancel(_ stream: UInt64, on connection: FrameConnection) {
        // Unknown if the reply has been sent meanwhile.
        guard let state = self.streams.removeValue(forKey: stream) else { return }
        self.replyCredits[stream] = nil
        self.discard(state)
        connection.drop(stream)
        self.beginRequests(on: connection)
        self.closeIfDrained(connection)
    }

    private func discard(_ state: Stream) {
        switch state {
        case .receiving(let incoming):
            self.budget.release(incoming.reservedBytes)
            self.standing.used -= incoming.message.advancedBytes
        case .waiting(_, _, let bytes): self.budget.release(bytes)
        case .running(let task, let bytes):
            task.cancel()
            self.budget.release(bytes)
        case .replying(let bytes): self.unsentReplyBytes -= bytes
        }
    }

    /// Stops reading from a peer that cancels requests faster than their tasks end.
    ///
    /// A cancelled request frees its stream at once, but its task ends later.
    private func setReading(on connection: FrameConnection) {
        let mayRead = self.runningTasks + self.waiting.count < 2 * self.settings.streamsPerConnection
        guard mayRead != self.isReading else { return }
        self.isReading = mayRead
        // Fails only on a closed channel, from which nothing is read anyway.
        try? connection.channel.syncOptions?.setOption(.autoRead, value: mayRead)
    }

    // MARK: End

    /// Takes no more requests, and closes the connection when the open ones are answered.
    func drain(_ connection: FrameConnection) {
        guard !self.isDraining else { return }
        self.isDraining = true
        connection.send(.goAway)
        self.closeIfDrained(connection)
    }

    private func closeIfDrained(_ connection: FrameConnection) {
        if self.isDraining, self.streams.isEmpty { connection.closeWhenSent() }
    }

    func tick(_ now: NIODeadline, on connection: FrameConnection) {
        if self.isReading, now - connection.lastReceived > TimeAmount(self.settings.idleTimeout) {
            return connection.close(because: "nothing received for too long")
        }
        let limit = TimeAmount(self.settings.receiveTimeout)
        for case .receiving(let incoming) in self.streams.values {
            if let grantedAt = incoming.grantedAt, now - grantedAt > limit {
                return connection.close(because: "a request did not arrive in time")
            }
        }
    }

    func didClose(_ connection: FrameConnection) {
        for state in self.streams.values { self.discard(state) }
        self.budget.release(self.standing.granted)
        self.standing = (0, 0)
        self.streams = [:]
        self.waiting = CircularBuffer()
        self.didEnd(self)
    }
}
