import NIOCore

/// Reads the ``ProxyHeader`` of a connection, below TLS, and passes on the bytes behind it.
///
/// The header has the timeout of the connection's first byte.
final class ProxyProtocolHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    private enum State {
        /// `admit` gets the header, and returns whether the connection stays open.
        case reading(received: ByteBuffer, admit: (ProxyHeader) -> Bool)
        case forwarding
        case discarding
    }

    private var state: State
    private var hasForwarded = false

    init(admit: @escaping (ProxyHeader) -> Bool) {
        self.state = .reading(received: ByteBuffer(), admit: admit)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch self.state {
        case .forwarding: self.forward(data, context)
        case .discarding: break
        case .reading(var received, let admit):
            self.state = .discarding
            received.writeImmutableBuffer(self.unwrapInboundIn(data))
            do throws(ProxyHeader.Invalid) {
                guard let header = try ProxyHeader.read(from: &received) else {
                    self.state = .reading(received: received, admit: admit)
                    return
                }
                guard admit(header) else { return }
                self.state = .forwarding
                if received.readableBytes > 0 {
                    self.forward(self.wrapInboundOut(received), context)
                }
            } catch {
                let reason = "\(error.reason) from a trusted proxy: see s3.proxy_header"
                context.fireErrorCaught(HTTPConnectionError.malformed(reason))
            }
        }
    }

    private func forward(_ data: NIOAny, _ context: ChannelHandlerContext) {
        self.hasForwarded = true
        context.fireChannelRead(data)
    }

    /// The next handlers have requested a read, which continues until there are bytes for them.
    func channelReadComplete(context: ChannelHandlerContext) {
        if self.hasForwarded { context.fireChannelReadComplete() } else { context.read() }
    }
}
