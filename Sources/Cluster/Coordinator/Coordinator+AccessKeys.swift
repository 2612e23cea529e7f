package import Content
import MetadataClient
package import ObjectStore
import Register
package import StoreModel

/// Access keys are one register of the cluster.
extension Coordinator: AccessKeyStore {
    package func accessKeys() async throws(ClusterError) -> [AccessKey] {
        guard let body = try await self.metadata.read(.accessKeys).body else { return [] }
        do throws(RecordError) {
            return try AccessKeysRecord(decoding: body).keys
        } catch { throw ClusterError(.internalError, cause: error) }
    }

    package func change(
        _ change: AccessKeysChange
    ) async throws(ClusterError) -> AccessKeysChange.Outcome {
        var change = change
        if case .create(var key) = change {
            key.created = self.metadata.ballots.now()
            change = .create(key)
        }
        return try await self.metadata.writer.change(.accessKeys, change).outcome
    }
}
