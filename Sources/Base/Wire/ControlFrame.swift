package import NIOCore

/// Short frames, which are sent before all others.
package enum ControlFrame: Hashable, Sendable {
    case credit(stream: UInt64, bytes: Int)
    case standingCredit(bytes: Int)
    case cancel(stream: UInt64)
    case ping
    case pong
    case goAway

    package var encoded: ByteBuffer {
        var payload = ByteBuffer()
        let (kind, stream): (FrameKind, UInt64) =
            switch self {
            case .credit(let stream, _): (.credit, stream)
            case .standingCredit: (.standingCredit, 0)
            case .cancel(let stream): (.cancel, stream)
            case .ping: (.ping, 0)
            case .pong: (.pong, 0)
            case .goAway: (.goAway, 0)
            }
        switch self {
        case .credit(_, let bytes), .standingCredit(let bytes): payload.writeInteger(UInt32(bytes))
        case .cancel, .ping, .pong, .goAway: break
        }
        var frame = ByteBufferAllocator().buffer(capacity: FrameHeader.byteCount + 4)
        FrameHeader.encode(kind, stream: stream, payload: payload, into: &frame)
        frame.writeImmutableBuffer(payload)
        return frame
    }
}
