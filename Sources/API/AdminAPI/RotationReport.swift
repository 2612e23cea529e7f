/// A secret that all nodes share.
package enum SecretKind: String, Hashable, Sendable, Codable, CaseIterable {
    /// The setting `peer.secret_file`.
    case cluster
    /// The setting `root.secret_key_file`.
    case root
}

/// Body of `POST /v1/secrets/rotate`.
package struct RotationRequest: Hashable, Sendable, Codable {
    package var secret: SecretKind
    /// Revokes a root secret that clients may still use.
    package var force: Bool?

    package init(_ secret: SecretKind, force: Bool) {
        self.secret = secret
        self.force = force
    }
}

package struct RotationReport: Hashable, Sendable, Codable {
    package var nodes: Int
    /// Whether a secret has become valid, or has been revoked.
    package var changed: Bool
    /// Whether the previous secret is valid, too.
    package var previous: Bool

    package init(nodes: Int, changed: Bool, previous: Bool) {
        self.nodes = nodes
        self.changed = changed
        self.previous = previous
    }
}
