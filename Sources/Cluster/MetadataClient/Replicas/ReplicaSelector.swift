import PeerProtocol
import Register
import StoreModel

/// The order in which a read requests replicas: the local node first, then near ones in the order of the layout, then
/// far ones, and slow ones last.
///
/// The order affects only latency: other replicas are asked as soon as needed (hedged requests).
final class ReplicaSelector: Sendable {
    private let own: NodeID
    private let health: NodeHealth
    /// Nodes that were slow for a read, which is not enough for ``health`` to suspect them.
    private let slow: NodeHealth
    private let roundTrips: RoundTripTimes

    init(own: NodeID, health: NodeHealth, slow: NodeHealth, roundTrips: RoundTripTimes) {
        self.own = own
        self.health = health
        self.slow = slow
        self.roundTrips = roundTrips
    }

    /// Records that a read had to request other replicas, since this node failed or was slow.
    func markSlow(_ node: NodeID) {
        if node != self.own { self.slow.suspect(node) }
    }

    /// The indices of a group's members, best first, and how many to request first: a quorum, or all in a joint layout.
    func order(of group: ReplicaGroup) -> (order: [Int], first: Int) {
        let members = group.members
        if group.isJoint { return (Array(members.indices), members.count) }
        if self.roundTrips.hasFarMembers { return self.orderByDistance(group) }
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

    /// The round trip to the farthest replica of the nearest quorum.
    func roundTrip(toQuorumOf group: ReplicaGroup) -> Duration {
        group.members.map { self.roundTrips[$0] }.sorted().prefix(group.quorum.least).last ?? .zero
    }

    /// Requests all replicas if a near one was slow, because it may still beat a far one.
    private func orderByDistance(_ group: ReplicaGroup) -> (order: [Int], first: Int) {
        let (near, far) = self.roundTrips.split(group.members.filter { $0 != self.own })
        let order = ([self.own] + near + far).compactMap(group.members.firstIndex(of:))
        let hasSlow = order.prefix(group.quorum.least).contains { self.isSlow(group.members[$0]) }
        return (order, hasSlow ? order.count : group.quorum.least)
    }

    private func isSlow(_ node: NodeID) -> Bool {
        self.slow.isSuspect(node) || self.health.isSuspect(node)
    }
}
