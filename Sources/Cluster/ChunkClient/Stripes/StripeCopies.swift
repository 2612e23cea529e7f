import StoreModel

/// Which nodes have which chunks of one stripe; pure.
struct StripeCopies: Hashable, Sendable {
    private var places: [NodeID: Set<Int>] = [:]

    mutating func add(_ place: Int, on node: NodeID) {
        self.places[node, default: []].insert(place)
    }

    func count(on node: NodeID) -> Int { self.places[node]?.count ?? 0 }

    /// The nodes that have the chunk at a place, sorted.
    func holders(of place: Int) -> [NodeID] {
        self.places.filter { $1.contains(place) }.keys.sorted()
    }

    /// The different chunks on all nodes, or on those other than one.
    func places(without lost: NodeID? = nil) -> Set<Int> {
        Set(self.places.filter { $0.key != lost }.values.joined())
    }

    /// The nodes without which fewer than `dataChunks` different chunks are left, sorted.
    func indispensable(dataChunks: Int) -> [NodeID] {
        self.places.keys.filter { self.places(without: $0).count < dataChunks }.sorted()
    }

    /// Whether the stripe is readable after the loss of any single node (rule E12).
    func survivesLossOfNode(dataChunks: Int) -> Bool {
        !self.places.isEmpty && self.indispensable(dataChunks: dataChunks).isEmpty
    }
}
