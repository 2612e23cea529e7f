package import StoreModel
import Synchronization

/// The current layout of a node, shared by all its parts.
///
/// Its epoch only grows. There is none before the first layout.
package final class LayoutHolder: Sendable {
    private let current: Mutex<Layout?>

    package init(_ layout: Layout? = nil) { self.current = Mutex(layout) }

    package var layout: Layout? { self.current.withLock { $0 } }

    /// 0 before the first layout.
    package var epoch: UInt64 { self.current.withLock { $0?.epoch ?? 0 } }

    /// Whether the layout has this epoch, and the node among the replicas of the partition.
    package func hasReplica(_ node: NodeID, of partition: PartitionID, in epoch: UInt64) -> Bool {
        self.current.withLock { $0?.epoch == epoch && $0?.hasReplica(node, of: partition) == true }
    }

    /// Replaces the layout by a newer one; ignores an older or equal one.
    package func advance(to layout: Layout) {
        self.current.withLock { current in
            if layout.epoch > (current?.epoch ?? 0) { current = layout }
        }
    }
}
