import PeerProtocol
package import Placement
import Register
import Runtime
package import StoreModel

/// The replicas of registers: nodes that are reached over the network.
package struct ClusterReplicas: RegisterReplicas {
    let caller: PeerCaller
    let layouts: LayoutHolder
    let environment: Environment
    let ballots: BallotGenerator
    let settings: MetadataSettings
    let instruments: MetadataInstruments
    let detachedLists: DetachedListCache
    let replicaSelector: ReplicaSelector
    let health: NodeHealth
    let hedgeTimer: HedgeTimer
    let readRepairLocks = ReadRepairLocks()
    /// The replicas of the layout's register until there is a layout; empty from then on.
    package var founders: [NodeID] = []
    /// The layout that requests use; nil for the one in force.
    package var pinned: Layout?

    func group(of key: RegisterKey) throws(RegisterError) -> ReplicaGroup {
        if !self.founders.isEmpty, key == .layout {
            return ReplicaGroup(
                epoch: 0,
                members: self.founders,
                quorum: Quorum(majorityOf: self.founders.count)
            )
        }
        guard let layout = self.pinned ?? self.layouts.layout else { throw .noLayout }
        // Only members have a node number, which makes ballots unique.
        guard key == .layout || layout.index(of: self.caller.own) != nil else { throw .noLayout }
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
        self.instruments.sent(request)
        if let failpoint = request.failpoint(about: key) {
            await self.environment.failpoint(failpoint)
        }
        let short = self.detachedLists.shortened(request, about: key)
        // One copy of `self` for all replicas.
        let send: @Sendable (Int) async -> RegisterReply? = {
            await self.send(request, short: short, about: key, of: group, replica: $0)
        }
        let time = self.environment.time
        let (events, inbox) = AsyncStream.makeStream(of: ReplicaRound.Event.self)
        var iterator = events.makeAsyncIterator()
        var round = ReplicaRound(group, stragglerTimeout: options.stragglerTimeout, at: time.now)
        let (order, first) =
            options.quorumFirst
            ? self.replicaSelector.order(of: group) : (Array(group.members.indices), group.count)
        var actions = round.begin(order, first: first)
        while true {
            for action in actions {
                switch action {
                case .request(let replica):
                    self.environment.background.run {
                        inbox.yield(.reply(replica, await send(replica)))
                    }
                case .startHedgeTimer: self.hedgeTimer.start { inbox.yield(.hedgeDelayElapsed) }
                case .startStragglerTimer(let timeout):
                    self.environment.background.run {
                        await time.sleep(for: timeout)
                        inbox.yield(.stragglerTimeoutElapsed)
                    }
                case .markSlow(let replica): self.replicaSelector.markSlow(group.members[replica])
                }
            }
            // There is no event if the caller's task was cancelled.
            guard let event = await iterator.next(isolation: #isolation),
                let next = round.receive(event, at: time.now, enough: enough)
            else { break }
            actions = next
        }
        #if INJECTED_BUGS
        return self.withBugs(round.replies, of: request, from: group.count)
        #else
        return round.replies
        #endif
    }

    func send(
        _ request: RegisterRequest,
        about key: RegisterKey,
        of group: ReplicaGroup,
        replica: Int
    ) async -> RegisterReply? {
        let short = self.detachedLists.shortened(request, about: key)
        return await self.send(request, short: short, about: key, of: group, replica: replica)
    }

    /// Sends a request to one replica; nil if it fails or its row is corrupt.
    ///
    /// `short` names the detached segment list instead of carrying it. A replica without that list
    /// gets the whole request after it.
    private func send(
        _ request: RegisterRequest,
        short: RegisterRequest?,
        about key: RegisterKey,
        of group: ReplicaGroup,
        replica: Int
    ) async -> RegisterReply? {
        if let failpoint = request.failpointToOne(about: key) {
            await self.environment.failpoint(failpoint)
        }
        let node = group.members[replica]
        var (next, isWhole) = (short ?? request, short == nil)
        while true {
            let reply: RegisterReply
            do throws(PeerCallError) {
                reply = try await self.caller.register(
                    key,
                    next,
                    on: node,
                    under: group.epoch,
                    within: self.settings.registerTimeout
                )
            } catch {
                self.instruments.failed(key, on: node, error)
                return nil
            }
            self.health.heard(node)
            if reply == .detachedListMissing, !isWhole {
                self.detachedLists.remove(key)
                (next, isWhole) = (request, true)
                continue
            }
            #if INJECTED_BUGS
            if self.settings.injects(.absentIsTombstone), reply.isTombstone { return .noRow }
            #endif
            if isWhole { self.detachedLists.observe(reply, to: request, about: key) }
            return reply == .corrupt ? nil : reply
        }
    }

    package func ballot(above other: Ballot, for key: RegisterKey) -> Ballot {
        self.ballots.ballot(above: other, for: key)
    }

    func pause(upTo longest: Duration) async {
        let share = self.environment.random.next() % 1_001
        await self.environment.time.sleep(for: longest * Int(share) / 1_000)
    }

    var uptime: Duration { self.environment.time.now.elapsed(since: .zero) }

    func beginReadRepair(_ key: RegisterKey) async -> Bool {
        await self.readRepairLocks.acquire(key)
    }

    func endReadRepair(_ key: RegisterKey) { self.readRepairLocks.release(key) }
}
