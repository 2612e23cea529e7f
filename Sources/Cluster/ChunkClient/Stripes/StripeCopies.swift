package import Placement
package import StoreModel

/// Which nodes have which chunks of one stripe; pure.
package struct StripeCopies: Hashable, Sendable {
    private var places: [NodeID: Set<Int>] = [:]

    /// `holders` has the nodes of each place.
    package init(_ holders: [Int: [NodeID]] = [:]) {
        for (place, nodes) in holders {
            for node in nodes { self.add(place, on: node) }
        }
    }

    package mutating func add(_ place: Int, on node: NodeID) {
        self.places[node, default: []].insert(place)
    }

    func count(on node: NodeID) -> Int { self.places[node]?.count ?? 0 }

    /// The nodes that have the chunk at a place, sorted.
    package func holders(of place: Int) -> [NodeID] {
        self.places.filter { $1.contains(place) }.keys.sorted()
    }

    /// The different chunks on all nodes but the lost ones.
    package func places(without lost: Set<NodeID> = []) -> Set<Int> {
        Set(self.places.filter { !lost.contains($0.key) }.values.joined())
    }

    /// The nodes without which fewer than `dataChunks` different chunks are left, sorted.
    func indispensable(dataChunks: Int) -> [NodeID] {
        self.places.keys.filter { self.places(without: [$0]).count < dataChunks }.sorted()
    }

    /// Whether the stripe is readable after the loss of any single node (rule E12).
    func survivesLossOfNode(dataChunks: Int) -> Bool {
        !self.places.isEmpty && self.indispensable(dataChunks: dataChunks).isEmpty
    }

    package func copyset(dataChunks: Int) -> Copyset {
        Copyset(needed: dataChunks, among: self.places().map(self.holders(of:)))
    }

    /// The best of some nodes for one more chunk (rule E13); nil if there are none.
    ///
    /// It keeps the limit of `parity` chunks for a node, then that for a zone, and then has the fewest chunks. Of equal
    /// nodes it is the first.
    package func handoffNode(among nodes: [NodeID], parity: Int, by layout: Layout) -> NodeID? {
        func rank(_ node: NodeID) -> (Int, Int, Int) {
            let inZone = layout.zone(around: node).reduce(0) { $0 + self.count(on: $1) }
            let own = self.count(on: node)
            return (own < parity ? 0 : 1, inZone < parity ? 0 : 1, own)
        }
        return nodes.map { (node: $0, rank: rank($0)) }.min { $0.rank < $1.rank }?.node
    }
}
