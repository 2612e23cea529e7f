import PeerProtocol
package import StoreModel

/// Copies of chunks to check together: one message to each node.
package struct RepairBatch: Sendable {
    /// A chunk and the nodes that are to have it.
    struct Entry: Sendable {
        let chunk: ChunkName
        let storageClass: StorageClass
        let isShort: Bool
        let primaryReplicas: [NodeID]
    }

    /// In the order in which they were added.
    private(set) var entries: [Entry] = []
    /// The chunks of ``entries``, grouped by node.
    private(set) var chunks: [NodeID: [ChunkName]] = [:]

    package init() {}

    /// Whether all chunks of a manifest are short: see ``PullRequest/isShort``.
    package static func isShort(_ record: ManifestRecord) -> Bool {
        record.segments.allSatisfy { $0.bytes(ofChunk: 0) <= PullRequest.shortBytes }
    }

    package var isFull: Bool { self.chunks.values.contains { $0.count >= Limit.chunkNames } }

    package mutating func add(
        _ chunk: ChunkName,
        as storageClass: StorageClass,
        isShort: Bool = false,
        _ primaryReplicas: [NodeID]
    ) {
        self.entries.append(
            Entry(
                chunk: chunk,
                storageClass: storageClass,
                isShort: isShort,
                primaryReplicas: primaryReplicas
            )
        )
        for node in primaryReplicas { self.chunks[node, default: []].append(chunk) }
    }
}

/// A chunk that is not on all of its primary replicas.
package struct UnderReplicatedChunk: Hashable, Sendable {
    package let chunk: ChunkName
    package let storageClass: StorageClass
    /// Primary replicas that have it.
    package let replicas: Int
}
