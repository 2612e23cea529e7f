import NIOCore

/// Channel handler that decides by the first byte of an accepted connection whether it has TLS.
///
/// It then removes itself. A refusal reaches the next handler as a ``HandshakeError``.
final class TLSDetector: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer

    /// The type of a TLS handshake record; a hello begins with another byte.
    private static let recordType: UInt8 = 22

    private let tls: PeerTLS?
    private let binding: ChannelBinding

    /// `tls` is nil if the node has switched it off.
    init(_ tls: PeerTLS?, binding: ChannelBinding) {
        self.tls = tls
        self.binding = binding
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard let first = self.unwrapInboundIn(data).readableBytesView.first else { return }
        let pipeline = context.pipeline.syncOperations
        do {
            if first == Self.recordType {
                guard let tls = self.tls else { throw HandshakeError.tlsIsOff }
                let handler = try tls.handler(of: .listener, filling: self.binding)
                try pipeline.addHandler(handler, name: PeerTLS.handlerName, position: .after(self))
            } else if self.tls?.isRequired() == true {
                throw HandshakeError.tlsRequired
            }
        } catch { return context.fireErrorCaught(error) }
        context.fireChannelRead(data)
        pipeline.removeHandler(context: context, promise: nil)
    }
}
