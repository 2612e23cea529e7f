import Register
import Runtime
import StoreModel
import Testing

@testable import MetadataClient

/// Ballots that are prepared before their change is known.
struct PreparedBallotTests {
    private static let key = RegisterKey.layout

    private static func time(_ seconds: UInt64) -> MonotonicInstant {
        MonotonicInstant(nanoseconds: seconds * 1_000_000_000)
    }

    private static func prepared(_ round: UInt64) -> PreparedBallot {
        PreparedBallot(
            ballot: Ballot(round: round, node: 1, incarnation: 1, sequence: 1),
            accepted: .zero,
            value: nil,
            isChosen: true,
            group: ReplicaGroup(epoch: 1, members: [NodeID(high: 0, low: 1)], quorum: Quorum(majorityOf: 1))
        )
    }

    @Test("A ballot prepared ahead is used once, by the operation that requested it or another one")
    func usedOnce() async {
        let cache = PreparedBallotCache()
        #expect(cache.beginPrepare(Self.key, at: Self.time(0)))
        let ballot = cache.endPrepare(Self.key, prepared: Self.prepared(1), at: Self.time(0))
        let other = await cache.takeEarlyBallot(of: Self.key)
        #expect(ballot === other)
        #expect(other?.take() != nil)
        #expect(ballot?.take() == nil)
        #expect(await cache.takeEarlyBallot(of: Self.key) == nil)
    }

    @Test("No second ballot is prepared while one is in flight or, for 2 s, unused")
    func oneAtATime() {
        let cache = PreparedBallotCache()
        #expect(cache.beginPrepare(Self.key, at: Self.time(0)))
        #expect(!cache.beginPrepare(Self.key, at: Self.time(9)))
        _ = cache.endPrepare(Self.key, prepared: Self.prepared(1), at: Self.time(9))
        #expect(!cache.beginPrepare(Self.key, at: Self.time(11)))
        #expect(cache.beginPrepare(Self.key, at: Self.time(12)))
        #expect(cache.endPrepare(Self.key, prepared: nil, at: Self.time(12)) == nil)
        #expect(cache.beginPrepare(Self.key, at: Self.time(12)), "The last one has failed.")
    }

    @Test("The ballot promised with the last own change is used once, within 2 s")
    func ownChange() {
        let cache = PreparedBallotCache()
        let change = PreparedBallotCache.OwnChange(operation: OperationID(7), next: Self.prepared(2))
        cache.insert(change, of: Self.key, at: Self.time(0))
        #expect(!cache.beginPrepare(Self.key, at: Self.time(1)), "There is one.")
        #expect(cache.takeOwnChange(of: Self.key, at: Self.time(1))?.operation == OperationID(7))
        #expect(cache.takeOwnChange(of: Self.key, at: Self.time(1)) == nil)
        cache.insert(change, of: Self.key, at: Self.time(1))
        #expect(cache.takeOwnChange(of: Self.key, at: Self.time(4)) == nil)
    }
}
