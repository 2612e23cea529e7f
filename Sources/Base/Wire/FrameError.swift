/// Protocol violations, after which the connection is closed.
package enum FrameError: Error, Hashable, Sendable {
    case badMagic(found: UInt32)
    case unsupportedVersion(found: UInt8)
    case unknownKind(UInt8)
    case unknownFlags(UInt16)
    /// A stream number of 0 where the kind needs one, or the reverse.
    case badStream(kind: FrameKind, stream: UInt64)
    /// Frames of the kind do not have payloads of that length.
    case badLength(kind: FrameKind, bytes: Int)
    /// The checksum is not that of the frame.
    case damaged(kind: FrameKind, stream: UInt64)
    case headTooLong(bytes: Int)
    case bodyTooLong(bytes: Int)
    /// The first frame of a message carries another part of the head than it must.
    case wrongFirstPart(announced: Int, found: Int)
    /// More content than announced, or than credit was given for.
    case tooMuchData(stream: UInt64)
    /// The frame belongs to no stream that is open.
    case unknownStream(kind: FrameKind, stream: UInt64)
    /// A second request with the number of an open stream.
    case streamInUse(UInt64)
    /// More requests open at once than allowed.
    case tooManyStreams(limit: Int)
    /// The frame has the wrong direction: a reply to a listener, a request to a dialer.
    case unexpectedKind(FrameKind)
}
