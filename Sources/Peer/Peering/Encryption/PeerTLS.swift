package import NIOCore

/// TLS between nodes; the module `PeerCertificates` makes its handlers.
///
/// TLS accepts every certificate. The ``Handshake`` that follows authenticates both of them: its proofs cover their
/// hashes (channel binding). Source: docs/protocol/frames.md, "Encryption".
package struct PeerTLS: Sendable {
    /// Makes the handler for one end of a connection.
    ///
    /// During the TLS handshake it calls `learn` with the SHA-256 of both certificates.
    package typealias HandlerFactory =
        @Sendable (_ isDialer: Bool, _ learn: @escaping (_ own: [UInt8], _ other: [UInt8]) -> Void) throws ->
        any ChannelHandler

    /// The name of the handler in a channel's pipeline.
    static let handlerName = "tls"

    /// Returns whether the node refuses new connections without TLS.
    let isRequired: @Sendable () -> Bool
    private let makeHandler: HandlerFactory

    package init(isRequired: @escaping @Sendable () -> Bool, makeHandler: @escaping HandlerFactory) {
        self.isRequired = isRequired
        self.makeHandler = makeHandler
    }

    /// The handler for one end of a connection; it fills `binding` during the TLS handshake.
    func handler(of role: HandshakeRole, filling binding: ChannelBinding) throws -> any ChannelHandler {
        binding.isEncrypted = true
        return try self.makeHandler(role == .dialer) { own, other in
            binding.hashes = role == .dialer ? own + other : other + own
        }
    }
}

/// What ties the handshake of a connection to its TLS session; used on the connection's loop only.
final class ChannelBinding {
    var isEncrypted = false
    /// The SHA-256 of the dialer's certificate and of the listener's; empty until both are known.
    var hashes: [UInt8] = []
}
