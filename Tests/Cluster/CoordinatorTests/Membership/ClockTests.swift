import Coordinator
import Logging
import Membership
import SimulatedRuntime
import Testing

@testable import ClusterSupport

/// Clock skew: how it is measured, and which nodes it makes unready.
struct ClockTests {
    private static func levels(_ clocks: [Double]) -> [ClockSkew.Level] {
        clocks.indices.map { own in
            let others = clocks.indices.filter { $0 != own }
            return ClockSkew(up: others.map { clocks[own] - clocks[$0] }).level
        }
    }

    @Test("Only nodes whose clocks are far from the median are not ready")
    func median() {
        #expect(Self.levels([900]) == [.synchronized])
        #expect(Self.levels([0, 900]) == [.disputed, .disputed])
        #expect(Self.levels([0, 1, 302]) == [.synchronized, .synchronized, .excessive])
        #expect(Self.levels([0, 1, -300]) == [.synchronized, .synchronized, .skewed])
        #expect(Self.levels([-900, 0, 900]) == [.excessive, .synchronized, .excessive])
        #expect(Self.levels([0, 0, 900, 900]).allSatisfy { $0 == .disputed })
        #expect(Self.levels([0, 0, 0, 900]).filter { $0 != .synchronized } == [.excessive])
    }

    @Test("A node stays ready while no node with a right clock is up")
    func lastNodes() {
        #expect(ClockSkew(up: [800], down: [400]).level == .skewed)
        #expect(ClockSkew(up: [400], down: [800]).level == .excessive)
    }

    @Test("A skew near a bound does not flap")
    func hysteresis() {
        var last: ClockSkew?
        let levels = [299.0, 301, 299, 269, 299, 9.5, 8.5, 9.5].map { seconds in
            last = ClockSkew(up: [seconds, seconds], after: last)
            return last?.level
        }
        #expect(levels == [.skewed, .excessive, .excessive, .skewed, .skewed, .skewed, .synchronized, .synchronized])
    }

    private static func measure(_ cluster: TestCluster, _ index: Int) async throws -> ClockSkew {
        let clocks = cluster[index].membership.clocks
        await clocks.measure()
        return try #require(clocks.skew)
    }

    @Test("A wrong clock is logged once by its node, also while another node is down")
    func measured() throws {
        let log = NodeLog()
        try TestCluster.run(countsRoundTrips: true, log: log) { formed in
            formed.nodes[2].machine.crash()
            let cluster = try await formed.restarted(2, skewSeconds: -600)
            try await cluster.join(2)
            // Messages take 100 ms each way, which must not count as skew.
            #expect(abs(try await Self.measure(cluster, 2).seconds + 600) < 0.01)
            let right = try await Self.measure(cluster, 0)
            #expect(right.level == .synchronized && abs(right.spreadSeconds - 600) < 0.01)

            cluster.nodes[1].machine.crash()
            await cluster.wait(.seconds(3_600))
            #expect(try await Self.measure(cluster, 2).level == .excessive)
            #expect(try await Self.measure(cluster, 0).level == .synchronized)
            let lines = ["n1", "n3"].flatMap(log.lines).filter { $0.message.contains("clock") }
            #expect(lines.map(\.node) == ["n3"])
            #expect(lines.map(\.fields) == [["skew_seconds": "-600"]])

            await cluster.wait(.seconds(86_400))
            #expect(try await Self.measure(cluster, 2).level == .disputed)
        }
    }
}
