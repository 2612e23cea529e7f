import Placement
import Runtime
import StoreModel

/// Decides which node gets which chunk of a stripe, until the stripe may be acknowledged; pure.
///
/// A chunk goes to its primary location. If that has failed or is late, it goes to a node that keeps the limits of
/// nodes and zones (hinted handoff). If the stripe would then depend on one node, others pull chunks from that one
/// (rules E12 and E13).
///
/// Each request ends with a new copy, a failed node or a chunk without a source, so their number is bounded. Source:
/// docs/protocol/erasure-coding.md, "Writing".
struct StripePlacement: Sendable {
    struct Request: Hashable, Sendable {
        let place: Int
        let node: NodeID
    }

    /// The primary location of each place.
    let locations: [NodeID]
    private let parity: Int
    private let layout: Layout
    /// The nodes that may get chunks, best first.
    private let candidates: [NodeID]
    /// Nodes that get a chunk only if no other can.
    private let suspects: Set<NodeID>
    /// The places whose chunks are ready.
    private(set) var ready: [Int] = []
    /// Nil until all chunks are ready.
    var dataChunks: Int?
    private(set) var durable = StripeCopies()
    /// The requests in flight, in the order in which they were sent.
    private(set) var pending: [(request: Request, since: MonotonicInstant)] = []
    private var late: Set<Request> = []
    private var failed: Set<NodeID> = []
    /// The places that a node has tried to pull in vain.
    private var sourceless: Set<Int> = []

    init(of code: ErasureCode, by layout: Layout, locations: [NodeID], candidates: [NodeID], suspects: [NodeID]) {
        self.parity = code.parity
        self.layout = layout
        self.locations = locations
        self.candidates = candidates
        // No stripe can be acknowledged by a single node.
        self.suspects = candidates.count - suspects.count < 2 ? [] : Set(suspects)
    }

    var isAcknowledged: Bool { self.dataChunks.map(self.durable.survivesLossOfNode) ?? false }

    mutating func add(_ place: Int) { self.ready.append(place) }

    /// Marks requests as late, so that other nodes get their chunks too.
    mutating func markLate(where isLate: (NodeID, _ since: MonotonicInstant) -> Bool) {
        for (request, since) in self.pending where isLate(request.node, since) {
            self.late.insert(request)
        }
    }

    enum Reply { case stored, failed, withoutSource }

    mutating func record(_ reply: Reply, to request: Request) {
        self.pending.removeAll { $0.request == request }
        self.late.remove(request)
        switch reply {
        case .stored: self.durable.add(request.place, on: request.node)
        case .failed: self.failed.insert(request.node)
        case .withoutSource: self.sourceless.insert(request.place)
        }
    }

    /// The requests to send now; they count as pending from here on.
    mutating func nextRequests(at now: MonotonicInstant) -> [Request] {
        var expected = self.durable
        for (request, _) in self.pending where !self.late.contains(request) {
            expected.add(request.place, on: request.node)
        }
        var requests: [Request] = []
        while let request = self.placement(expected) ?? self.furtherCopy(expected) {
            expected.add(request.place, on: request.node)
            requests.append(request)
        }
        self.pending += requests.map { ($0, now) }
        return requests
    }

    /// The request for the first chunk that no node is expected to have.
    private func placement(_ expected: StripeCopies) -> Request? {
        let placed = expected.places().union(self.sourceless)
        let unplaced = self.ready.filter { !placed.contains($0) }
        let usable = self.usableNodes(besides: nil)
        // Primary locations come first, so that a handoff sees how many chunks each node gets.
        if let place = unplaced.first(where: { usable.contains(self.locations[$0]) }) {
            return Request(place: place, node: self.locations[place])
        }
        guard let place = unplaced.first else { return nil }
        var planned = expected
        for (later, node) in self.locations.enumerated() where self.dataChunks == nil && !self.ready.contains(later) {
            planned.add(later, on: node)
        }
        return self.handoffNode(among: usable, planned).map { Request(place: place, node: $0) }
    }

    /// A request for a second copy of a chunk that only an indispensable node has.
    private func furtherCopy(_ expected: StripeCopies) -> Request? {
        guard let dataChunks = self.dataChunks else { return nil }
        for node in expected.indispensable(dataChunks: dataChunks) {
            let wanted = self.durable.places().subtracting(expected.places(without: [node]))
            guard let place = wanted.subtracting(self.sourceless).min(),
                let target = self.handoffNode(among: self.usableNodes(besides: node), expected)
            else { continue }
            return Request(place: place, node: target)
        }
        return nil
    }

    /// The nodes that have neither failed nor are late; suspect ones only if there is no other.
    private func usableNodes(besides excluded: NodeID?) -> [NodeID] {
        let usable = self.candidates.filter { node in
            node != excluded && !self.failed.contains(node) && !self.late.contains { $0.node == node }
        }
        let trusted = usable.filter { !self.suspects.contains($0) }
        return trusted.isEmpty ? usable : trusted
    }

    private func handoffNode(among nodes: [NodeID], _ copies: StripeCopies) -> NodeID? {
        copies.handoffNode(among: nodes, parity: self.parity, by: self.layout)
    }
}
