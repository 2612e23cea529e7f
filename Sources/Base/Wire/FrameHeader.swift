package import NIOCore

/// Kinds of frames.
package enum FrameKind: UInt8, Hashable, Sendable, CaseIterable {
    /// Opens a stream: prefix of the message and the beginning of its head.
    case request = 1
    /// Answers a stream: the same shape as a request.
    case reply = 2
    /// The next bytes of a message after its first frame: head, then body.
    case data = 3
    /// Flow control: the receiver has room for this many more bytes of the message.
    case credit = 4
    /// The dialer no longer wants the reply.
    case cancel = 5
    /// Keep-alive, answered by a pong.
    case ping = 6
    case pong = 7
    /// The listener is shutting down: it finishes the open requests and takes no more.
    case goAway = 8
    /// A request after the id (u64) of the S3 request that it belongs to.
    case requestWithID = 9
    /// A request after such an id, which is 0 if there is none, and the credit (u32) for its reply.
    case requestWithCredit = 10
    /// The listener grants this many bytes of standing credit, or the dialer returns them.
    case standingCredit = 11

    /// Bytes that precede the prefix in the first frame of a message.
    package var leadingBytes: Int {
        switch self {
        case .requestWithID: 8
        case .requestWithCredit: 12
        default: 0
        }
    }

    /// Lengths that the payload may have.
    var payloadBytes: ClosedRange<Int> {
        switch self {
        case .request, .requestWithID, .requestWithCredit, .reply:
            (self.leadingBytes + MessagePrefix.byteCount)...(self.leadingBytes + MessagePrefix.byteCount
                + FrameLimit.windowBytes)
        case .data: 1...FrameLimit.payloadBytes
        case .credit, .standingCredit: 4...4
        case .cancel, .ping, .pong, .goAway: 0...0
        }
    }

    /// Whether frames of this kind belong to a stream; the others have the number 0.
    var hasStream: Bool {
        switch self {
        case .request, .requestWithID, .requestWithCredit, .reply, .data, .credit, .cancel: true
        case .ping, .pong, .goAway, .standingCredit: false
        }
    }
}

/// The 24 bytes before every payload.
///
/// Layout: docs/protocol/frames.md, "Header". Big-endian:
///
///     magic u32 | version u8 | kind u8 | flags u16 = 0 | stream u64 | payload bytes u32
///     | checksum u32
///
/// The checksum is the CRC32C of the 20 bytes before it and of the payload.
package struct FrameHeader: Hashable, Sendable {
    package static let byteCount = 24
    static let magic: UInt32 = 0x5452_494F  // "TRIO"
    static let version: UInt8 = 1

    package let kind: FrameKind
    package let stream: UInt64
    package let payloadBytes: Int
    package let checksum: UInt32

    /// Reads one header and moves the reader index past it.
    ///
    /// - Returns: `nil`, with the buffer untouched, until ``byteCount`` bytes have arrived.
    package static func decode(from buffer: inout ByteBuffer) throws(FrameError) -> FrameHeader? {
        typealias Fields = (UInt32, UInt8, UInt8, UInt16, UInt64, UInt32, UInt32)
        guard let (magic, version, tag, flags, stream, bytes, checksum) = buffer.readMultipleIntegers(as: Fields.self)
        else { return nil }
        guard magic == Self.magic else { throw .badMagic(found: magic) }
        guard version == Self.version else { throw .unsupportedVersion(found: version) }
        guard let kind = FrameKind(rawValue: tag) else { throw .unknownKind(tag) }
        guard flags == 0 else { throw .unknownFlags(flags) }
        guard kind.hasStream == (stream != 0) else { throw .badStream(kind: kind, stream: stream) }
        guard kind.payloadBytes.contains(Int(bytes)) else {
            throw .badLength(kind: kind, bytes: Int(bytes))
        }
        return FrameHeader(kind: kind, stream: stream, payloadBytes: Int(bytes), checksum: checksum)
    }

    /// Appends the header of a frame with that payload, but not the payload.
    ///
    /// - Precondition: the length of the payload and the stream number go with the kind.
    package static func encode(_ kind: FrameKind, stream: UInt64, payload: ByteBuffer, into buffer: inout ByteBuffer) {
        precondition(
            kind.payloadBytes.contains(payload.readableBytes) && kind.hasStream == (stream != 0),
            "The sender checks what the receiver checks."
        )
        let bytes = payload.readableBytes
        var checksum = Self.headerChecksum(kind, stream: stream, payloadBytes: bytes)
        checksum.update(payload)
        FrameHeader(kind: kind, stream: stream, payloadBytes: bytes, checksum: checksum.value).write(into: &buffer)
    }

    /// Writes the header into ``byteCount`` bytes at `start`; all after them are the payload.
    static func fill(_ frame: inout ByteBuffer, at start: Int, _ kind: FrameKind, stream: UInt64) {
        let payloadBytes = frame.writerIndex - start - Self.byteCount
        precondition(
            kind.payloadBytes.contains(payloadBytes) && kind.hasStream == (stream != 0),
            "The sender checks what the receiver checks."
        )
        var checksum = Self.headerChecksum(kind, stream: stream, payloadBytes: payloadBytes)
        unsafe frame.withUnsafeReadableBytes { bytes in
            let payload = unsafe bytes[(bytes.count - payloadBytes)...]
            unsafe checksum.update(UnsafeRawBufferPointer(rebasing: payload))
        }
        frame.moveWriterIndex(to: start)
        FrameHeader(kind: kind, stream: stream, payloadBytes: payloadBytes, checksum: checksum.value).write(
            into: &frame
        )
        frame.moveWriterIndex(forwardBy: payloadBytes)
    }

    /// The checksum of the header, to be continued with the payload.
    func checksumOfHeader() -> CRC32C {
        Self.headerChecksum(self.kind, stream: self.stream, payloadBytes: self.payloadBytes)
    }

    /// The checksum of the 20 bytes before the checksum field.
    private static func headerChecksum(_ kind: FrameKind, stream: UInt64, payloadBytes: Int) -> CRC32C {
        let fields = (
            Self.magic.bigEndian, Self.version, kind.rawValue, UInt16(0), stream.bigEndian,
            UInt32(payloadBytes).bigEndian
        )
        var checksum = CRC32C()
        unsafe withUnsafeBytes(of: fields) { bytes in
            assert(bytes.count == Self.byteCount - 4, "The fields need no padding.")
            unsafe checksum.update(bytes)
        }
        return checksum
    }

    private func write(into buffer: inout ByteBuffer) {
        buffer.writeMultipleIntegers(
            Self.magic,
            Self.version,
            self.kind.rawValue,
            UInt16(0),
            self.stream,
            UInt32(self.payloadBytes),
            self.checksum
        )
    }
}
