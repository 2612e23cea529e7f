import Placement
import StoreModel
import Testing

/// The coded sets of layouts (rules E4 and E19).
struct CodedSetTests {
    private static func apply(_ change: MembershipChange, to layout: LayoutRecord) throws -> LayoutRecord {
        let joint = try change.joint(after: layout)
        #expect(try LayoutRecord(decoding: joint.encoded) == joint && change.isDone(in: joint))
        return LayoutPlan.stable(after: joint)
    }

    private static func coded(_ members: [LayoutNode]) throws -> LayoutRecord {
        try Self.apply(.enable(.standard, isDefault: true), to: LayoutPlan.first(nodes: members))
    }

    private static func load(of node: Int, in layout: LayoutRecord) -> Int {
        layout.codes[0].lists.joined().count { $0 == node }
    }

    @Test("A layout has version 3 only with a code, and enabling one moves nothing")
    func versions() throws {
        let first = try LayoutPlan.first(nodes: nodes(inZones: ["a", "a", "b", "c"]))
        let joint = try MembershipChange.enable(.standard, isDefault: false).joint(after: first)
        #expect(first.encoded[0] == 2 && joint.encoded[0] == 3 && !Layout(joint).movesChunks)
        var settings = BucketSettings()
        #expect(joint.code(of: settings) == nil)
        settings[.code] = BucketCode.coded(.standard).encoded
        #expect(joint.code(of: settings) == .standard && first.code(of: settings) == nil)
    }

    @Test(
        "A list has each node and each zone as rarely as the members allow",
        arguments: [
            ("aaa", 2, 6), ("abc", 2, 2), ("aabbc", 2, 2), ("aaaaaa", 1, 6), ("aabbcc", 1, 2), ("abcccc", 2, 2),
            ("aaabbb", 1, 3), ("abcdefg", 1, 1),
        ]
    )
    func limits(zones: String, ofNode: Int, ofZone: Int) throws {
        let layout = try Self.coded(nodes(inZones: zones.map { "\($0)" }))
        for list in layout.codes[0].lists {
            #expect(list.count == 6 && list.allSatisfy { node in list.count { $0 == node } <= ofNode })
            let zones = list.map { layout.nodes[Int($0)].zone }
            #expect(zones.allSatisfy { zone in zones.count { $0 == zone } <= ofZone })
        }
    }

    @Test("Equal nodes have equal loads, and a new one moves only its share", arguments: [3, 4, 6, 11])
    func growth(count: Int) throws {
        let members = nodes(inZones: Array(repeating: "a", count: count + 1))
        let before = try Self.coded(members.dropLast())
        let after = try Self.apply(.add(members[count]), to: before)
        for node in 0...count {
            #expect(abs(Self.load(of: node, in: after) - 1_536 / (count + 1)) <= 2)
        }
        let moved = zip(before.codes[0].lists.joined(), after.codes[0].lists.joined()).count {
            $0 != $1
        }
        #expect(moved == Self.load(of: count, in: after) && after.defaultCode == .standard)
    }

    @Test("A code needs three nodes, when it is enabled and ever after")
    func tooFew() throws {
        let members = nodes(inZones: ["a", "b", "c"])
        #expect(throws: LayoutPlanError.tooFewNodes(for: .standard)) {
            try Self.coded(members.dropLast())
        }
        let layout = try Self.coded(members)
        #expect(throws: LayoutPlanError.tooFewNodes(for: .standard)) {
            try MembershipChange.remove(members[0].id).joint(after: layout)
        }
    }
}
