package import Placement
import StoreModel

/// Measures the placement of equal nodes: balance, moved replicas, and repair time.
///
/// Computes and compares layouts; stores nothing. Counts are replicas of partitions: each has the same share of the
/// data.
package struct PlacementStudy: Hashable, Sendable {
    /// Minimum, mean and maximum over several cases.
    package struct Spread: Hashable, Sendable {
        package let least: Double
        package let mean: Double
        package let most: Double

        init(_ values: [Double]) {
            precondition(!values.isEmpty, "A spread needs values.")
            self.least = values.reduce(.infinity, min)
            self.most = values.reduce(-.infinity, max)
            self.mean = values.reduce(0, +) / Double(values.count)
        }
    }

    /// Replicas that a membership change moves, and the minimum.
    package struct Moves: Hashable, Sendable {
        package let moved: Int
        /// Replicas of the node that joined or left: these must move.
        package let least: Int
    }

    /// Repair after the loss of one node, over many such losses.
    package struct Repair: Hashable, Sendable {
        /// Number of nodes that send and that receive replicas.
        package let senders: Spread
        package let receivers: Spread
        /// Replicas that the busiest node sends or receives: they determine the repair time.
        package let busiest: Spread
    }

    package let nodes: Int
    package let zones: Int
    /// Partition replicas of a node.
    package let load: Spread
    package let adding: Moves
    package let removing: Moves
    package let repair: Repair
    /// Share of node triples that are a whole replica set: the probability that losing three nodes at once loses data.
    package let fatalTriples: Double

    /// Number of replicas of all partitions.
    package static let replicas = Limit.partitions * Limit.replicas
    /// Maximum number of losses simulated for ``Repair``.
    private static let lossesMax = 40

    package init(nodes: Int, zones: Int) throws(LayoutPlanError) {
        let members = (0..<nodes).map { Self.node($0, zone: $0 % zones) }
        let layout = try LayoutPlan.first(nodes: members)
        self.nodes = nodes
        self.zones = zones
        let loads = Self.loads(layout, count: nodes)
        self.load = Spread(loads.map(Double.init))

        let newcomer = Self.node(nodes, zone: nodes % zones)
        let larger = try LayoutPlan.next(after: layout, nodes: members + [newcomer])
        self.adding = Moves(
            moved: LayoutDifference(from: layout, to: larger).replicasMoved,
            least: Self.loads(larger, count: nodes + 1)[nodes]
        )
        // The node with most replicas: its removal moves most.
        let heaviest = loads.indices.max { loads[$0] < loads[$1] } ?? 0
        let smaller = try Self.without(heaviest, members, after: layout)
        self.removing = Moves(moved: smaller.replicasMoved, least: loads[heaviest])
        let step = max(1, nodes / Self.lossesMax)
        var repairs: [(senders: Int, receivers: Int, busiest: Int)] = []
        for lost in stride(from: 0, to: nodes, by: step) where loads[lost] > 0 {
            let difference = try Self.without(lost, members, after: layout)
            repairs.append(Self.repair(difference, layout))
        }
        self.repair = Repair(
            senders: Spread(repairs.map { Double($0.senders) }),
            receivers: Spread(repairs.map { Double($0.receivers) }),
            busiest: Spread(repairs.map { Double($0.busiest) })
        )
        let sets = Set(layout.replicaSets.map { $0.sorted() }).count
        let count = Double(nodes)
        self.fatalTriples = Double(sets) / max(1, count * (count - 1) * (count - 2) / 6)
    }

    /// Time until all partitions have all replicas again, in seconds, in the worst case.
    ///
    /// Each node sends and receives `bytesPerSecond` and stores `bytesPerNode` on average.
    package func repairSeconds(bytesPerNode: Double, bytesPerSecond: Double) -> Double {
        let replicaBytes = bytesPerNode * Double(self.nodes) / Double(Self.replicas)
        return self.repair.busiest.most * replicaBytes / bytesPerSecond
    }

    // MARK: Computation

    private static func node(_ number: Int, zone: Int) -> LayoutNode {
        LayoutNode(
            id: NodeID(high: UInt64(number) &* 0x9E37_79B9_7F4A_7C15, low: UInt64(number)),
            name: "n\(number + 1)",
            zone: "z\(zone)",
            capacityBytes: 1 << 40,
            address: "n\(number + 1):7332"
        )
    }

    /// Replicas by node number.
    private static func loads(_ layout: LayoutRecord, count: Int) -> [Int] {
        var byID: [NodeID: Int] = [:]
        for index in layout.replicaSets.joined() {
            byID[layout.nodes[Int(index)].id, default: 0] += 1
        }
        return (0..<count).map { byID[self.node($0, zone: 0).id] ?? 0 }
    }

    private static func without(
        _ lost: Int,
        _ members: [LayoutNode],
        after layout: LayoutRecord
    ) throws(LayoutPlanError) -> LayoutDifference {
        var rest = members
        rest.remove(at: lost)
        return LayoutDifference(from: layout, to: try LayoutPlan.next(after: layout, nodes: rest))
    }

    /// Assigns the source of each new replica: the old replica that has sent least so far.
    private static func repair(
        _ difference: LayoutDifference,
        _ layout: LayoutRecord
    ) -> (senders: Int, receivers: Int, busiest: Int) {
        var sent: [NodeID: Int] = [:]
        var received: [NodeID: Int] = [:]
        for change in difference.changes {
            guard let index = change.partition.index else { continue }
            let old = layout.replicaSets[index].map { layout.nodes[Int($0)].id }
            let sources = old.filter { !change.leaving.contains($0) }
            for joining in change.joining {
                received[joining, default: 0] += 1
                guard let source = sources.min(by: { sent[$0] ?? 0 < sent[$1] ?? 0 }) else { continue }
                sent[source, default: 0] += 1
            }
        }
        let busiest = max(sent.values.max() ?? 0, received.values.max() ?? 0)
        return (senders: sent.count, receivers: received.count, busiest: busiest)
    }
}
