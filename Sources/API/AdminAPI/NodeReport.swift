package enum NodeReadiness: Hashable, Sendable {
    case ready
    /// The reason, as shown to operators.
    case notReady(String)
}

package struct NodeReport: Hashable, Sendable, Codable {
    package var id: String
    package var name: String
    package var zone: String
    package var address: String
    package var capacityBytes: UInt64
    /// Whether the node replied to the reporting node.
    package var up: Bool

    package init(id: String, name: String, zone: String, address: String, capacityBytes: UInt64, up: Bool) {
        self.id = id
        self.name = name
        self.zone = zone
        self.address = address
        self.capacityBytes = capacityBytes
        self.up = up
    }
}

/// `GET /v1/cluster`.
package struct ClusterSummary: Sendable, Codable {
    let version: String
    let node: String
    let ready: Bool
    /// Nil if the node is ready.
    let reason: String?
    let epoch: UInt64
    let nodes: Int
    let nodesUp: Int

    /// `node` is the name of the reporting node, and `epoch` is 0 before the first layout.
    package init(version: String, node: String, epoch: UInt64, nodes: [NodeReport], readiness: NodeReadiness) {
        self.version = version
        self.node = node
        switch readiness {
        case .ready:
            self.ready = true
            self.reason = nil
        case .notReady(let reason):
            self.ready = false
            self.reason = reason
        }
        self.epoch = epoch
        // The layout keeps nodes that have left, with capacity 0.
        let members = nodes.filter { $0.capacityBytes > 0 }
        self.nodes = members.count
        self.nodesUp = members.count(where: \.up)
    }
}

/// `GET /v1/nodes`.
package struct NodeList: Sendable, Codable {
    package let nodes: [NodeReport]

    package init(nodes: [NodeReport]) { self.nodes = nodes }
}
