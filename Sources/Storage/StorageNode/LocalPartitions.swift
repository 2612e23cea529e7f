import Placement
import StoreModel

/// The partitions of which a node is a replica under one layout.
///
/// Computed one by one: most requests need few of them.
struct LocalPartitions: Sendable {
    private let layout: Layout
    /// nil if the node is no member.
    private let index: UInt16?

    init(_ layout: Layout, of node: NodeID) {
        self.layout = layout
        self.index = layout.index(of: node)
    }

    func contains(_ partition: PartitionID) -> Bool {
        self.index.map { self.layout.isReplica($0, of: partition) } ?? false
    }
}
