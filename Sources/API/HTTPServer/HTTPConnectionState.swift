import NIOCore
import NIOHTTP1

/// HTTP/1 server connection as a pure state machine: request order, read-ahead, timeouts, closing.
///
/// ``ConnectionHandler`` executes what the methods return; there is no socket, clock or task here.
///
///     wait for a head ──► read the body ──► respond ──► drop the rest of the body
///            ▲                                                     │
///            └───────────────────── keep-alive ────────────────────┘
///
/// The socket is read while the serving task waits, and one socket buffer ahead: of the body being read, and of the
/// next request once one has arrived completely, since stopping and restarting reads costs two system calls. Pipelined
/// requests are answered in order, because the task takes the next head only after it has sent the response. Parts that
/// arrive earlier are buffered: little more than two socket reads.
struct HTTPConnectionState {
    /// One part of the client's input.
    enum Part {
        case head(HTTPRequestHead)
        case body(ByteBuffer)
        /// The end of the request; trailers are dropped.
        case end
        case failed(HTTPConnectionError)
    }

    /// A part for the serving task.
    struct Delivery {
        let part: Part
        /// Whether the socket is to be read now.
        var readsSocket = false
    }

    enum Next {
        case part(Delivery)
        /// Nothing is buffered: the task waits, at most for the timeout.
        case wait(timeout: Duration, readsSocket: Bool)
    }

    enum Timeout: Equatable {
        case ignore
        /// The body is fast enough: the next window begins.
        case extend(Duration)
        case fail(HTTPConnectionError)
        /// The time to discard input is over.
        case close
    }

    enum Closing: Equatable {
        /// The client has sent everything: closes once all writes have left.
        case afterWrites
        /// The client may still be sending: its input is discarded for ``HTTPLimits/lingerTimeout``.
        case lingering
    }

    private enum Wait {
        case none, head, body
    }

    let limits: HTTPLimits
    /// The request being answered.
    var exchange = ExchangeState()
    /// Set once; afterwards only buffered parts are delivered.
    private(set) var error: HTTPConnectionError?
    /// Whether the connection takes no further request.
    private(set) var isClosing = false
    /// Whether the remaining input is discarded.
    private(set) var isDiscarding = false

    /// Longest wait for the first byte of the next request.
    private var firstByteTimeout: Duration
    private var buffered = CircularBuffer<Part>()
    /// The memory of the buffered body, and the number of buffered heads and ends.
    private var bufferedBytes = 0
    private var bufferedHeads = 0
    private var bufferedEnds = 0
    /// The least memory of a buffered part: a chunked body can have one for each byte.
    private static let partBytes = 64
    /// What the serving task waits for.
    private var wait = Wait.none
    /// Whether bytes of an incomplete head have arrived.
    private var hasPartialHead = false
    /// Whether a read of the socket has been requested and is not over.
    private(set) var isReading = false
    /// Whether the current socket read has produced a part.
    private var hasReadPart = false
    private var rate = BodyRate()

    /// `firstByteTimeout` applies to the first request only, ``HTTPLimits/idleTimeout`` to others.
    init(limits: HTTPLimits, firstByteTimeout: Duration) {
        self.limits = limits
        self.firstByteTimeout = firstByteTimeout
    }

    /// Whether the end of the current request has arrived, delivered or not.
    var hasWholeRequest: Bool {
        self.exchange.requestEnded || self.bufferedEnds > 0
    }

    /// Adds a part to the counts of the buffer, or with the sign -1 takes it off.
    private mutating func count(_ part: Part, sign: Int) {
        switch part {
        case .head: self.bufferedHeads += sign
        case .body(let buffer):
            self.bufferedBytes += sign * max(buffer.readableBytes, Self.partBytes)
        case .end: self.bufferedEnds += sign
        case .failed: break
        }
    }

    // MARK: Input

    /// Takes the next buffered part, or the error; nil if the task has to wait.
    mutating func takeBuffered() -> Delivery? {
        guard let part = self.buffered.popFirst() else {
            return self.error.map { Delivery(part: .failed($0)) }
        }
        self.count(part, sign: -1)
        return Delivery(part: part, readsSocket: self.didTake(part))
    }

    /// Takes the next part, or begins to wait for it: for a head, or for more of a body.
    ///
    /// - Precondition: the task does not wait already.
    mutating func next(head: Bool, now: @autoclosure () -> NIODeadline) -> Next {
        precondition(self.wait == .none, "One reader at a time.")
        // Shutdown began between two requests, while the task did not wait.
        if head, self.isClosing, !self.hasPartialHead, self.buffered.isEmpty, self.error == nil {
            self.error = .stopping
        }
        if let delivery = self.takeBuffered() { return .part(delivery) }
        self.wait = head ? .head : .body
        let timeout: Duration
        if head {
            timeout = self.hasPartialHead ? self.limits.headerTimeout : self.firstByteTimeout
        } else {
            timeout = self.rate.beginWaiting(at: now(), window: self.limits.bodyWindow)
        }
        return .wait(timeout: timeout, readsSocket: self.beginRead())
    }

