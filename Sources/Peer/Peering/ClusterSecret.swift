import Cryptography

/// The shared secret of a cluster's nodes.
///
/// Never printed.
package struct ClusterSecret: Sendable, CustomStringConvertible, CustomDebugStringConvertible {
    /// Fewest bytes of a secret.
    package static let byteCountMin = 16

    private let key: AuthenticationKey

    /// - Returns: nil if `text` is shorter than ``byteCountMin`` bytes of UTF-8.
    package init?(_ text: String) {
        guard text.utf8.count >= Self.byteCountMin else { return nil }
        self.key = AuthenticationKey(Array(text.utf8))
    }

    package var description: String { "ClusterSecret(hidden)" }
    package var debugDescription: String { self.description }

    /// The key with which nodes of the cluster `name` authenticate each other.
    ///
    /// It is derived from the name, too: clusters with one secret and different names stay apart.
    func handshakeKey(cluster name: String) -> AuthenticationKey {
        AuthenticationKey(self.key.code(for: Array("triolet handshake 1\(name)".utf8)))
    }
}
