package import Content
import MetadataClient
package import ObjectStore
import Register
package import StoreModel

/// Remotes and webhooks are one register of the cluster.
extension Coordinator {
    /// The record with its secrets in clear text; it is empty while a member runs release 0.2.0.
    package func servers() async throws(ClusterError) -> ServersRecord {
        try await self.metadata.hasOlderMember() ? ServersRecord() : self.metadata.servers()
    }

    /// Changes the record atomically; reads that start after this call has returned see the change.
    ///
    /// - Throws: `ClusterError`, `ServersChange.TooLarge`, or the error of `edit`.
    package func changeServers(_ edit: @escaping ServersChange.Edit) async throws {
        try await self.operations.buckets.checkFormat()
        try await self.metadata.writer.change(.servers, ServersChange(edit)).outcome.get()
    }
}
