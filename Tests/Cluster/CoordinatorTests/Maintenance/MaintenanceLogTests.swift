import Logging
import Maintenance
import Membership
import Placement
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// What the log of one node tells operators about the cluster.
struct MaintenanceLogTests {
    private static let body = content(10_000)

    private static func start(_ node: TestCluster.Node) {
        node.start()
    }

    /// Puts and overwrites objects through the first node, one every ten seconds.
    private static func load(_ cluster: TestCluster, seconds: Int) async throws {
        for number in 0..<(seconds / 10) {
            try await cluster[0].put(object("\(number % 20)"), self.body)
            await cluster.wait(.seconds(10))
        }
    }

    @Test("Fewer than 30 lines of one node tell how another is killed, replaced and repaired", .slow)
    func replacedNode() throws {
        let log = NodeLog()
        try TestCluster.run(log: log) { cluster in
            for node in cluster.nodes { Self.start(node) }
            try await Self.load(cluster, seconds: 60)
            cluster.nodes[2].machine.crash()
            cluster.network.crashed(cluster.nodes[2].storage.id)
            try await Self.load(cluster, seconds: 1_000)
            let cluster = try await cluster.adding(cluster.simulator.machine("n4"))
            await cluster.wait(.seconds(1))
            _ = try await cluster[0].membership.changeLayout(
                .replace(cluster.nodes[2].storage.id, by: cluster.nodes[3].storage.description)
            )
            Self.start(cluster.nodes[3])
            try await Self.load(cluster, seconds: 60)
        }
        let lines = log.lines(of: "n1")
        #expect(lines.count < 30, "\(lines)")
        let story = [
            "layout in force", "node does not respond", "node down for 15 minutes", "layout change started",
            "layout change completed", "repair round completed",
        ]
        var rest = lines[...]
        for message in story {
            let index = rest.firstIndex { $0.message.hasPrefix(message) }
            #expect(index != nil, "\(message) is missing in \(lines)")
            rest = rest[((index ?? rest.startIndex - 1) + 1)...]
        }
        let outage = lines.first { $0.message == "node does not respond" }
        #expect(outage?.fields["node.name"] == "n3")
    }

    @Test("Garbage collection is logged with its counts, and not once for each pass")
    func garbage() throws {
        let log = NodeLog()
        try TestCluster.run(log: log) { cluster in
            for number in 0..<3 {
                try await cluster[0].put(object("\(number)"), Self.body)
                try await cluster[0].delete(object("\(number)"))
                await cluster.collectAll()
            }
        }
        let lines = ["n1", "n2", "n3"].flatMap { log.lines(of: $0) }.filter {
            $0.message == "garbage collected"
        }
        #expect((1...9).contains(lines.count), "\(lines)")
        #expect(lines.allSatisfy { $0.level == .info })
        // The first passes are logged at once, the others with the next line.
        let counts = ["references.released", "tombstones.erased"]
        #expect(lines.allSatisfy { line in counts.contains { line.fields[$0] != "0" } }, "\(lines)")
    }
}

/// Lines about the start, the progress and the end of a layout change.
struct LayoutChangeLogTests {
    private static func node(_ number: UInt64) -> LayoutNode {
        LayoutNode(
            id: NodeID(high: number, low: 1),
            name: "n\(number)",
            zone: "z\(number)",
            capacityBytes: 1 << 30,
            address: "n\(number):7332"
        )
    }

    @Test("A layout change is logged when it starts and when it is complete, with its nodes")
    func change() throws {
        let recorder = NodeLog()
        try Simulator.run { simulator in
            let time = simulator.environment().time
            let log = LayoutChangeLog(recorder.logger(of: "n2", "test"), time)
            let first = try LayoutPlan.first(nodes: (1...3).map(Self.node))
            log.record(Layout(first))
            log.record(Layout(first))
            let joint = try LayoutPlan.joint(after: first, nodes: [2, 3, 4].map(Self.node))
            log.record(Layout(joint))
            await time.sleep(for: .seconds(9))
            log.record(Layout(LayoutPlan.stable(after: joint)))
            log.record(Layout(joint))
        }
        let lines = recorder.lines(of: "n2")
        try #require(lines.count == 3)
        #expect(lines[0].message == "layout in force")
        #expect(lines[0].fields == ["epoch": "1", "members": "n1,n2,n3"])
        #expect(lines[1].message.hasPrefix("layout change started"))
        let names = lines[1].fields.filter { $0.key != "partitions" }
        #expect(names == ["epoch": "2", "members": "n2,n3", "joining": "n4", "leaving": "n1"])
        #expect(lines[2].message == "layout change completed")
        #expect(lines[2].fields == ["epoch": "3", "members": "n2,n3,n4", "seconds": "9"])
    }
}
