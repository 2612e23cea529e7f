import StoreModel

/// Why a connection was closed before it carried a frame.
enum HandshakeError: Error, Hashable, Sendable {
    case badMagic(UInt32)
    /// The hello has another version of the handshake itself.
    case unsupportedVersion(UInt8)
    /// The other end supports none of our versions of the protocol.
    case noCommonVersion(peer: ProtocolVersions, own: ProtocolVersions)
    case badRole(UInt8)
    /// The lowest protocol version in the hello is above the highest.
    case badVersions
    /// Another secret, another cluster name, or a man in the middle.
    case wrongProof
    /// The listener has closed the connection in place of its proof.
    case secretRefused
    /// Bytes ahead of their turn.
    case extraBytes(Int)
    case timedOut
    case closed(receivedBytes: Int)
    /// Another node answers than the one that was dialed.
    case unexpectedNode(NodeID)
    case tooManyConnections
    /// The other end remembers writes that the local data directory lacks.
    case rolledBack
    /// The listener has closed the connection in place of showing a certificate.
    case tlsRefused
    /// The dialer has begun with TLS, which the local node has switched off.
    case tlsIsOff
    /// The dialer has begun without TLS, which the local node requires.
    case tlsRequired
    /// The dialer has fallen back from TLS, although both ends have it.
    case downgrade
}

extension HandshakeError: CustomStringConvertible {
    /// For the log: what was wrong, and what to do about it.
    var description: String {
        switch self {
        case .badMagic(let magic):
            "not a Triolet node: it sent 0x\(String(magic, radix: 16)) first"
        case .unsupportedVersion(let version):
            "unknown handshake version \(version) (supported: \(HandshakeHello.version)):"
                + " upgrade the node with the older release"
        case .noCommonVersion(let peer, let own):
            "no common protocol version: the peer supports \(peer), this node \(own): upgrade the older node"
        case .badRole(let role): "invalid role \(role) in the hello"
        case .badVersions: "invalid range of protocol versions in the hello"
        case .wrongProof: "wrong cluster secret: set the same peer.secret on all nodes"
        case .secretRefused:
            "the peer refuses this node's cluster secret: compare peer.secret on both nodes"
        case .extraBytes(let count): "\(count) unexpected bytes before the end of the handshake"
        case .timedOut: "the handshake was not finished in time"
        case .closed(let count):
            "closed by the peer after \(count) bytes: look for its reason in its log"
        case .unexpectedNode(let node):
            "another node answers there, \(node.short): check the peer addresses"
        case .tlsRefused:
            "no TLS handshake: the peer is stopping, has peer.tls off, or runs release 0.2.0"
        case .tlsIsOff: "the peer asks for TLS, and this node has peer.tls off"
        case .tlsRequired: "the peer does not use TLS, which this node requires: compare peer.tls"
        case .downgrade:
            "the peer's attempt with TLS has failed: if this repeats, the network interferes"
        case .tooManyConnections: "too many connections"
        case .rolledBack: "the data directory of this node was restored to an earlier state"
        }
    }
}