    /// Buffers a part that was read.
    ///
    /// - Returns: the part for the task if it waits; its wait has ended then.
    mutating func receive(_ part: Part, now: @autoclosure () -> NIODeadline) -> Delivery? {
        self.hasReadPart = true
        guard !self.isDiscarding, self.error == nil else { return nil }
        self.buffered.append(part)
        self.count(part, sign: 1)
        guard self.wait != .none else { return nil }
        if case .body(let buffer) = part {
            self.rate.endWaiting(at: now(), bytes: buffer.readableBytes)
        }
        self.wait = .none
        return self.takeBuffered()
    }

    /// The socket read is over.
    ///
    /// - Returns: whether ``HTTPLimits/headerTimeout`` begins, and whether to read again.
    mutating func readCompleted() -> (beginsHeader: Bool, readsSocket: Bool) {
        self.isReading = false
        defer { self.hasReadPart = false }
        if self.isDiscarding { return (false, true) }
        switch self.wait {
        case .head:
            let beginsHeader = !self.hasPartialHead
            self.hasPartialHead = true
            return (beginsHeader, self.beginRead())
        case .body: return (false, self.beginRead())
        case .none:
            guard self.hasWholeRequest, self.bufferedHeads == 0, !self.isClosing else { return (false, false) }
            if !self.hasReadPart { self.hasPartialHead = true }
            return (false, self.beginRead())
        }
    }

    private mutating func didTake(_ part: Part) -> Bool {
        switch part {
        case .head:
            self.hasPartialHead = false
            self.firstByteTimeout = self.limits.idleTimeout
            self.rate = BodyRate()
            self.exchange.requestEnded = false
            return false
        case .body(let buffer):

            self.exchange.didReceive(buffer.readableBytes)
            // One buffer of read-ahead: the next bytes travel while these are processed.
            return self.bufferedBytes < self.limits.bodyAheadBytes && !self.hasWholeRequest && self.beginRead()
        case .end:
            self.exchange.requestEnded = true
            return false
        case .failed: return false
        }
    }

    private mutating func beginRead() -> Bool {
        guard !self.isReading, self.error == nil else { return false }
        self.isReading = true
        return true
    }

    // MARK: Response

    /// Whether `100 Continue` is to be sent, because the task reads the body now.
    mutating func acceptsBody() -> Bool {
        guard self.exchange.expectsContinue else { return false }
        self.exchange.expectsContinue = false
        return self.exchange.response == .none
    }

    /// Decides whether the connection outlives this response.
    ///
    /// - Returns: the value of the `Connection` header; nil for none.
    mutating func beginResponse() -> String? {
        precondition(self.exchange.response == .none, "A response begins once.")
        self.exchange.response = .begun
        self.exchange.closesAfter = !self.keepsConnection
        if self.exchange.closesAfter { return "close" }
        return self.exchange.version == .http1_0 ? "keep-alive" : nil
    }

    /// - Returns: false if no response was begun, or it has ended already.
    mutating func endResponse() -> Bool {
        guard self.exchange.response == .begun else { return false }
        self.exchange.response = .ended
        return true
    }

    private var keepsConnection: Bool {
        guard self.exchange.keepsAlive, !self.isClosing else { return false }
        // A client that still waits for 100 may send its body or not: it could not be distinguished from the next head.
        if self.exchange.expectsContinue { return false }
        if self.hasWholeRequest { return true }
        guard let remaining = self.exchange.remainingBytes else { return false }
        return remaining <= self.limits.drainBytes
    }

    // MARK: Closing

    /// Ends the input; only the first error counts.
    ///
    /// - Returns: what the task gets if it waits; its wait has ended then.
    mutating func fail(_ error: HTTPConnectionError) -> Part? {
        guard self.error == nil else { return nil }
        self.error = error
        guard self.wait != .none else { return nil }
        self.wait = .none
        return self.takeBuffered()?.part
    }

    /// The timeout of the wait, or of discarding input, has expired.
    mutating func readTimedOut(at now: NIODeadline) -> Timeout {
        if self.isDiscarding { return .close }
        switch self.wait {
        case .none: return .ignore
        case .head: return .fail(self.hasPartialHead ? .headerTooSlow : .idle)
        case .body:
            guard self.rate.isSufficient(for: self.limits) else { return .fail(.bodyTooSlow) }
            self.rate = BodyRate()
            return .extend(self.rate.beginWaiting(at: now, window: self.limits.bodyWindow))
        }
    }

    /// Graceful shutdown: the request in progress is the last one.
    ///
    /// - Returns: whether the connection is idle, and ends now.
    mutating func shutDown() -> Bool {
        self.isClosing = true
        return self.wait == .head && !self.hasPartialHead
    }

    /// Stops reading requests, after the last response.
    mutating func beginClosing() -> Closing {
        self.isClosing = true
        if self.hasWholeRequest && self.exchange.isDelimited || self.error == .closed {
            return .afterWrites
        }
        self.isDiscarding = true
        self.buffered.removeAll()
        self.bufferedBytes = 0
        self.bufferedHeads = 0
        self.bufferedEnds = 0
        return .lingering
    }
}
