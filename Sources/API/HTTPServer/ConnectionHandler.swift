import Glibc
import NIOCore
import NIOHTTP1
import Platform
import Runtime

/// Channel handler of a connection: passes request parts to the serving task and writes responses.
///
/// A thin shell around ``HTTPConnectionState``, which decides everything that does not need the channel. All methods
/// are called on the connection's event loop.
final class ConnectionHandler: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundOut = ByteBuffer
    typealias Part = HTTPConnectionState.Part

    private(set) var state: HTTPConnectionState
    let presence = ClientPresence()
    /// Stands before the decoder.
    let rawHead: RawHead

    private var encoder = ResponseEncoder()
    private var context: ChannelHandlerContext?
    /// The serving task, while it waits for input.
    private var reader: Wakeup<Part>?
    /// The serving task, while it waits for the socket to take more.
    private var writer: CheckedContinuation<Void, any Error>?
    private var readTimer: LoopTimer?
    private var writeTimer: LoopTimer?
    /// The bytes that the client had acknowledged when ``writeTimer`` was set.
    private var acknowledgedBytes: UInt64 = 0
    /// Called once if the client closes the connection before the next request.
    private var onClose: (@Sendable () -> Void)?

    /// `firstByteTimeout` is the longest wait for the first request.
    init(limits: HTTPLimits, firstByteTimeout: Duration) {
        self.state = HTTPConnectionState(limits: limits, firstByteTimeout: firstByteTimeout)
        self.rawHead = RawHead(bytesMax: limits.headerBytes)
    }

    // MARK: Reading

    /// Resumes `reader` with the next part: a head, or more of a body.
    func read(head: Bool, _ reader: Wakeup<Part>) {
        switch self.state.next(head: head, now: .now()) {
        case .part(let delivery):
            if delivery.readsSocket { self.context?.read() }
            reader.resume(returning: delivery.part)
        case .wait(let timeout, let readsSocket):
            self.reader = reader
            self.readTimer?.set(in: timeout)
            if readsSocket { self.context?.read() }
        }
    }

    /// The next part if it has arrived; nil if the task has to wait.
    func takeBuffered() -> Part? {
        guard let delivery = self.state.takeBuffered() else { return nil }
        if delivery.readsSocket { self.context?.read() }
        return delivery.part
    }

    /// Calls `action` when the client closes the connection: at once if it has.
    ///
    /// A half-closed connection, whose client waits for the response, looks the same.
    func whenClosed(_ action: @escaping @Sendable () -> Void) {
        if self.state.error == .closed { action() } else { self.onClose = action }
    }

    /// Sends `100 Continue` to a client that waits for it.
    func acceptBody() {
        guard self.state.acceptsBody() else { return }
        self.send(ResponseEncoder.continueHead)
        self.flush()
    }

    private func deliver(_ part: Part) {
        guard let delivery = self.state.receive(part, now: .now()) else { return }
        self.readTimer?.clear()
        if delivery.readsSocket { self.context?.read() }
        self.resumeReader(delivery.part)
    }

    private func resumeReader(_ part: Part) {
        let reader = self.reader
        self.reader = nil
        reader?.resume(returning: part)
    }

    private func finish(_ error: HTTPConnectionError) {
        // After malformed input the client still waits for its response.
        if error == .closed {
            self.presence.didClose()
            self.onClose?()
            self.onClose = nil
        }
        guard self.state.error == nil else { return }
        self.readTimer?.clear()
        if let part = self.state.fail(error) { self.resumeReader(part) }
    }

    private func readTimedOut() {
        switch self.state.readTimedOut(at: .now()) {
        case .ignore: break
        case .extend(let timeout): self.readTimer?.set(in: timeout)
        case .fail(let error): self.finish(error)
        case .close: self.abort()
        }
    }

    // MARK: Writing

    /// Writes the head of a response, without a flush.
    ///
    /// `length` is that of the body; without it and without `Content-Length` the body is chunked.
    func beginResponse(_ status: HTTPResponseStatus, _ headers: ResponseHeaders, length: UInt64?) {
        let connection = self.state.beginResponse()
        let head = self.encoder.head(
            status,
            headers,
            version: self.state.exchange.version,
            length: length,
            connection: connection
        )
        self.send(head)
    }

    /// Writes a part of the body, without a flush.
    func write(_ body: ByteBuffer) {
        // An empty chunk would end the body.
        guard self.encoder.isChunked, body.readableBytes > 0 else { return self.send(body) }
        self.send(ResponseEncoder.chunkHead(bytes: body.readableBytes))
        self.send(body)
        self.send(ResponseEncoder.chunkEnd)
    }

    func endResponse() {
        guard self.state.endResponse() else { return }
        if self.encoder.isChunked { self.send(ResponseEncoder.lastChunk) }
        self.flush()
    }

    func flush() { self.context?.flush() }

    private func send(_ bytes: ByteBuffer) {
        self.context?.write(self.wrapOutboundOut(bytes), promise: nil)
    }

    /// Resumes when the socket takes more; throws ``HTTPConnectionError`` if it never will.
    func awaitWritable(_ writer: CheckedContinuation<Void, any Error>) {
        precondition(self.writer == nil, "One writer at a time.")
        guard let context = self.context, context.channel.isActive else {
            writer.resume(throwing: self.state.error ?? .closed)
            return
        }
        guard !context.channel.isWritable else {
            writer.resume()
            return
        }
        self.writer = writer
        self.awaitProgress()
    }

    private func awaitProgress() {
        self.acknowledgedBytes = self.context?.channel.acknowledgedBytes ?? 0
        self.writeTimer?.set(in: self.state.limits.idleTimeout)
    }

    /// Resets the connection unless the client has taken ``HTTPLimits/progressBytes`` meanwhile.
    ///
    /// Writability does not show that: the kernel accepts more only after a third of its buffer, which has megabytes,
    /// has left.
    private func writeTimedOut() {
        let wanted = self.acknowledgedBytes + UInt64(self.state.limits.progressBytes)
        if self.context?.channel.acknowledgedBytes ?? 0 >= wanted { return self.awaitProgress() }
        self.failWriter(.responseNotRead)
        self.reset()
    }

    var isWritable: Bool {
        guard let channel = self.context?.channel else { return false }
        return channel.isActive && channel.isWritable
    }

    private func failWriter(_ error: HTTPConnectionError) {
        self.writeTimer?.clear()
        guard let writer = self.writer else { return }
        self.writer = nil
        writer.resume(throwing: error)
    }

    // MARK: Requests and closing

    /// The serving task starts to answer a request, or input that was rejected.
    func beginExchange(_ exchange: ExchangeState) {
        self.state.exchange = exchange
        self.onClose = nil
    }

    /// The serving task has answered the request.
    ///
    /// - Returns: whether the connection takes another one.
    func endExchange() -> Bool {
        if self.state.exchange.response != .ended {
            self.reset()
            return false
        }
        if self.state.exchange.closesAfter {
            self.closeGracefully()
            return false
        }
        return true
    }

    /// Closes after the response to input that was rejected, of which more may arrive.
    func closeRejected() {
        self.state.exchange.requestEnded = false
        self.closeGracefully()
    }

    /// Closes once all writes have left, and reads no further request.
    ///
    /// If the client may still be sending, its input is discarded for a while: closing at once would reset the
    /// connection, and the client could lose the response.
    func closeGracefully() {
        guard let context = self.context else { return }
        switch self.state.beginClosing() {
        case .afterWrites: self.closeAfterWrites()
        case .lingering:
            self.finish(.stopping)
            context.flush()
            context.close(mode: .output, promise: nil)
            context.read()
            self.readTimer?.set(in: self.state.limits.lingerTimeout)
        }
    }

    /// Closes a connection that has no request; its client may still be reading the last response.
    func closeIdle() {
        // Before the end of a TLS handshake no write completes.
        if self.state.exchange.response == .ended { self.closeAfterWrites() } else { self.abort() }
    }

    /// Closes once the kernel has all that was written.
    private func closeAfterWrites() {
        guard let context = self.context else { return }
        self.awaitProgress()
        context.writeAndFlush(self.wrapOutboundOut(ByteBuffer())).assumeIsolated().whenComplete { _ in self.abort() }
    }

    /// Closes at once; unsent data is lost.
    func abort() {
        self.finish(.closed)
        self.context?.close(promise: nil)
    }

    /// Resets the connection (RST), so that the client cannot take a partial response for complete.
    func reset() {
        if let socket = self.context?.channel as? any SocketOptionProvider {
            _ = socket.setSoLinger(linger(l_onoff: 1, l_linger: 0))
        }
        self.finish(.closed)
        guard let context = self.context else { return }
        // Below TLS, whose close_notify alert would mark the response as complete. Without a TLS handler there is no
        // such context.
        let tls = try? context.pipeline.syncOperations.context(name: HTTPChannel.tlsHandlerName)
        (tls ?? context).close(promise: nil)
    }
}

