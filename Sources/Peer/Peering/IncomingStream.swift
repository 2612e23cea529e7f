import NIOCore
import Runtime
import Wire

/// A message that is being received, and the memory reserved for it.
struct IncomingStream {
    private(set) var message: IncomingMessage
    /// The S3 request that a request belongs to, if its sender has sent the id.
    let context: RequestContext?
    /// Bytes taken from the budget for it.
    private(set) var reservedBytes = 0
    /// When credit was given.
    private(set) var grantedAt: NIODeadline?

    init(_ message: IncomingMessage, of context: RequestContext? = nil) {
        self.message = message
        self.context = context
    }

    /// Bytes to reserve before credit is given; 0 if the message needs none.
    var bytesToReserve: Int {
        self.message.prefix.creditBytes > 0 ? self.message.prefix.contentBytes : 0
    }

    /// Whether all of the message has arrived, and its memory is reserved.
    var isReady: Bool { self.message.isComplete && self.reservedBytes == self.bytesToReserve }

    /// Takes over a reservation of ``bytesToReserve``.
    ///
    /// - Returns: the credit to send.
    @discardableResult
    mutating func grant(at now: NIODeadline) -> Int {
        self.reservedBytes = self.bytesToReserve
        self.grantedAt = now
        self.message.grant()
        return self.message.prefix.creditBytes
    }

    mutating func receive(_ piece: ByteBuffer, standingCredit: Int = 0) throws(FrameError) {
        try self.message.receive(piece, standingCredit: standingCredit)
    }
}

extension IncomingMessage {
    /// - Precondition: it is complete.
    var whole: PeerMessage {
        PeerMessage(kind: self.prefix.kind, epoch: self.prefix.epoch, head: self.head, body: self.body)
    }
}

extension MemoryLimiter {
    /// Takes `bytes` for content that has not been announced yet, if there is plenty of memory.
    ///
    /// A silent peer may hold such credit for seconds. So at most this `percent` of the memory may be in use
    /// afterwards, and there must be room left for the longest message.
    func takeAhead(_ bytes: Int, upToPercent percent: Int) -> Bool {
        let spare = max(self.total - self.total * percent / 100, PeeringSettings.messageBytesMax)
        return self.tryTake(bytes, leaving: spare)
    }

    /// Takes `bytes` in their turn, then calls `then` on the loop.
    ///
    /// A task of its own waits for them, since the connection goes on meanwhile. `then` releases the bytes if they are
    /// not needed any more.
    ///
    /// - Precondition: the caller is on the loop.
    func take(_ bytes: Int, on loop: any EventLoop, then: @escaping @Sendable () -> Void) {
        if self.tryTake(bytes) { return then() }
        Task {
            await self.take(bytes)
            loop.execute(then)
        }
    }
}
