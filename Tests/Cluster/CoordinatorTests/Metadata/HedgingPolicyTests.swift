import StoreModel
import Testing

@testable import ChunkClient

/// When a slow node is hedged with another one.
struct HedgingPolicyTests {
    private static let nodes = (1...3).map { NodeID(high: 0, low: $0) }

    @Test("Without a reply, further nodes get the request after every nth hedge delay")
    func noReply() {
        var hedging = HedgingPolicy(delaysWithoutReply: 3)
        hedging.recordRequest(to: Self.nodes[0])
        let hedges = (1...6).map { _ in hedging.recordDelay() }
        #expect(hedges == [false, false, true, false, false, true])
    }

    @Test("After the first reply, further nodes get the request at each hedge delay")
    func reply() {
        var hedging = HedgingPolicy(delaysWithoutReply: 3)
        for node in Self.nodes { hedging.recordRequest(to: node) }
        let reply = hedging.recordReply(from: Self.nodes[0])
        #expect(reply.slower.isEmpty)
        let hedges = [hedging.recordDelay(), hedging.recordDelay()]
        #expect(hedges == [true, true])
        #expect(hedging.pending == Array(Self.nodes[1...]))
    }

    @Test("A node is slower only than one that got its request at least one hedge delay later")
    func slower() {
        var hedging = HedgingPolicy(delaysWithoutReply: 1)
        hedging.recordRequest(to: Self.nodes[0])
        _ = hedging.recordDelay()
        hedging.recordRequest(to: Self.nodes[1])
        hedging.recordRequest(to: Self.nodes[2])
        let reply = hedging.recordReply(from: Self.nodes[1])
        #expect(reply.slower == [Self.nodes[0]])
    }

    @Test("A node that has failed is neither pending nor slower")
    func failure() {
        var hedging = HedgingPolicy(delaysWithoutReply: 1)
        hedging.recordRequest(to: Self.nodes[0])
        _ = hedging.recordDelay()
        hedging.recordRequest(to: Self.nodes[1])
        hedging.recordFailure(of: Self.nodes[0])
        #expect(hedging.pending == [Self.nodes[1]])
        let reply = hedging.recordReply(from: Self.nodes[1])
        #expect(reply.slower.isEmpty)
    }
}