extension ConnectionHandler {
    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        self.readTimer = LoopTimer(on: context.eventLoop) { [unowned self] in self.readTimedOut() }
        self.writeTimer = LoopTimer(on: context.eventLoop) { [unowned self] in
            self.writeTimedOut()
        }
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.readTimer?.stop()
        self.writeTimer?.stop()
        self.finish(.closed)
        self.failWriter(.closed)
        self.context = nil
    }

    func channelActive(context: ChannelHandlerContext) {
        // The serving task may begin before the channel is registered, which ignores a read.
        if self.state.isReading { context.read() }
        context.fireChannelActive()
    }

    func channelInactive(context: ChannelHandlerContext) {
        self.finish(.closed)
        self.failWriter(.closed)
        context.fireChannelInactive()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch self.unwrapInboundIn(data) {
        case .head(var head):
            if let fields = self.rawHead.values(restoring: head.headers) { head.headers = HTTPHeaders(fields) }
            self.deliver(.head(head))
        case .body(let buffer): self.deliver(.body(buffer))
        case .end:
            self.rawHead.messageDidEnd()
            self.deliver(.end)
        }
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        let (beginsHeader, readsSocket) = self.state.readCompleted()
        if beginsHeader { self.readTimer?.set(in: self.state.limits.headerTimeout) }
        if readsSocket { context.read() }
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        if context.channel.isWritable, let writer = self.writer {
            self.writer = nil
            self.writeTimer?.clear()
            writer.resume()
        }
        context.fireChannelWritabilityChanged()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        switch event {
        case ChannelEvent.inputClosed:
            if self.state.isDiscarding { self.abort() } else { self.finish(.closed) }
        case is ChannelShouldQuiesceEvent: if self.state.shutDown() { self.finish(.stopping) }
        default: break
        }
        context.fireUserInboundEventTriggered(event)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        let error = HTTPConnectionError(error)
        guard self.state.isDiscarding else { return self.finish(error) }
        // Discarded input need not be HTTP.
        if error == .closed { self.abort() }
    }
}
