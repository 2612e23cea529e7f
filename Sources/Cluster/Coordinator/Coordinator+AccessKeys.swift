package import Content
import Encryption
import MetadataClient
package import ObjectStore
import Register
import Runtime
package import StoreModel

/// Access keys are one register of the cluster.
extension Coordinator: AccessKeyStore {
    package func accessKeys() async throws(ClusterError) -> [AccessKey] {
        guard let body = try await self.metadata.read(.accessKeys).body else { return [] }
        let clusterKeys = self.metadata.keyring.keys
        return try self.metadata.records.decoding(.accessKeys) {
            try AccessKeysRecord(decoding: body)
        }.keys
            .map {
                key throws(ClusterError) in
                guard let key = key.decrypted(with: clusterKeys) else {
                    throw ClusterError(.keyUnavailable)
                }
                return key
            }
    }

    package func change(
        _ change: AccessKeysChange
    ) async throws(ClusterError) -> AccessKeysChange.Outcome {
        var change = change
        if case .create(var key) = change {
            key.created = self.metadata.ballots.now()
            if let wrapper = try await self.metadata.keyring.defaultWrapper() {
                key = key.encrypted(by: wrapper, self.metadata.environment.random)
            }
            change = .create(key)
        }
        return try await self.metadata.writer.change(.accessKeys, change).outcome
    }
}
