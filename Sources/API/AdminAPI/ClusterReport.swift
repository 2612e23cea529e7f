package enum NodeReadiness: Hashable, Sendable {
    case ready
    /// The reason, as shown to operators.
    case notReady(String)
}

/// The cluster from the point of view of one node.
package struct ClusterReport: Hashable, Sendable {
    package var version: String
    /// Name of the reporting node.
    package var node: String
    /// 0 before the first layout.
    package var epoch: UInt64
    package var nodes: [NodeReport]

    package init(
        version: String,
        node: String,
        epoch: UInt64,
        nodes: [NodeReport]
    ) {
        self.version = version
        self.node = node
        self.epoch = epoch
        self.nodes = nodes
    }
}

package struct NodeReport: Hashable, Sendable, Codable {
    package var id: String
    package var name: String
    package var zone: String
    package var address: String
    package var capacityBytes: UInt64
    /// Whether the node replied to the reporting node.
    package var up: Bool

    package init(
        id: String,
        name: String,
        zone: String,
        address: String,
        capacityBytes: UInt64,
        up: Bool
    ) {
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

    package init(_ report: ClusterReport, readiness: NodeReadiness) {
        self.version = report.version
        self.node = report.node
        switch readiness {
        case .ready: (self.ready, self.reason) = (true, nil)
        case .notReady(let reason): (self.ready, self.reason) = (false, reason)
        }
        self.epoch = report.epoch
        // The layout keeps nodes that have left, with capacity 0.
        let members = report.nodes.filter { $0.capacityBytes > 0 }
        self.nodes = members.count
        self.nodesUp = members.count(where: \.up)
    }
}

/// `GET /v1/nodes`.
package struct NodeList: Sendable, Codable {
    package let nodes: [NodeReport]

    package init(nodes: [NodeReport]) { self.nodes = nodes }
}
