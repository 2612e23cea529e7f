import NIOCore
import NIOHTTP1
import Platform

/// Passes to async-http-client only the responses that its state machines are known to handle.
///
/// The library asserts the order of a response's parts, and a failed assertion stops the process. The other server
/// chooses those parts. So this handler admits one grammar for each request, and fails the request on anything else:
///
///     request ─► up to 16 interim heads, dropped ─► one final head ─► body parts ─► end
///
/// It also bounds the bytes between two parts, and the time without progress.
///
/// Source: docs/protocol/network.md, "Outgoing HTTP".
final class ResponseGuard: ChannelDuplexHandler {
    typealias InboundIn = HTTPClientResponsePart
    typealias InboundOut = HTTPClientResponsePart
    typealias OutboundIn = HTTPClientRequestPart

    /// Carries the body of a response that has refused an upload in progress.
    ///
    /// Only an error makes the library release the source of an upload that it has paused.
    struct EarlyRefusal: Error {
        let body: ByteBuffer
    }

    private enum State: Equatable {
        case idle
        case awaitingHead(interimHeads: Int)
        case receivingBody
        case receivingRefusal
        case closed
    }

    /// Stands before the decoder, and reports the raw bytes to the guard.
    private final class ByteCounter: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer

        private let owner: ResponseGuard

