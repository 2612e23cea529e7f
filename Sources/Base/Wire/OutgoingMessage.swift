package import NIOCore

/// Cuts a message into frames, one at a time.
///
/// The first frame carries the prefix and up to ``FrameLimit/windowBytes`` of the head; data frames carry the rest of
/// the head, then the body, as slices of the buffers given. Content beyond the window waits for credit.
package struct OutgoingMessage: Sendable {
    package let kind: FrameKind
    package let stream: UInt64
    package let prefix: MessagePrefix
    /// Of the S3 request that a request belongs to; nil if there is none, or if the receiver does not support such
    /// frames.
    private let requestID: UInt64?
    /// The longest reply, in bytes, that needs no credit frame; 0 if the request brings no credit.
    private let replyCredit: Int
    private var head: ByteBuffer
    private var body: ByteBuffer
    private var isStarted = false
    /// Content that may still be sent.
    private var credit: Int

    /// `advance` is the credit, in bytes, that the message has from the start beside its window.
    ///
    /// - Precondition: `kind` is request or reply, and head and body keep their limits.
    package init(
        _ kind: FrameKind,
        stream: UInt64,
        requestID: UInt64? = nil,
        replyCredit: Int = 0,
        advance: Int = 0,
        message: UInt8,
        epoch: UInt64,
        head: ByteBuffer,
        body: ByteBuffer
    ) {
        precondition(kind == .request || kind == .reply, "Only these open a message.")
        precondition(kind == .request || requestID == nil, "Replies have no request id.")
        precondition(kind == .request || replyCredit == 0, "Replies bring no credit.")
        self.kind = replyCredit > 0 ? .requestWithCredit : requestID == nil ? kind : .requestWithID
        self.replyCredit = replyCredit
        self.credit = FrameLimit.windowBytes + advance
        self.requestID = requestID
        self.stream = stream
        self.prefix = MessagePrefix(
            kind: message,
            epoch: epoch,
            headBytes: head.readableBytes,
            bodyBytes: body.readableBytes
        )
        self.head = head
        self.body = body
    }

    /// All frames have been returned.
    package var isDone: Bool { self.isStarted && self.bytesLeft == 0 }

    /// There is something to send, and credit for it.
    package var isReady: Bool { !self.isStarted || (self.bytesLeft > 0 && self.credit > 0) }

    private var bytesLeft: Int { self.head.readableBytes + self.body.readableBytes }

    /// Records that the receiver has room for more.
    ///
    /// - Returns: false if that is more than there is to send: the receiver breaks the protocol.
    package mutating func grant(_ bytes: Int) -> Bool {
        guard self.isStarted, bytes > 0, bytes <= self.bytesLeft - self.credit else { return false }
        self.credit += bytes
        return true
    }

    /// The next frame, as buffers to be written one after another.
    ///
    /// - Precondition: ``isReady``.
    package mutating func nextFrame() -> [ByteBuffer] {
        precondition(self.isReady, "Nothing may be sent without credit.")
        guard self.isStarted else { return [self.firstFrame()] }
        let bytes = min(self.credit, FrameLimit.dataBytes)
        let payload =
            self.head.readableBytes > 0 ? Self.take(bytes, from: &self.head) : Self.take(bytes, from: &self.body)
        self.credit -= payload.readableBytes
        var header = ByteBufferAllocator().buffer(capacity: FrameHeader.byteCount)
        FrameHeader.encode(.data, stream: self.stream, payload: payload, into: &header)
        return [header, payload]
    }

    /// Appends the whole message as one frame, if it has at most `bytesMax` of content.
    ///
    /// - Returns: false, with nothing appended, if it is longer or needs more frames.
    package func writeSingleFrame(bytesMax: Int, into frames: inout ByteBuffer) -> Bool {
        guard !self.isStarted, self.prefix.contentBytes == self.prefix.firstPartBytes,
            self.prefix.contentBytes <= bytesMax
        else { return false }
        self.writeFirstFrame(with: self.head, into: &frames)
        return true
    }

    private mutating func firstFrame() -> ByteBuffer {
        self.isStarted = true
        let part = Self.take(self.prefix.firstPartBytes, from: &self.head)
        self.credit -= part.readableBytes
        let bytes = FrameHeader.byteCount + self.kind.leadingBytes + MessagePrefix.byteCount + part.readableBytes
        var frame = ByteBufferAllocator().buffer(capacity: bytes)
        self.writeFirstFrame(with: part, into: &frame)
        return frame
    }

    private func writeFirstFrame(with part: ByteBuffer, into frames: inout ByteBuffer) {
        let start = frames.writerIndex
        frames.writeRepeatingByte(0, count: FrameHeader.byteCount)
        if self.kind.leadingBytes > 0 { frames.writeInteger(self.requestID ?? 0) }
        if self.replyCredit > 0 { frames.writeInteger(UInt32(self.replyCredit)) }
        self.prefix.encode(into: &frames)
        frames.setBuffer(part, at: frames.writerIndex)
        frames.moveWriterIndex(forwardBy: part.readableBytes)
        FrameHeader.fill(&frames, at: start, self.kind, stream: self.stream)
    }

    private static func take(_ bytes: Int, from buffer: inout ByteBuffer) -> ByteBuffer {
        guard let slice = buffer.readSlice(length: min(bytes, buffer.readableBytes)) else {
            preconditionFailure("\(bytes) bytes of \(buffer)")
        }
        return slice
    }
}
