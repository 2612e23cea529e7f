package import StoreModel

extension MembershipChange {
    /// The change that a cluster with automatic membership makes next; nil if it must wait.
    ///
    /// A waiting node replaces the member of its name if that one alone is down and the others are a majority. A node
    /// with a new name is added if all members are up. The name of a node that was removed stays barred until it is
    /// forgotten. No member is ever removed without a replacement. Source: docs/protocol/layout.md, "Automatic
    /// membership".
    ///
    /// - Parameters:
    ///   - layout: The layout in force.
    ///   - up: The members that respond.
    ///   - waiting: Nodes that respond and are no members.
    /// - Returns: The next change, or nil if none is due or safe.
    package static func automatic(in layout: LayoutRecord, up: Set<NodeID>, waiting: [LayoutNode]) -> MembershipChange?
    {
        guard !layout.isJoint else { return nil }
        let members = layout.nodes.filter { $0.capacityBytes > 0 }
        let down = members.filter { !up.contains($0.id) }
        // Two nodes of one name are a mistake, which an operator has to resolve.
        let candidates = waiting.filter { node in
            waiting.count { $0.name == node.name } == 1 && !members.contains { $0.id == node.id }
        }.sorted { $0.name < $1.name }

        guard let lost = down.first else {
            let new = candidates.first { node in !layout.nodes.contains { $0.name == node.name } }
            return new.map(MembershipChange.add)
        }
        guard down.count == 1, members.count - 1 > members.count / 2 else { return nil }
        // A former member that returns with its old disk must not displace its successor.
        let successor = candidates.first { node in
            node.name == lost.name && !layout.nodes.contains { $0.id == node.id }
        }
        return successor.map { .replace(lost.id, by: $0) }
    }
}
