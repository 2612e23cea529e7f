import PeerProtocol
import Placement
package import StoreModel

/// Copies of chunks to check together: one message to each node.
package struct RepairBatch: Sendable {
    /// Which of the missing copies are made.
    package enum Mode: Sendable {
        /// None; they are only counted.
        case survey
        /// Those of content without a spare: with one copy, or with as many chunks as it needs.
        case urgent
        case all
    }

    /// A chunk and the nodes that are to have it.
    struct Entry: Sendable {
        let chunk: ChunkName
        let storageClass: StorageClass
        let isShort: Bool
        let primaryReplicas: [NodeID]
    }

    /// In the order in which they were added.
    private(set) var entries: [Entry] = []
    /// Each with the primary location of each place, and the most content that a chunk has.
    private(set) var stripes: [(sized: SizedStripe, locations: [NodeID], chunkBytes: Int)] = []
    let mode: Mode
    /// Whether the replicas read and verify their copies; otherwise their indexes are trusted.
    package var verifiesCopies = false
    /// The chunks of ``entries`` and ``stripes``, grouped by node.
    private(set) var chunks: [NodeID: [ChunkName]] = [:]
    /// Each chunk of ``entries`` and the first of each stripe, since a part and a manifest may list the same.
    private var added: Set<ChunkName> = []

    package init(_ mode: Mode = .all) { self.mode = mode }

    /// Whether all chunks of a manifest are short: see ``PullRequest/Kind/short``.
    package static func isShort(_ record: ManifestRecord) -> Bool {
        record.segments.allSatisfy { $0.bytes(ofChunk: 0) <= PullRequest.shortBytes }
    }

    /// Whether the next chunk or stripe may not fit into one message.
    package var isFull: Bool {
        // A node has at most three chunks of a stripe.
        self.chunks.values.contains { $0.count + 3 > Limit.chunkNames }
    }

    /// A batch that only counts some of these chunks; a stripe goes by its first chunk.
    func survey(of chunks: Set<ChunkName>) -> RepairBatch {
        var batch = RepairBatch(.survey)
        for entry in self.entries where chunks.contains(entry.chunk) {
            batch.add(entry.chunk, as: entry.storageClass, isShort: entry.isShort, entry.primaryReplicas)
        }
        for (sized, locations, chunkBytes) in self.stripes where chunks.contains(sized.stripe.first) {
            batch.add(sized, at: locations, chunkBytes: chunkBytes)
        }
        return batch
    }

    package mutating func add(_ sized: SizedStripe, at locations: [NodeID], chunkBytes: Int = Limit.chunkBytes) {
        guard self.added.insert(sized.stripe.first).inserted else { return }
        self.stripes.append((sized, locations, chunkBytes))
        for place in sized.places {
            self.chunks[locations[place], default: []].append(sized.stripe.chunk(at: place))
        }
    }

    package mutating func add(
        _ chunk: ChunkName,
        as storageClass: StorageClass,
        isShort: Bool = false,
        _ primaryReplicas: [NodeID]
    ) {
        guard self.added.insert(chunk).inserted else { return }
        self.entries.append(
            Entry(chunk: chunk, storageClass: storageClass, isShort: isShort, primaryReplicas: primaryReplicas)
        )
        for node in primaryReplicas { self.chunks[node, default: []].append(chunk) }
    }
}

/// A chunk that is not on all of its primary replicas, or a stripe that is not complete.
package struct UnderReplicatedChunk: Hashable, Sendable {
    package let chunk: ChunkName
    package let storageClass: StorageClass
    /// Primary replicas that have it.
    package let replicas: Int
    /// The copies that primary replicas lack.
    let missing: Int
    /// The responding nodes that have it, handoff nodes included.
    let copyset: Copyset
    /// The stripe, whose first chunk is ``chunk``; nil for a replicated chunk.
    package var stripe: SizedStripe?
}
