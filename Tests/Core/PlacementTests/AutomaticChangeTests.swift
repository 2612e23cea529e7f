import Placement
import StoreModel
import Testing

struct AutomaticChangeTests {
    private func node(_ number: UInt64, named name: String? = nil) -> LayoutNode {
        LayoutNode(
            id: NodeID(high: 1, low: number),
            name: name ?? "n\(number)",
            zone: "z",
            capacityBytes: 1 << 30,
            address: "n\(number):7332"
        )
    }

    private func layout(of count: UInt64) throws -> LayoutRecord {
        try LayoutPlan.first(nodes: (1...count).map { self.node($0) })
    }

    private func decide(_ layout: LayoutRecord, up: [UInt64], waiting: LayoutNode...) -> MembershipChange? {
        .automatic(in: layout, up: Set(up.map { self.node($0).id }), waiting: waiting)
    }

    private func applying(_ change: MembershipChange, to layout: LayoutRecord) throws -> LayoutRecord {
        LayoutPlan.stable(after: try change.joint(after: layout))
    }

    @Test("A new node is added only to a stable layout whose members are all up")
    func addition() throws {
        let (three, new) = (try self.layout(of: 3), self.node(4))
        #expect(self.decide(three, up: [1, 2, 3], waiting: new) == .add(new))
        #expect(self.decide(try self.layout(of: 1), up: [1], waiting: new) == .add(new))
        #expect(self.decide(three, up: [1, 2], waiting: new) == nil)
        #expect(self.decide(three, up: [1, 2, 3], waiting: new, self.node(5, named: "n4")) == nil)
        let joint = try MembershipChange.add(new).joint(after: three)
        #expect(self.decide(joint, up: [1, 2, 3, 4], waiting: self.node(5)) == nil)
    }

    @Test("An emptied node replaces its namesake only if that alone is down, and a majority is left")
    func replacement() throws {
        let (five, empty) = (try self.layout(of: 5), self.node(9, named: "n2"))
        let change = MembershipChange.replace(self.node(2).id, by: empty)
        #expect(self.decide(five, up: [1, 3, 4, 5], waiting: empty) == change)
        #expect(self.decide(five, up: [1, 2, 3, 4, 5], waiting: empty) == nil)
        #expect(self.decide(five, up: [1, 3, 4], waiting: empty) == nil)
        #expect(self.decide(five, up: [1, 2, 4, 5], waiting: empty) == nil)
        #expect(self.decide(try self.layout(of: 2), up: [1], waiting: empty) == nil)
        let replaced = try self.applying(change, to: five)
        #expect(self.decide(replaced, up: [1, 3, 4, 5], waiting: self.node(2)) == nil)
    }

    @Test("The name of a removed node is barred until it is forgotten, with its old disk or a new one")
    func removal() throws {
        let old = self.node(4)
        let removed = try self.applying(.remove(old.id), to: self.layout(of: 4))
        let forgotten = try self.applying(.forget(old.id), to: removed)
        for node in [old, self.node(9, named: "n4")] {
            #expect(self.decide(removed, up: [1, 2, 3], waiting: node) == nil)
            #expect(self.decide(forgotten, up: [1, 2, 3], waiting: node) == .add(node))
        }
    }
}
