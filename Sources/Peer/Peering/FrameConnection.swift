import Logging
import NIOCore
import Runtime
import Wire

/// One end of a connection, which receives its frames.
///
/// All functions are called on the loop.
protocol ConnectionEnd: AnyObject {
    func receive(_ part: FrameDecoder.Part, on connection: FrameConnection) throws(FrameError)
    /// The last frame of a queued message was handed to the socket.
    func didSend(_ stream: UInt64, on connection: FrameConnection)
    /// Called about every half of the ping interval.
    func tick(_ now: NIODeadline, on connection: FrameConnection)
    func didClose(_ connection: FrameConnection)
}

/// Channel handler that reads and writes the frames of one authenticated connection.
///
/// Writes while the socket takes bytes, and flushes once per turn of the event loop. All functions are called on the
/// loop of the channel.
final class FrameConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// Size of the reads from the socket, in bytes.
    static let readBytes = 256 << 10
    /// Messages up to this size share a buffer, which is written when it has as many bytes.
    private static let batchBytes = 8 << 10
    /// Initial capacity of each such buffer: a stalled socket keeps them all.
    private static let usualBatchBytes = 1 << 10

    let channel: any Channel
    /// Where the tasks of its requests run.
    let executor: EventLoopExecutor
    /// When bytes were received last.
    private(set) var lastReceived = NIODeadline.now()
    private let end: any ConnectionEnd
    private let tickInterval: TimeAmount
    private let instruments: PeerInstruments
    private let logger: Logger
    private var decoder = FrameDecoder()
    private var outbox = Outbox()
    /// Frames of short messages, which precede all of ``outbox``: one write serves them all.
    private var batch = ByteBuffer()
    private var context: ChannelHandlerContext?
    /// Bytes written to the channel since its last flush.
    private var unflushedBytes = 0
    private var isPumpScheduled = false
    private var isPumping = false
    private var isEncrypted = false
    private var isClosed = false

    init(
        channel: any Channel,
        end: any ConnectionEnd,
        tickInterval: Duration,
        instruments: PeerInstruments,
        logger: Logger
    ) {
        self.channel = channel
        self.executor = EventLoopExecutor.of(channel.eventLoop)
        self.end = end
        self.tickInterval = TimeAmount(tickInterval)
        self.instruments = instruments
        self.logger = logger
    }

    var loop: any EventLoop { self.channel.eventLoop }

    /// Puts the handler at the end of the channel's pipeline.
    func install() throws {
        self.isEncrypted = (try? self.channel.pipeline.syncOperations.context(name: PeerTLS.handlerName)) != nil
        if let options = self.channel.syncOptions {
            let allocator = FixedSizeRecvByteBufferAllocator(capacity: Self.readBytes)
            try options.setOption(.recvAllocator, value: allocator)
        }
        try self.channel.pipeline.syncOperations.addHandler(self)
    }

    // MARK: Sending

    /// Bytes after which a connection with TLS is flushed.
    private static let encryptedFlushBytes = 256 << 10

    /// Sends a message with the next flush; a short one skips an empty queue.
    ///
    /// - Returns: whether it was queued: only then ``ConnectionEnd/didSend(_:on:)`` follows.
    @discardableResult
    func send(_ message: OutgoingMessage) -> Bool {
        self.instruments.sent(message.prefix)
        self.schedulePump()
        if self.outbox.isEmpty, !self.isClosed, let context = self.context, context.channel.isWritable {
            if self.batch.capacity == 0 { self.batch.reserveCapacity(Self.usualBatchBytes) }
            if message.writeSingleFrame(bytesMax: Self.batchBytes, into: &self.batch) {
                if self.batch.readableBytes >= Self.batchBytes { self.writeBatch(to: context) }
                return false
            }
        }
        self.outbox.add(message)
        return true
    }

    func send(_ frame: ControlFrame) {
        self.outbox.add(frame)
        if self.outbox.isOverfull { return self.close(because: "the peer does not read") }
        self.schedulePump()
    }

    func grant(_ bytes: Int, stream: UInt64) -> Bool {
        defer { self.schedulePump() }
        return self.outbox.grant(bytes, stream: stream)
    }

    /// Whether a message of the stream is still to be sent, all or in part.
    func isSending(_ stream: UInt64) -> Bool { self.outbox.holds(stream) }

    /// Sends no more of the message.
    @discardableResult
    func drop(_ stream: UInt64) -> Bool { self.outbox.drop(stream) }

    /// Closes once all queued frames have been sent.
    func closeWhenSent() {
        guard !self.isClosed, let context = self.context else { return }
        self.writeBatch(to: context)
        self.pump()
        let bound = NIOLoopBound(context, eventLoop: context.eventLoop)
        context.writeAndFlush(self.wrapOutboundOut(ByteBuffer())).whenComplete { _ in
            bound.value.close(promise: nil)
        }
    }

    /// Closes at once, with a warning in the log if it is an error.
    func close(because reason: String, isError: Bool = true) {
        guard !self.isClosed, let context = self.context else { return }
        if isError {
            self.instruments.failed()
            self.logger.warning("peer connection closed", metadata: ["reason": "\(reason)"])
        }
        context.close(promise: nil)
    }

    private func schedulePump() {
        guard !self.isPumpScheduled, !self.isClosed else { return }
        self.isPumpScheduled = true
        let bound = NIOLoopBound(self, eventLoop: self.loop)
        self.loop.execute {
            bound.value.isPumpScheduled = false
            bound.value.pump()
        }
    }

    /// Writes frames until the socket is full or none is left, and flushes.
    private func pump() {
        // Flushing may call this again, when the socket takes bytes again.
        guard !self.isPumping, !self.isClosed, let context = self.context else { return }
        self.isPumping = true
        defer { self.isPumping = false }
        while !self.isClosed {
            self.writeBatch(to: context)
            while context.channel.isWritable, let (frame, finished) = self.outbox.next() {
                for buffer in frame { self.write(buffer, to: context) }
                if let finished { self.end.didSend(finished, on: self) }
                self.writeBatch(to: context)
                // TLS holds bytes back until a flush, and the channel would stay writable for good.
                if self.isEncrypted, self.unflushedBytes >= Self.encryptedFlushBytes { break }
            }
            guard self.unflushedBytes > 0 else { return }
            self.instruments.sent(bytes: self.unflushedBytes)
            self.unflushedBytes = 0
            context.flush()
        }
    }

    private func writeBatch(to context: ChannelHandlerContext) {
        guard self.batch.readableBytes > 0 else { return }
        let frames = self.batch
        self.batch = ByteBuffer()
        self.write(frames, to: context)
    }

    private func write(_ buffer: ByteBuffer, to context: ChannelHandlerContext) {
        self.unflushedBytes += buffer.readableBytes
        context.write(self.wrapOutboundOut(buffer), promise: nil)
    }

    // MARK: Channel events

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        self.lastReceived = .now()
        self.scheduleTick()
    }

    func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !self.isClosed else { return }
        var bytes = self.unwrapInboundIn(data)
        self.lastReceived = .now()
        self.instruments.received(bytes: bytes.readableBytes)
        do throws(FrameError) {
            while !self.isClosed, let part = try self.decoder.next(from: &bytes) {
                if case .frame(.ping, _, _) = part {
                    self.send(.pong)
                } else {
                    try self.end.receive(part, on: self)
                }
            }
        } catch { self.close(because: "\(error)") }
    }

    func channelReadComplete(context: ChannelHandlerContext) { self.pump() }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        if context.channel.isWritable { self.pump() }
        context.fireChannelWritabilityChanged()
    }

    func channelInactive(context: ChannelHandlerContext) {
        if !self.isClosed {
            self.isClosed = true
            self.end.didClose(self)
        }
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        self.logger.debug("peer connection failed", metadata: ["error": "\(error)"])
        context.close(promise: nil)
    }

    private func scheduleTick() {
        let bound = NIOLoopBound(self, eventLoop: self.loop)
        self.loop.scheduleTask(in: self.tickInterval) {
            let connection = bound.value
            guard !connection.isClosed else { return }
            connection.end.tick(.now(), on: connection)
            connection.scheduleTick()
        }
    }
}
