/// Operations of the admin port that involve all nodes, or another one.
///
/// A node is named by its name or a prefix of its id.
package protocol ClusterAdmin: Sendable {
    func status() async -> StatusReport

    /// Changes nothing.
    func plan(_ change: LayoutChangeRequest) async throws(AdminError) -> PlanReport

    /// Starts `work`, if any, first.
    func repairs(of node: String, starting work: RepairWork?) async throws(AdminError)
        -> RepairReport

    func copies(of node: String) async throws(AdminError) -> CopiesReport

    /// Makes the secrets in each member's files the valid ones.
    func rotate(_ request: RotationRequest) async throws(AdminError) -> RotationReport

    func accounts() async throws(AdminError) -> AccountList

    /// Replaces a quota; one without limits removes it.
    func set(_ quota: QuotaReport) async throws(AdminError)

    func exportSettings() async throws(AdminError) -> SettingsDocument

    /// Creates what is missing and replaces settings that differ; deletes no key and no bucket.
    func importSettings(_ document: SettingsDocument) async throws(AdminError)
}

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
