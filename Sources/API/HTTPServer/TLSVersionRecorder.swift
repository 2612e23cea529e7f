package import NIOCore

/// A TLS handler that knows the version which its handshake has agreed on.
package protocol TLSVersionSource: ChannelHandler {
    /// "1.2" or "1.3"; nil before the end of the handshake. Read on the event loop.
    var versionText: String? { get }
}

/// Passes the version of TLS on when the first decrypted bytes arrive, which is before any request.
final class TLSVersionRecorder: ChannelInboundHandler {
    typealias InboundIn = NIOAny

    /// Nil once the version is recorded.
    private var source: (any TLSVersionSource)?
    private let record: (String?) -> Void

    init(_ source: any TLSVersionSource, record: @escaping (String?) -> Void) {
        self.source = source
        self.record = record
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if let source = self.source.take() { self.record(source.versionText) }
        context.fireChannelRead(data)
    }
}
