import AdminAPI
import Administration
import NodeSettings
import Peering
import S3Gateway
import S3Protocol

/// Connects the secrets of the settings to the parts that verify them.
extension NodeConfiguration {
    /// A previous root secret that has signed a request within this time counts as in use.
    private static let recentUse = Duration.seconds(300)

    /// `reauthenticate` closes the connections that a revoked secret may have opened.
    func clusterSecret(of peering: PeeringSettings, reauthenticate: @escaping @Sendable () -> Void)
        throws(Failure) -> RotatingSecret?
    {
        guard let secret = self.peer.secret else { return nil }
        return try RotatingSecret(
            .cluster,
            secret,
            file: self.secretFiles.cluster.map { .init(path: $0) },
            apply: { valid, hasRevoked in
                peering.secrets.replace(by: valid.compactMap { ClusterSecret($0.text) })
                if hasRevoked { reauthenticate() }
            }
        )
    }

    func rootSecret(_ root: RootKey, of keys: KeyDirectory, in directory: DataDirectory)
        throws(Failure) -> RotatingSecret
    {
        let generated = RotatingSecret.File(path: directory.path + "/" + RootKeyFile.name) {
            try RootKeyFile.read($0).secretKey
        }
        return try RotatingSecret(
            .root,
            root.secretKey,
            file: self.root == nil ? generated : self.secretFiles.root.map { .init(path: $0) },
            isPreviousUsed: { keys.previousSecretIdleTime.map { $0 < Self.recentUse } ?? false },
            apply: { valid, _ in keys.setRootSecrets(valid.map { SecretKey($0.text) }) }
        )
    }
}
