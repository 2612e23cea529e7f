import Encryption
package import ObjectStore
import Register
package import StoreModel

/// Remotes and webhooks are one register of the cluster.
extension MetadataClient {
    /// The record with its secrets as they are stored, as it was at some instant during the call.
    ///
    /// A node of release 0.2.0 does not know the register. So the caller has asked ``hasOlderMember()``, or has seen a
    /// rule of a bucket that names a server.
    package func storedServers() async throws(ClusterError) -> ServersRecord {
        let body = try await self.read(.servers).body
        return try self.records.decoding(.servers) { try ServersRecord(body: body) }
    }

    /// Like ``storedServers()``, with the secrets in clear text.
    ///
    /// - Throws: also `keyUnavailable`.
    package func servers() async throws(ClusterError) -> ServersRecord {
        guard let record = try await self.storedServers().decrypted(with: self.keyring.keys) else {
            throw ClusterError(.keyUnavailable)
        }
        return record
    }

    /// The remote that an import or a replication names, with its secret in clear text.
    ///
    /// - Throws: `RemoteError`, or a `ClusterError`.
    package func remote(_ name: String) async throws -> RemoteRecord {
        guard let remote = try await self.servers().remotes[name] else {
            throw RemoteError(.sourceDenied, "there is no remote \(name)")
        }
        return remote
    }
}
