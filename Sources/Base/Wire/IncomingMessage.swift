package import NIOCore

/// Reassembles a message from its frames.
///
/// Memory for content beyond the window is allocated by ``grant()``, once it has been reserved, and not when the sender
/// announces it.
package struct IncomingMessage: Sendable {
    package let stream: UInt64
    package let prefix: MessagePrefix
    package private(set) var head: ByteBuffer
    package private(set) var body = ByteBuffer()
    /// Content that the sender may have sent.
    private var allowed: Int
    private var received: Int

    /// Reads the payload of a first frame.
    ///
    /// Copies the bytes that it keeps, so that the receive buffer can be freed.
    package init(stream: UInt64, payload: ByteBuffer) throws(FrameError) {
        var payload = payload
        let prefix = try MessagePrefix(from: &payload)
        guard payload.readableBytes == prefix.firstPartBytes else {
            throw .wrongFirstPart(announced: prefix.firstPartBytes, found: payload.readableBytes)
        }
        let head = unsafe payload.withUnsafeReadableBytes { unsafe ByteBuffer(bytes: $0) }
        self.init(stream: stream, prefix: prefix, head: head)
    }

    private init(stream: UInt64, prefix: MessagePrefix, head: ByteBuffer) {
        self.stream = stream
        self.prefix = prefix
        self.received = head.readableBytes
        self.head = head
        self.allowed = min(FrameLimit.windowBytes, prefix.contentBytes)
    }

    package var isComplete: Bool { self.received == self.prefix.contentBytes }

    /// Bytes that have arrived on standing credit, and that the message's own does not cover yet.
    package var advancedBytes: Int { max(0, self.received - self.allowed) }

    /// Allocates memory for all of the content; the caller sends ``MessagePrefix/creditBytes`` of credit.
    ///
    /// - Precondition: called once, for a message that needs credit.
    package mutating func grant() {
        precondition(self.allowed < self.prefix.contentBytes, "Credit is given once.")
        self.allowed = self.prefix.contentBytes
        self.head.reserveCapacity(self.prefix.headBytes)
        self.body.reserveCapacity(self.prefix.bodyBytes)
    }

    /// Appends the next bytes of the content: head, then body.
    ///
    /// `standingCredit` is what is left of that of the connection, in bytes.
    package mutating func receive(_ piece: ByteBuffer, standingCredit: Int = 0) throws(FrameError) {
        let end = min(self.prefix.contentBytes, max(self.allowed, self.received) + standingCredit)
        guard piece.readableBytes <= end - self.received else {
            throw .tooMuchData(stream: self.stream)
        }
        self.received += piece.readableBytes
        var piece = piece
        let headBytes = self.prefix.headBytes - self.head.readableBytes
        if let part = piece.readSlice(length: min(headBytes, piece.readableBytes)) {
            self.head.writeImmutableBuffer(part)
        }
        if self.body.readableBytes == 0, piece.readableBytes > 0 {
            let bodyBytes = max(0, self.allowed - self.prefix.headBytes)
            self.body.reserveCapacity(min(self.prefix.bodyBytes, bodyBytes))
        }
        self.body.writeImmutableBuffer(piece)
    }
}
