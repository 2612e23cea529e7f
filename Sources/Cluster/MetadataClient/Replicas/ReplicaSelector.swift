import PeerProtocol
import Register
import StoreModel

/// The order in which a read requests replicas: the local node first, then the others in the order
/// of the layout, slow ones last.
///
/// The order affects only latency: other replicas are asked as soon as needed (hedged requests).
final class ReplicaSelector: Sendable {
    private let own: NodeID
    private let health: NodeHealth
    /// Nodes that were slow for a read, which is not enough for ``health`` to suspect them.
    private let slow: NodeHealth

    init(own: NodeID, health: NodeHealth, slow: NodeHealth) {
        self.own = own
        self.health = health
        self.slow = slow
    }

    /// Records that a read had to request other replicas, since this node failed or was slow.
    func markSlow(_ node: NodeID) {
        if node != self.own { self.slow.suspect(node) }
    }

    /// The indices of a group's members, best first, and how many to request first: a quorum, or
    /// all in a joint layout.
    func order(of group: ReplicaGroup) -> (order: [Int], first: Int) {
        let members = group.members
        if group.isJoint { return (Array(members.indices), members.count) }
        var order: [Int] = []
        order.reserveCapacity(members.count)
        var fastCount = 0
        for index in members.indices {
            let isOwn = members[index] == self.own
            if isOwn || !self.isSlow(members[index]) {
                order.insert(index, at: isOwn ? 0 : fastCount)
                fastCount += 1
            } else {
                order.append(index)
            }
        }
        return (order, group.quorum.least)
    }

    private func isSlow(_ node: NodeID) -> Bool {
        self.slow.isSuspect(node) || self.health.isSuspect(node)
    }
}
