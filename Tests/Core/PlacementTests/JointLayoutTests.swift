import StoreModel
import TestSupport
import Testing

@testable import Placement

struct JointLayoutTests {
    private static let four = nodes(inZones: ["a", "b", "c", "d"])
    private static let old = Array(Self.four.prefix(3))

    private static func replacement() throws -> (first: LayoutRecord, joint: LayoutRecord) {
        let first = try LayoutPlan.first(nodes: Self.old)
        let joint = try LayoutPlan.joint(after: first, nodes: [Self.four[0], Self.four[1], Self.four[3]])
        return (first, joint)
    }

    @Test("Each step of a layout change adds one to the epoch, and the record survives encoding")
    func steps() throws {
        let (first, joint) = try Self.replacement()
        let stable = LayoutPlan.stable(after: joint)
        #expect([first.epoch, joint.epoch, stable.epoch] == [1, 2, 3])
        #expect([first.isJoint, joint.isJoint, stable.isJoint] == [false, true, false])
        #expect(try LayoutRecord(decoding: joint.encoded) == joint)
        #expect(try LayoutRecord(decoding: stable.encoded) == stable)
    }

    @Test("Joint replica sets list old replicas, then new ones, and a quorum needs both majorities")
    func lookUps() throws {
        let layout = Layout(try Self.replacement().joint)
        let ids = Self.four.map(\.id)
        #expect(layout.isJoint)
        #expect(layout.members == ids, "A leaving node is still a member.")
        for partition in PartitionID.all {
            let old = try #require(layout.oldReplicaSet(of: partition))
            let new = layout.newReplicaSet(of: partition)
            #expect(Set(old) == Set(ids[0...2]))
            #expect(Set(new) == [ids[0], ids[1], ids[3]])
            #expect(layout.replicaSet(of: partition) == old + [ids[3]])
            #expect(layout.quorumSets(of: partition) == [old, new])
            #expect(layout.preferenceList(of: partition).contains(ids[2]) == false)
            #expect(layout.searchList(of: partition).last == ids[2])
        }
        #expect(layout.distinctReplicaSets.count == 2)
    }

    @Test("A stable layout has one set for each partition, and no member that has left")
    func stable() throws {
        let layout = Layout(LayoutPlan.stable(after: try Self.replacement().joint))
        #expect(!layout.isJoint)
        #expect(!layout.members.contains(Self.four[2].id))
        #expect(layout.index(of: Self.four[2].id) == 2, "A node keeps its number.")
        for partition in PartitionID.all {
            #expect(layout.oldReplicaSet(of: partition) == nil)
            #expect(layout.quorumSets(of: partition) == [layout.replicaSet(of: partition)])
            #expect(layout.searchList(of: partition) == layout.preferenceList(of: partition))
        }
    }

    @Test("A layout records since which epoch a node has been a replica, also after it returns")
    func entryEpochs() throws {
        var record = try Self.replacement().joint
        record = LayoutPlan.stable(after: record)
        let (third, fourth) = (Self.four[2].id, Self.four[3].id)
        for partition in PartitionID.all {
            let layout = Layout(record)
            #expect(layout.entryEpoch(of: Self.four[0].id, in: partition) == 1)
            #expect(layout.entryEpoch(of: third, in: partition) == nil)
            #expect(layout.entryEpoch(of: fourth, in: partition) == 2)
        }
        let back = try LayoutPlan.joint(after: record, nodes: Self.old)
        for partition in PartitionID.all {
            let layout = Layout(back)
            #expect(layout.entryEpoch(of: third, in: partition) == 4)
            #expect(layout.entryEpoch(of: fourth, in: partition) == 2, "It is still an old replica.")
        }
        let end = LayoutPlan.stable(after: back)
        #expect(end.entries.allSatisfy { $0.epoch == 4 })
        #expect(try LayoutRecord(decoding: back.encoded) == back)
    }

    @Test("Random chains of changes keep replica entries valid", arguments: Thoroughness.seeds(UInt64(0)..<10))
    func chains(seed: UInt64) throws {
        var random = TestRandom(seed: seed)
        var record = try LayoutPlan.first(nodes: random.cluster())
        for _ in 0..<4 {
            let joint = try LayoutPlan.joint(after: record, nodes: random.cluster())
            #expect(try LayoutRecord(decoding: joint.encoded) == joint)
            record = LayoutPlan.stable(after: joint)
            #expect(try LayoutRecord(decoding: record.encoded) == record)
            #expect(record.entries.count <= LayoutRecord.entriesMax)
        }
    }
}
