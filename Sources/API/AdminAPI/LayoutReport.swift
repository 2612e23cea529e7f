/// The layout from the point of view of one node: `GET /v1/layout`.
package struct LayoutReport: Hashable, Sendable, Codable {
    package enum State: String, Hashable, Sendable, Codable, CaseIterable {
        /// The cluster has no layout yet.
        case forming
        case stable
        /// A change is in progress: old and new replica sets are in force.
        case joint
    }

    package struct Node: Hashable, Sendable, Codable {
        package enum State: String, Hashable, Sendable, Codable, CaseIterable {
            case member
            /// A member from the next stable layout on.
            case joining
            /// A member until the next stable layout.
            case leaving
            /// A former member; its index is never reused.
            case left
            /// Replies at a known address and is not a member: it has a new data directory.
            case waiting
        }

        package var id: String
        package var name: String
        package var address: String
        package var zone: String
        package var capacityBytes: UInt64
        package var state: State
        /// Partitions of which the node is a replica, by the new replica sets during a change.
        package var partitions: Int
        /// Whether the node replied to the reporting node.
        package var up: Bool

        package init(
            id: String,
            name: String,
            address: String,
            zone: String,
            capacityBytes: UInt64,
            state: State,
            partitions: Int,
            up: Bool
        ) {
            self.id = id
            self.name = name
            self.address = address
            self.zone = zone
            self.capacityBytes = capacityBytes
            self.state = state
            self.partitions = partitions
            self.up = up
        }
    }

    /// 0 before the first layout.
    package var epoch: UInt64
    package var state: State
    /// The nodes of the layout in its order, then waiting nodes.
    package var nodes: [Node]
    /// The replica set of each partition, as indices into ``nodes``.
    package var partitions: [[Int]]
    /// The replica set of the system partition.
    package var system: [Int]
    /// During a change the old replica set of each partition; otherwise null.
    package var oldPartitions: [[Int]]?

    package init(
        epoch: UInt64,
        state: State,
        nodes: [Node],
        partitions: [[Int]],
        system: [Int],
        oldPartitions: [[Int]]? = nil
    ) {
        self.oldPartitions = oldPartitions
        self.epoch = epoch
        self.state = state
        self.nodes = nodes
        self.partitions = partitions
        self.system = system
    }
}
