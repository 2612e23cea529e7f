package import StoreModel

/// A change of the layout: one node joins, leaves, both, or changes in place; or a code is enabled.
package enum MembershipChange: Hashable, Sendable, CustomStringConvertible {
    case add(LayoutNode)
    case remove(NodeID)
    /// One node leaves and another joins in one change: replicas migrate from one to the other.
    case replace(NodeID, by: LayoutNode)
    /// A member gets another zone, capacity or address.
    case update(LayoutNode)
    /// Name, zone and address of a former member are erased.
    case forget(NodeID)
    /// Buckets may use a code from now on, and with `isDefault` those without a setting do.
    case enable(ErasureCode, isDefault: Bool)

    /// The joint layout that begins the change.
    ///
    /// - Precondition: `layout` is stable.
    package func joint(after layout: LayoutRecord) throws(LayoutPlanError) -> LayoutRecord {
        var nodes = layout.nodes
        if case .forget(let id) = self, let index = nodes.firstIndex(where: { $0.id == id && $0.capacityBytes == 0 }) {
            nodes[index] = LayoutNode(id: id, name: "", zone: "", capacityBytes: 0, address: "")
        }
        assert(nodes.map(\.id) == layout.nodes.map(\.id), "A node keeps its number.")
        var previous = LayoutRecord(
            epoch: layout.epoch,
            nodes: nodes,
            replicaSets: layout.replicaSets,
            systemSet: layout.systemSet,
            entries: layout.entries
        )
        previous.codes = layout.codes
        previous.defaultCode = layout.defaultCode
        var joint = try LayoutPlan.joint(after: previous, nodes: self.members(after: layout))
        guard case .enable(let code, let isDefault) = self else { return joint }
        if joint.sets(of: code) == nil {
            joint.codes.append(try LayoutPlan.sets(of: code, for: Members(joint.nodes), previous: nil))
        }
        if isDefault || joint.defaultCode == code { joint.defaultCode = isDefault ? code : nil }
        return joint
    }

    /// The members after the change; for a joint layout based on its new members.
    package func members(after layout: LayoutRecord) -> [LayoutNode] {
        let present = layout.nodes.filter { $0.capacityBytes > 0 }
        assert(Set(present.map(\.id)).count == present.count, "A node is a member once.")
        let members =
            switch self {
            case .add(let node): present.filter { $0.id != node.id } + [node]
            case .remove(let id): present.filter { $0.id != id }
            case .update(let node): present.map { $0.id == node.id ? node : $0 }
            case .forget, .enable: present
            case .replace(let id, let node):
                present.filter { $0.id != id && $0.id != node.id } + [node]
            }
        assert(abs(members.count - present.count) <= 1, "At most one node joins or leaves.")
        return members
    }

    /// Whether the layout has these members already, or is changing to them.
    package func isDone(in layout: LayoutRecord) -> Bool {
        let present = Set(layout.nodes.filter { $0.capacityBytes > 0 }.map(\.id))
        switch self {
        case .enable(let code, let isDefault):
            return layout.sets(of: code) != nil && (layout.defaultCode == code) == isDefault
        case .add(let node): return present.contains(node.id)
        case .remove(let id): return !present.contains(id)
        case .update(let node): return layout.nodes.contains(node) || !present.contains(node.id)
        case .forget(let id):
            return present.contains(id) || !layout.nodes.contains { $0.id == id && !$0.isForgotten }
        case .replace(let id, let node): return !present.contains(id) && present.contains(node.id)
        }
    }

    package var description: String {
        switch self {
        case .enable(let code, _): "enable the code \(code)"
        case .add(let node): "add node \(node.name)"
        case .remove(let id): "remove node \(id.short)"
        case .update(let node): "update node \(node.name)"
        case .forget(let id): "forget node \(id.short)"
        case .replace(let id, let node): "replace node \(id.short) by \(node.name)"
        }
    }
}
