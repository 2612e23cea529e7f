package import StoreModel

/// Why a set of nodes has no layout.
package enum LayoutPlanError: Error, Hashable, Sendable {
    case noNodes
    /// Nodes that have left count, too: they keep their numbers.
    case tooManyNodes(count: Int, limit: Int)
    case sameNodeTwice(NodeID)
    /// A capacity of zero marks a node that has left.
    case withoutCapacity(NodeID)
    /// One node would have more chunks of a stripe than the code can replace (rule E19).
    case tooFewNodes(for: ErasureCode)
}

/// Computes layouts deterministically: the same input gives the same layout on every node and in every release.
///
/// Their invariants: docs/protocol/layout.md, "Guarantees".
package enum LayoutPlan {
    /// The first layout of a cluster, with epoch 1.
    ///
    /// Depends on the set of nodes, not on their order.
    package static func first(nodes: [LayoutNode]) throws(LayoutPlanError) -> LayoutRecord {
        let nodes = try self.checked(nodes)
        let members = Members(nodes)
        let quotas = FairShare.quotas(of: members, previousLoads: nil)
        var table = ReplicaTable(members, sets: [])
        table.fill(quotas)
        let layout = LayoutRecord(
            epoch: 1,
            nodes: nodes,
            replicaSets: table.sets.map { members.indices(of: $0) },
            systemSet: self.systemSet(members, previous: [])
        )
        assert(layout.keepsInvariants())
        return layout
    }

    /// The stable layout after `previous` for the members `nodes`.
    ///
    /// Moves as few replicas as the invariants allow. Known nodes keep their numbers, new ones get the next in order of
    /// id; nodes that are missing in `nodes` stay in the list with a capacity of zero and are in no set.
    package static func next(after previous: LayoutRecord, nodes: [LayoutNode]) throws(LayoutPlanError) -> LayoutRecord
    {
        let nodes = try self.numbered(try self.checked(nodes), after: previous)
        let members = Members(nodes)
        let kept = previous.replicaSets.map { members.members(of: $0) }
        var table = ReplicaTable(members, sets: kept)
        let quotas = FairShare.quotas(of: members, previousLoads: table.loads)
        var rebalance = Rebalance(table, quotas: quotas, epoch: previous.epoch + 1)
        rebalance.run()
        table = rebalance.table
        var layout = LayoutRecord(
            epoch: previous.epoch + 1,
            nodes: nodes,
            replicaSets: table.sets.map { members.indices(of: $0) },
            systemSet: self.systemSet(members, previous: previous.systemSet)
        )
        for sets in previous.codes {
            layout.codes.append(try self.sets(of: sets.code, for: members, previous: sets.lists))
        }
        layout.defaultCode = previous.defaultCode
        assert(layout.keepsInvariants())
        assert(layout.follows(previous))
        return layout
    }

    /// Step 1 of a change: the joint layout after a stable one for the members `nodes`, with the new sets of
    /// ``next(after:nodes:)``.
    ///
    /// - Precondition: `previous` is stable: a change ends before the next begins.
    package static func joint(after previous: LayoutRecord, nodes: [LayoutNode]) throws(LayoutPlanError) -> LayoutRecord
    {
        precondition(!previous.isJoint, "One change at a time.")
        let next = try self.next(after: previous, nodes: nodes)
        var entries = previous.entries
        for partition in PartitionID.all {
            for node in next.sets[partition] where !previous.sets[partition].contains(node) {
                entries.append(ReplicaEntry(partition: partition, node: node, epoch: next.epoch))
            }
        }
        var layout = LayoutRecord(
            epoch: next.epoch,
            nodes: next.nodes,
            replicaSets: next.replicaSets,
            systemSet: next.systemSet,
            old: previous.sets,
            entries: entries.sorted(by: ReplicaEntry.precedes)
        )
        layout.codes = zip(next.codes, previous.codes).map {
            CodedSets($0.code, lists: $0.lists, old: $1.lists)
        }
        layout.defaultCode = next.defaultCode
        assert(layout.keepsInvariants())
        assert(layout.follows(previous))
        return layout
    }

    /// Step 2 of a change: the stable layout after a joint one.
    ///
    /// - Precondition: `joint` is joint.
    package static func stable(after joint: LayoutRecord) -> LayoutRecord {
        precondition(joint.isJoint, "The layout is stable already.")
        var layout = LayoutRecord(
            epoch: joint.epoch + 1,
            nodes: joint.nodes,
            replicaSets: joint.replicaSets,
            systemSet: joint.systemSet,
            entries: joint.entries.filter { joint.sets[$0.partition].contains($0.node) }
        )
        layout.codes = joint.codes.map { CodedSets($0.code, lists: $0.lists) }
        layout.defaultCode = joint.defaultCode
        assert(layout.follows(joint))
        return layout
    }

    /// The coded sets of a code, with as many positions of `previous` as possible.
    static func sets(
        of code: ErasureCode,
        for members: Members,
        previous: [[UInt16]]?
    ) throws(LayoutPlanError) -> CodedSets {
        guard members.count >= code.nodesMin else { throw .tooFewNodes(for: code) }
        return CodedSets(code, lists: CodedSetPlan.lists(of: code, for: members, previous: previous))
    }

    /// The nodes sorted by id, if they are valid.
    private static func checked(_ nodes: [LayoutNode]) throws(LayoutPlanError) -> [LayoutNode] {
        guard !nodes.isEmpty else { throw .noNodes }
        guard nodes.count <= Limit.nodes else {
            throw .tooManyNodes(count: nodes.count, limit: Limit.nodes)
        }
        let sorted = nodes.sorted { $0.id < $1.id }
        for (node, next) in zip(sorted, sorted.dropFirst()) where node.id == next.id {
            throw .sameNodeTwice(node.id)
        }
        for node in sorted where node.capacityBytes == 0 { throw .withoutCapacity(node.id) }
        return sorted
    }

    private static func numbered(
        _ wanted: [LayoutNode],
        after previous: LayoutRecord
    ) throws(LayoutPlanError) -> [LayoutNode] {
        let known = Set(previous.nodes.map(\.id))
        let named = Dictionary(uniqueKeysWithValues: wanted.map { ($0.id, $0) })
        let nodes = previous.nodes.map { named[$0.id] ?? $0.departed } + wanted.filter { !known.contains($0.id) }
        assert(nodes.count { $0.capacityBytes > 0 } == wanted.count, "The members are the wanted nodes.")
        guard nodes.count <= Limit.nodes else {
            throw .tooManyNodes(count: nodes.count, limit: Limit.nodes)
        }
        return nodes
    }

    /// Chooses the system replica set: as many zones as possible, and then as many of its previous members.
    private static func systemSet(_ members: Members, previous: [UInt16]) -> [UInt16] {
        let before = members.members(of: previous)
        var chosen: [Int] = []
        var perZone = Array(repeating: 0, count: members.zoneCount)
        var waiting = before + members.byID.filter { !before.contains($0) }
        while chosen.count < Limit.systemReplicas, !waiting.isEmpty {
            var best = 0
            for place in waiting.indices
            where perZone[members.zones[waiting[place]]] < perZone[members.zones[waiting[best]]] {
                best = place
            }
            let member = waiting.remove(at: best)
            perZone[members.zones[member]] += 1
            chosen.append(member)
        }
        assert(
            perZone.count { $0 > 0 } == min(chosen.count, members.zoneCount),
            "The set has as many zones as possible."
        )
        return members.indices(of: chosen)
    }
}
