import Manifests
import MetadataClient
package import ObjectStore
import Placement
package import StoreModel

/// The nodes on which the layout places a version of an object.
package struct ObjectPlacement: Sendable {
    /// Chunks that are counted, at most: 256 GiB of content.
    package static let chunksMax = 65_536

    /// The replicas of its record, which also has the content of a small object.
    package var record: [NodeID]
    /// The chunks that were counted; 0 if the content is in the record.
    package var chunkCount = 0
    /// For each node, how many of these chunks it is to have.
    package var chunks: [NodeID: Int] = [:]
}

extension Coordinator {
    /// Computes where a version belongs, the current one for nil; asks no node for its chunks.
    ///
    /// - Throws: as ``open(_:version:)``.
    package func placement(of name: ObjectName, version: VersionName?) async throws(ClusterError) -> ObjectPlacement {
        let (target, version) = try await self.manifests.archive.findVersion(name, version: version)
        guard let layout = self.metadata.layouts.layout else { throw ClusterError(.notReady) }
        var placement = ObjectPlacement(record: layout.replicaSet(of: target.key.partition))
        guard case .manifest = version.content else { return placement }
        for run in try await self.manifests.segments(of: version) {
            for index in 0..<min(run.count, ObjectPlacement.chunksMax - placement.chunkCount) {
                placement.chunkCount += 1
                for node in layout.primaryReplicas(of: run.chunk(index), as: version.storageClass) {
                    placement.chunks[node, default: 0] += 1
                }
            }
        }
        return placement
    }
}
