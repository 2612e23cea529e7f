import Register
import Runtime
import StoreModel
import Testing

@testable import MetadataClient

/// Which replicas get a request, and when a round ends.
struct ReplicaRoundTests {
    private static let group = ReplicaGroup(
        epoch: 1,
        members: (0..<3).map { NodeID(high: 0, low: $0) },
        quorum: Quorum(majorityOf: 3)
    )

    private static func time(_ milliseconds: UInt64) -> MonotonicInstant {
        MonotonicInstant(nanoseconds: milliseconds * 1_000_000)
    }

    private static func round(stragglerTimeout: Duration? = nil) -> ReplicaRound {
        ReplicaRound(Self.group, stragglerTimeout: stragglerTimeout, at: Self.time(0))
    }

    private static func isEnough(_ replies: [(replica: Int, reply: RegisterReply)]) -> Bool {
        replies.count { $0.reply == .accepted } >= 2
    }

    @Test("A round with all replicas ends with the reply that decides it")
    func decided() {
        var round = Self.round()
        #expect(round.begin([0, 1, 2], first: 3) == [.request(0), .request(1), .request(2)])
        let first = round.receive(.reply(2, .accepted), at: Self.time(1), enough: Self.isEnough)
        #expect(first == [])
        let second = round.receive(.reply(0, .accepted), at: Self.time(2), enough: Self.isEnough)
        #expect(second == nil)
        #expect(round.replies.map(\.replica) == [2, 0])
    }

    @Test("The other replicas follow after the hedge delay, a failure, or replies that disagree")
    func others() {
        let conflict = RegisterReply.conflict(newest: .zero)
        for (events, expected) in [
            ([.hedgeDelayElapsed], [.markSlow(1), .markSlow(0), .request(2)]),
            ([.reply(0, nil)], [.markSlow(0), .request(2)]),
            ([.reply(0, .accepted), .reply(1, conflict)], [.request(2)]),
        ] as [([ReplicaRound.Event], [ReplicaRound.Action])] {
            var round = Self.round()
            #expect(round.begin([1, 0, 2], first: 2) == [.request(1), .request(0), .startHedgeTimer])
            var last: [ReplicaRound.Action]?
            for event in events {
                last = round.receive(event, at: Self.time(1), enough: Self.isEnough)
            }
            #expect(last == expected)
            let again = round.receive(.hedgeDelayElapsed, at: Self.time(2), enough: Self.isEnough)
            #expect(again == [], "Each replica gets the request once.")
        }
    }

    @Test("After a quorum without a decision stragglers get their timeout, or as long as it took")
    func stragglers() {
        for (arrival, timeout) in [(1, 25), (40, 40)] as [(UInt64, Int)] {
            var round = Self.round(stragglerTimeout: .milliseconds(25))
            _ = round.begin([0, 1, 2], first: 3)
            _ = round.receive(.reply(0, .accepted), at: Self.time(1), enough: Self.isEnough)
            let actions = round.receive(
                .reply(1, .conflict(newest: .zero)),
                at: Self.time(arrival),
                enough: Self.isEnough
            )
            #expect(actions == [.startStragglerTimer(.milliseconds(timeout))])
            let end = round.receive(.stragglerTimeoutElapsed, at: Self.time(100), enough: Self.isEnough)
            #expect(end == nil)
            #expect(round.replies.count == 2)
        }
    }

    @Test("A round ends once all replicas have replied or failed")
    func exhausted() {
        var round = Self.round()
        _ = round.begin([0, 1, 2], first: 3)
        for replica in 0..<3 {
            let actions = round.receive(.reply(replica, nil), at: Self.time(1), enough: Self.isEnough)
            #expect(actions == (replica < 2 ? [] : nil))
        }
        #expect(round.replies.isEmpty)
    }
}
