package import Placement
import Register
import Runtime
package import StoreModel

/// The replicas of registers: the local node, and nodes that are reached over the network.
package struct ClusterReplicas: RegisterReplicas {
    let client: ReplicaClient
    let layouts: LayoutHolder
    let ballots: BallotGenerator
    let groups = ReplicaGroupCache()
    let readRepairLocks = ReadRepairLocks()
    /// The replicas of the layout's register until there is a layout; empty from then on.
    package var founders: [NodeID] = []
    /// The layout that requests use; nil for the one in force.
    package var pinned: Layout?

    func group(of key: RegisterKey) throws(RegisterError) -> ReplicaGroup {
        if !self.founders.isEmpty, key == .layout {
            return ReplicaGroup(epoch: 0, members: self.founders, quorum: Quorum(majorityOf: self.founders.count))
        }
        // The layout register bypasses the cache, because non-members may access it too.
        guard self.pinned == nil, key != .layout else { return try self.makeGroup(of: key) }
        let partition = key.partition
        if let group = self.groups.group(of: partition, in: self.layouts.epoch) { return group }
        let group = try self.makeGroup(of: key)
        self.groups.insert(group, of: partition)
        return group
    }

    private func makeGroup(of key: RegisterKey) throws(RegisterError) -> ReplicaGroup {
        guard let layout = self.pinned ?? self.layouts.layout else { throw .noLayout }
        // Only members have a node number, which makes ballots unique.
        guard key == .layout || layout.index(of: self.client.own) != nil else { throw .noLayout }
        let members = layout.replicaSet(of: key.partition)
        return ReplicaGroup(
            epoch: layout.epoch,
            members: members,
            quorum: self.quorum(of: members, layout.quorumSets(of: key.partition)),
            isJoint: layout.isJoint
        )
    }

    private func quorum(of members: [NodeID], _ sets: [[NodeID]]) -> Quorum {
        #if INJECTED_BUGS
        if let quorum = self.quorumTooSmall(of: members, sets) { return quorum }
        #endif
        guard sets.count > 1 else { return Quorum(majorityOf: members.count) }
        return Quorum(
            majoritiesOf: sets.map { set in
                members.indices.filter { set.contains(members[$0]) }
            },
            count: members.count
        )
    }

    func gather(
        _ request: RegisterRequest,
        about key: RegisterKey,
        of group: ReplicaGroup,
        _ options: RoundOptions,
        enough: ([(replica: Int, reply: RegisterReply)]) -> Bool
    ) async -> [(replica: Int, reply: RegisterReply)] {
        self.client.instruments.sent(request)
        if let failpoint = request.failpoint(about: key) {
            await self.client.environment.failpoint(failpoint)
        }
        let exchange = RoundExchange(request, about: key, of: group, client: self.client)
        var replies = await exchange.run(options, enough: enough)
        #if INJECTED_BUGS
        replies = self.withBugs(replies, of: request, from: group.count)
        #endif
        return replies
    }

    func send(
        _ request: RegisterRequest,
        about key: RegisterKey,
        of group: ReplicaGroup,
        replica: Int
    ) async -> RegisterReply? {
        let message = self.client.request(request, about: key, under: group.epoch)
        if let failpoint = request.failpointToOne(about: key) {
            await self.client.environment.failpoint(failpoint)
        }
        return await self.client.reply(to: message, from: group.members[replica])
    }

    package func ballot(above other: Ballot, for key: RegisterKey) -> Ballot {
        self.ballots.ballot(above: other, for: key)
    }

    func pause(upTo longest: Duration) async {
        let share = self.client.environment.random.next() % 1_001
        await self.client.environment.time.sleep(for: longest * Int(share) / 1_000)
    }

    var uptime: Duration { self.client.environment.time.now.elapsed(since: .zero) }

    func beginReadRepair(_ key: RegisterKey) async -> Bool {
        await self.readRepairLocks.acquire(key)
    }

    func endReadRepair(_ key: RegisterKey) { self.readRepairLocks.release(key) }
}
