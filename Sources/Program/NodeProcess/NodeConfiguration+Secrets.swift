import AdminAPI
import Administration
import CommandSupport
import NodeSettings
import Peering
import S3Gateway
import S3Protocol

/// Connects the secrets of the settings to the parts that verify them.
extension NodeConfiguration {
    /// A previous root secret that has signed a request within this time counts as in use.
    private static let recentUse = Duration.seconds(300)

    /// `reauthenticate` closes the connections that a revoked secret may have opened.
    func clusterSecret(
        of peering: PeeringSettings,
        reauthenticate: @escaping @Sendable () -> Void
    ) throws(Failure) -> RotatingSecret? {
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

    /// The secrets on which all sessions depend: those of the cluster.
    ///
    /// A single node may have none. It combines a random file with its root secret, so that neither a reader of its
    /// disk nor a guess of the root secret suffices to forge a token.
    func sessionSecrets(
        cluster: RotatingSecret?,
        root: RootKey,
        in directory: DataDirectory
    ) -> @Sendable () -> [SecretKey] {
        if let cluster { return { cluster.valid.map { SecretKey($0.text) } } }
        let own = SecretFile.readOrGenerate(directory.path + "/session_secret")
        let secrets = [SecretKey(own.text + root.secretKey.text)]
        return { secrets }
    }

    /// The admin token of the settings, or else the one in the data directory.
    func adminToken(in directory: DataDirectory) -> AdminToken {
        guard let given = self.admin.token else {
            let path = directory.path + "/" + AdminToken.fileName
            return AdminToken(SecretFile.readOrGenerate(path).text, file: path)
        }
        return AdminToken(given.text, file: self.admin.tokenFile)
    }

    func rootSecret(
        _ root: RootKey,
        of keys: KeyDirectory,
        in directory: DataDirectory
    ) throws(Failure) -> RotatingSecret {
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