        init(for owner: ResponseGuard) { self.owner = owner }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            guard self.owner.admits(bytes: Self.unwrapInboundIn(data).readableBytes) else { return }
            context.fireChannelRead(data)
        }
    }

    static let interimHeadsMax = 16
    /// The most bytes between two parts of a response (1 MiB): four times the largest read.
    static let undecodedBytesMax = 1 << 20
    private static let refusalBytesMax = 256 << 10
    /// The statuses that end a request; some servers use those above 599 for errors.
    private static let finalStatuses: ClosedRange<UInt> = 200...999

    private let idleTimeout: TimeAmount
    private let rawHead = RawHead(bytesMax: ResponseGuard.undecodedBytesMax)
    private var context: ChannelHandlerContext?
    private var state = State.idle
    private var undecodedBytes = 0
    private var refusal = ByteBuffer()
    /// The head of an early refusal, until its body has ended.
    ///
    /// After such a head the library discards the parts of the upload, and at its end reports a wrong length in place
    /// of the refusal.
    private var refusalHead: HTTPResponseHead?
    /// Whether the socket has taken all of the last request.
    private var isRequestSent = true
    /// Why the guard has closed the connection.
    private var failure: (any Error)?
    /// Runs while the socket takes no more bytes, and during an early refusal.
    private var stallTimer: Scheduled<Void>?

    private init(idleTimeout: TimeAmount) { self.idleTimeout = idleTimeout }

    /// Adds the guard around the response decoder of a connection that has read nothing yet.
    ///
    /// - Precondition: the caller runs on the channel's event loop.
    static func install(in channel: any Channel, idleTimeout: TimeAmount) throws {
        let pipeline = channel.pipeline.syncOperations
        let decoder = try pipeline.handler(type: ByteToMessageHandler<HTTPResponseDecoder>.self)
        let handler = ResponseGuard(idleTimeout: idleTimeout)
        try pipeline.addHandler(handler, position: .after(decoder))
        try pipeline.addHandler(ByteCounter(for: handler), position: .before(decoder))
        try pipeline.addHandler(handler.rawHead, position: .before(decoder))
    }

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        self.stallTimer?.cancel()
    }

    // MARK: - Responses

    // Each method sets the state first: the library may send the next request from within a call.
    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        self.undecodedBytes = 0
        let part = Self.unwrapInboundIn(data)
        if case .end = part { self.rawHead.messageDidEnd() }
        switch (self.state, part) {
        case (.awaitingHead, .head(var head)) where Self.finalStatuses.contains(head.status.code):
            if let fields = self.rawHead.values(restoring: head.headers) { head.headers = HTTPHeaders(fields) }
            let isRefusal = head.status.code >= 300 && !self.isRequestSent
            self.state = isRefusal ? .receivingRefusal : .receivingBody
            if isRefusal { self.watchProgress(of: context.channel) }
            // The next request must not find the rest of this one on its connection.
            if !self.isRequestSent {
                head.headers.replaceOrAdd(name: "Connection", value: "close")
            }
            guard !isRefusal else { return self.refusalHead = head }
            context.fireChannelRead(Self.wrapInboundOut(.head(head)))
        case (.awaitingHead(let count), .head(let head)):
            guard (100...199).contains(head.status.code), head.status.code != 101, count < Self.interimHeadsMax else {
                return self.fail("the response has an unexpected status")
            }
            self.state = .awaitingHead(interimHeads: count + 1)
        case (.receivingBody, .body): context.fireChannelRead(data)
        case (.receivingRefusal, .body(let part)):
            self.refusal.writeImmutableBuffer(part)
            guard self.refusal.readableBytes > Self.refusalBytesMax else { return }
            self.close(reporting: HTTPFailure.tooLong(limit: Self.refusalBytesMax))
        case (.receivingRefusal, .end): self.close(reporting: EarlyRefusal(body: self.refusal))
        case (.receivingBody, .end):
            self.state = .idle
            context.fireChannelRead(data)
        default: self.fail("the response is not HTTP")
        }
    }

    private func admits(bytes: Int) -> Bool {
        self.undecodedBytes += bytes
        if self.undecodedBytes > Self.undecodedBytesMax {
            self.fail("the headers of the response are too long")
        }
        return self.state != .closed
    }

    // MARK: - Requests

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        var promise = promise
        switch (self.state, Self.unwrapOutboundIn(data)) {
        case (.idle, .head):
            self.state = .awaitingHead(interimHeads: 0)
            self.isRequestSent = false
        case (.closed, _), (_, .head):
            self.fail("the connection is not ready for a request")
            promise?.fail(HTTPFailure.closedEarly)
            return
        case (_, .body): break
        case (_, .end):
            let flushed = context.eventLoop.makePromise(of: Void.self)
            flushed.futureResult.assumeIsolated().whenComplete { [promise] result in
                if case .success = result { self.isRequestSent = true }
                // The library reports the error of this write in place of the one that caused it.
                promise?.completeWith(result.mapError { self.failure ?? $0 })
            }
            promise = flushed
        }
        context.write(data, promise: promise)
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        self.stallTimer?.cancel()
        if !context.channel.isWritable || self.state == .receivingRefusal {
            self.watchProgress(of: context.channel)
        }
        context.fireChannelWritabilityChanged()
    }

    /// Fails the request unless the socket takes some of its bytes within the idle timeout.
    private func watchProgress(of channel: any Channel) {
        func waitingBytes() -> Int? { try? channel.syncOptions?.getOption(.bufferedWritableBytes) }
        let before = waitingBytes()
        self.stallTimer?.cancel()
        self.stallTimer = channel.eventLoop.assumeIsolated().scheduleTask(in: self.idleTimeout) {
            guard waitingBytes() == before else { return self.watchProgress(of: channel) }
            self.fail("timed out waiting for the server")
        }
    }

    // MARK: - The end of the connection

    func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        self.state = .closed
        context.close(mode: mode, promise: promise)
    }

    func channelInactive(context: ChannelHandlerContext) {
        self.state = .closed
        self.passRefusalHead(context: context)
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        self.passRefusalHead(context: context)
        context.fireErrorCaught(error)
    }

    private func passRefusalHead(context: ChannelHandlerContext) {
        guard let head = self.refusalHead.take() else { return }
        context.fireChannelRead(Self.wrapInboundOut(.head(head)))
    }

    /// A connection that closes before it has become active has only this event.
    func channelUnregistered(context: ChannelHandlerContext) {
        self.close(reporting: HTTPFailure.closedEarly)
        context.fireChannelUnregistered()
    }

    private func fail(_ reason: String) { self.close(reporting: HTTPFailure.broken(reason)) }

    /// Reports the error before it closes, since a close ends a body without a length successfully.
    private func close(reporting error: any Error) {
        guard self.state != .closed, let context = self.context else { return }
        self.state = .closed
        self.failure = error
        self.passRefusalHead(context: context)
        context.fireErrorCaught(error)
        context.close(promise: nil)
    }
}

extension HTTPFailure {
    static let closedEarly = HTTPFailure.broken("the server closed the connection early")
}
