import Cryptography
import Synchronization

/// The valid cluster secrets of a node: one, or two during a rotation.
///
/// A listener accepts either; a dialer tries them in order.
package final class SecretRing: Sendable {
    private let state: Mutex<(secrets: [ClusterSecret], generation: Int)>

    init(_ secret: ClusterSecret) {
        self.state = Mutex(([secret], 0))
    }

    /// Applies to new connections: see ``PeerServer/reauthenticate()``.
    package func replace(by secrets: [ClusterSecret]) {
        precondition((1...2).contains(secrets.count), "At most two secrets are valid.")
        self.state.withLock { $0 = (secrets, $0.generation + 1) }
    }

    /// Grows with each replacement.
    var generation: Int { self.state.withLock { $0.generation } }

    /// Never empty.
    func handshakeKeys(cluster name: String) -> [AuthenticationKey] {
        self.state.withLock { $0.secrets }.map { $0.handshakeKey(cluster: name) }
    }
}
