package import Content
import Encryption
import MetadataClient
package import ObjectStore
import Register
import Runtime
package import StoreModel

/// Access keys and identities are one register of the cluster.
extension Coordinator {
    /// The record with secrets in clear text, as it was at some instant during the call.
    package func accessKeys() async throws(ClusterError) -> AccessKeysRecord {
        let body = try await self.metadata.read(.accessKeys).body
        var record = try self.metadata.records.decoding(.accessKeys) {
            try AccessKeysRecord(body: body)
        }
        let clusterKeys = self.metadata.keyring.keys
        func plain<Holder: SecretHolder>(_ holder: Holder) throws(ClusterError) -> Holder {
            guard let plain = holder.decrypted(with: clusterKeys) else {
                throw ClusterError(.keyUnavailable)
            }
            return plain
        }
        record.keys = try record.keys.map { key throws(ClusterError) in try plain(key) }
        for (name, issuer) in record.identities.issuers {
            record.identities.issuers[name] = try plain(issuer)
        }

        return record
    }

    /// The form in which a new secret is stored: encrypted, if the cluster has keys.
    package func protected<Holder: SecretHolder>(_ holder: Holder) async throws(ClusterError) -> Holder {
        guard let wrapper = try await self.metadata.keyring.defaultWrapper() else { return holder }
        return holder.encrypted(by: wrapper, self.metadata.environment.random)
    }

    /// Changes the record atomically; reads that start after this has returned see the change.
    ///
    /// - Returns: the record before the change, with its secrets as they are stored.
    /// - Throws: `ClusterError`, `AccessKeysChange.Refusal`, or the error of `edit`.
    @discardableResult
    package func changeAccessKeys(_ edit: @escaping AccessKeysChange.Edit) async throws -> AccessKeysRecord {
        func attempt() async throws -> AccessKeysRecord {
            let change = AccessKeysChange(
                at: self.metadata.ballots.now(),
                format: self.metadata.clusterFormat,
                edit: edit
            )
            return try await self.metadata.writer.change(.accessKeys, change).outcome.get()
        }
        do { return try await attempt() } catch AccessKeysChange.Refusal.olderRelease {
            try await self.operations.buckets.checkFormat()
            return try await attempt()
        }
    }
}
