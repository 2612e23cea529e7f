import Placement
import StoreModel
import Testing

struct MembershipChangeTests {
    private static let four = nodes(inZones: ["a", "b", "c", "d"])
    private static let ids = four.map(\.id)

    private static func layout(_ members: [LayoutNode]) throws -> LayoutRecord {
        try LayoutPlan.first(nodes: members)
    }

    @Test("Adding, removing and replacing a node changes only that member")
    func members() throws {
        let layout = try Self.layout(Array(Self.four.prefix(3)))
        func ids(_ change: MembershipChange) -> [NodeID] {
            change.members(after: layout).map(\.id)
        }
        #expect(ids(.add(Self.four[3])) == Self.ids)
        #expect(ids(.remove(Self.ids[1])) == [Self.ids[0], Self.ids[2]])
        let replaced = ids(.replace(Self.ids[1], by: Self.four[3]))
        #expect(replaced == [Self.ids[0], Self.ids[2], Self.ids[3]])
        #expect(ids(.remove(Self.ids[3])) == Array(Self.ids.prefix(3)), "It was not a member.")
    }

    @Test("Adding a member again updates its address and capacity, without a duplicate")
    func addAgain() throws {
        let layout = try Self.layout(Self.four)
        let moved = LayoutNode(id: Self.ids[0], name: "n1", zone: "z", capacityBytes: 5, address: "elsewhere:7332")
        let members = MembershipChange.add(moved).members(after: layout)
        #expect(members.count == 4 && members.last == moved)
    }

    @Test("A membership change is done when the layout has its members, and can be repeated")
    func isDone() throws {
        let changes: [MembershipChange] = [
            .add(Self.four[3]), .remove(Self.ids[0]), .replace(Self.ids[0], by: Self.four[3]),
        ]
        let before = try Self.layout(Array(Self.four.prefix(3)))
        for change in changes {
            #expect(!change.isDone(in: before))
            let joint = try LayoutPlan.joint(after: before, nodes: change.members(after: before))
            let stable = LayoutPlan.stable(after: joint)
            #expect(change.isDone(in: joint) && change.isDone(in: stable))
            #expect(Set(change.members(after: stable)) == Set(stable.present), "A repeated change has no effect.")
        }
    }

    @Test("A node uses the newest layout that it has received, in any order")
    func newestLayout() throws {
        let first = try Self.layout(Array(Self.four.prefix(3)))
        let joint = try LayoutPlan.joint(after: first, nodes: Self.four)
        let holder = LayoutHolder()
        #expect(holder.layout == nil && holder.epoch == 0)
        holder.advance(to: Layout(joint))
        holder.advance(to: Layout(first))
        #expect(holder.epoch == 2 && holder.layout == Layout(joint))
        holder.advance(to: Layout(LayoutPlan.stable(after: joint)))
        #expect(holder.epoch == 3 && holder.layout?.isJoint == false)
    }

    @Test("The preference list of a partition has its replicas first, then all other nodes")
    func preferenceList() throws {
        let layout = Layout(try Self.layout(nodes(inZones: ["a", "a", "b", "b", "c", "c", "d"])))
        for partition in PartitionID.all {
            let list = layout.preferenceList(of: partition)
            let replicas = layout.replicaSet(of: partition)
            #expect(list.starts(with: replicas))
            #expect(list.count == 7 && Set(list) == Set(layout.members))
            #expect(layout.searchList(of: partition) == list)
            for node in list {
                let index = try #require(layout.index(of: node))
                #expect(layout.isReplica(index, of: partition) == replicas.contains(node))
            }
        }
        #expect(layout.index(of: NodeID(high: 9, low: 9)) == nil)
    }
}
