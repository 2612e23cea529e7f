#if INJECTED_BUGS

import Runtime
import Register
import StoreModel

extension ClusterReplicas {
    var skipsRecommits: Bool { self.client.settings.injects(.refusalWithoutRecommit) }

    /// A quorum rule with too few replicas; nil if the bug is not injected.
    func quorumTooSmall(of members: [NodeID], _ sets: [[NodeID]]) -> Quorum? {
        if self.client.settings.injects(.registerQuorumOfOne) { return .anyOne(of: members.count) }
        guard self.client.settings.injects(.jointQuorumOfNewSet), sets.count > 1 else { return nil }
        let newSet = members.indices.filter { sets[1].contains(members[$0]) }
        return Quorum(majoritiesOf: [newSet], count: members.count)
    }

    /// The replies as a proposer with injected bugs interprets them.
    func withBugs(
        _ replies: [(replica: Int, reply: RegisterReply)],
        of request: RegisterRequest,
        from count: Int
    ) -> [(replica: Int, reply: RegisterReply)] {
        let bugs = self.client.settings.injectedBugs
        guard !bugs.isEmpty, let first = replies.first else { return replies }
        switch request {
        case .read where bugs.contains(.readFromOneReplica):
            return (0..<count).map { (replica: $0, reply: first.reply) }
        case .prepare where bugs.contains(.retryWithoutDeduplication):
            return replies.map { (replica: $0.replica, reply: $0.reply.withoutRecentOperations) }
        case .prepare where bugs.contains(.minorityCountsAsChosen):
            return Self.alike(replies)
        default:
            return replies
        }
    }

    /// Every promise shows the newest value among them.
    private static func alike(
        _ replies: [(replica: Int, reply: RegisterReply)]
    ) -> [(replica: Int, reply: RegisterReply)] {
        var newest: RegisterReply?
        var highest = Ballot.zero
        for (_, reply) in replies {
            guard case .promised(let accepted, _) = reply, accepted >= highest else { continue }
            newest = reply
            highest = accepted
        }
        return replies.map { replica, reply in
            guard case .promised = reply, let newest else { return (replica, reply) }
            return (replica, newest)
        }
    }
}

extension RegisterReply {
    static let noRow = RegisterReply.row(accepted: .zero, value: nil)

    var isTombstone: Bool {
        if case .row(_, let value?) = self { return value.isTombstone }
        return false
    }

    fileprivate var withoutRecentOperations: RegisterReply {
        guard case .promised(let accepted, let value?) = self else { return self }
        let forgetful = RegisterValue(
            changeNumber: value.changeNumber,
            recentOperations: [],
            body: value.body,
            hasGarbage: value.hasGarbage
        )
        return .promised(accepted: accepted, value: forgetful)
    }
}

#endif
