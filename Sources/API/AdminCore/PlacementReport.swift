import AdminAPI
import Coordinator
import ObjectStore
import StoreModel

/// The nodes on which the layout places an object: `GET /v1/buckets/BUCKET/placement`.
package struct PlacementReport: Codable, Sendable {
    struct Node: Codable, Sendable {
        let name: String
        let zone: String
        /// Whether the node is a replica of the object's metadata.
        let metadata: Bool
        /// How many of the object's chunks the layout places on this node.
        let chunks: Int
    }

    /// The number of the object's chunks, counted up to 65,536; 0 if the content is stored with the metadata.
    let chunks: Int
    /// The nodes that have a part of the object, sorted by name.
    let nodes: [Node]
}

extension NodeAccess {
    package func placement(of key: String?, in bucket: String, version: String?) async throws -> PlacementReport {
        let bucket = try Self.bucketName(bucket, kind: .unknown)
        guard let key = key.flatMap({ ObjectKey($0) }) else {
            throw AdminError(.invalid, "invalid key (expected 1 to \(Limit.keyBytes) bytes)")
        }
        let name = version.flatMap { VersionName($0) }
        guard name != nil || version == nil else {
            throw AdminError(.invalid, "invalid version id")
        }
        let placement = try await self.store.placement(of: ObjectName(bucket, key), version: name)
        let nodes = (self.store.layout?.nodes ?? []).map { node in
            PlacementReport.Node(
                name: node.name,
                zone: node.zone,
                metadata: placement.record.contains(node.id),
                chunks: placement.chunks[node.id] ?? 0
            )
        }
        return PlacementReport(
            chunks: placement.chunkCount,
            nodes: nodes.filter { $0.metadata || $0.chunks > 0 }.sorted { $0.name < $1.name }
        )
    }
}
