import Placement
import StoreModel
import Testing

struct FaultToleranceTests {
    /// One node in each of these zones.
    private func layout(_ zones: String) throws -> Layout {
        let nodes = zones.enumerated().map { index, zone in
            LayoutNode(
                id: NodeID(high: 0, low: UInt64(index)),
                name: "n\(index)",
                zone: "\(zone)",
                capacityBytes: 1 << 30,
                address: ""
            )
        }
        return Layout(try LayoutPlan.first(nodes: nodes))
    }

    @Test(
        "Three replicas stand the loss of one node, and of a zone that has no majority",
        arguments: [
            ("A", 0, ""), ("AB", 0, ""), ("ABC", 1, "ABC"), ("AAB", 1, "B"), ("AABC", 1, "BC"), ("ABCD", 1, "ABCD"),
            ("AABBCC", 1, "ABC"),
        ]
    )
    func allUp(zones: String, nodes: Int, tolerated: String) throws {
        let tolerance = FaultTolerance(of: try self.layout(zones))
        #expect(tolerance.nodes == nodes && tolerance.degradedPartitions == 0)
        #expect(tolerance.zones.filter(\.isTolerated).map(\.name).joined() == tolerated)
    }

    @Test("Nodes that are down use up the tolerance")
    func down() throws {
        let layout = try self.layout("ABCD")
        let one = FaultTolerance(of: layout, up: Set(layout.members.dropFirst()))
        #expect((one.nodes, one.degradedPartitions, one.unavailablePartitions) == (0, 193, 0))
        #expect(FaultTolerance(of: layout, up: Set(layout.members.dropFirst(2))).nodes == -1)
    }

    @Test("A new address and a forgotten node move nothing, and no node changes its number")
    func changesInPlace() throws {
        var record = try self.layout("ABCD").record
        let (first, last) = (record.nodes[0], record.nodes[3])
        record = LayoutPlan.stable(after: try MembershipChange.remove(first.id).joint(after: record))
        let moved = LayoutNode(
            id: last.id,
            name: last.name,
            zone: last.zone,
            capacityBytes: last.capacityBytes,
            address: "new:1"
        )
        for change in [MembershipChange.update(moved), .forget(first.id)] {
            #expect(!change.isDone(in: record))
            let joint = try change.joint(after: record)
            #expect(joint.old == joint.sets && change.isDone(in: joint))
            record = LayoutPlan.stable(after: joint)
        }
        #expect(record.nodes[0].id == first.id && record.nodes[0].isForgotten && record.nodes[3] == moved)
    }
}
