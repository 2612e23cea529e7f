package import StoreModel

/// How far a layout change has come: rows migrate first, then chunks.
package struct MigrationProgress: Hashable, Sendable {
    /// Changed partitions whose rows have been migrated.
    package var rowPartitions = 0
    /// Partitions of the ring whose manifests have been read in order to migrate their chunks.
    package var contentPartitions = 0
    /// Stored bytes of chunks that were sent.
    package var bytes: UInt64 = 0
    /// What has stopped the last attempt; nil if it makes progress.
    package var obstacle: Obstacle?

    package struct Obstacle: Hashable, Sendable {
        /// Members that did not respond.
        package let down: [NodeID]
        /// Chunks that are not on all of their new replicas.
        package let missingChunks: Int
        /// Chunks that no responding node has; they are counted once `contentTimeout` has passed.
        package let lostChunks: Int
        /// The name of a record that lists chunks and cannot be decoded.
        package let record: String?
    }

    package init() {}
}
