import StoreModel
import Testing

/// The pure rules of docs/protocol/replication.md; the simulation tests the rounds.
struct RecoveryPointTests {
    private static func target(in number: UInt64) -> PointTarget {
        var target = PointTarget(
            of: BucketID(1),
            epoch: Epoch(incarnation: 7, number: number),
            seconds: 60,
            since: HybridTime(microseconds: 1)
        )
        target.state = .following
        return target
    }

    @Test("A thousand points in a minute displace no hourly or daily point")
    func flood() {
        var points: [Snapshot] = []
        func take(at seconds: UInt64) {
            let time = HybridTime(microseconds: seconds * 1_000_000)
            let generation = (points.last?.generation ?? 0) + 1
            var point = Snapshot(closing: generation, created: time, name: nil, isProtected: true)
            point.isSealed = true
            point.point = RecoveryPoint(ticket: generation, time: time)
            points.append(point)
            let expired = PointRetention().expired(among: points)
            points.removeAll(where: expired.contains)
        }
        let end: UInt64 = 40 * 86_400 + 12 * 3_600
        for seconds in stride(from: 0, through: end, by: 1_800) { take(at: seconds) }
        let firsts = points.filter { $0.created.seconds.isMultiple(of: 3_600) }
        #expect(firsts.count == 24 + 30 - 1)
        for number in 0..<UInt64(1_000) { take(at: end + number / 20) }
        #expect(points.dropLast(10) == firsts[...])
    }

    @Test("A target returns to no earlier epoch, and skips to no odd one")
    func epochs() {
        let admitted = (1...9).filter {
            Self.target(in: 4).admits(Epoch(incarnation: 7, number: $0))
        }
        #expect(admitted == [4, 5, 6, 8])
    }

    @Test("An administrator's consent to another incarnation lasts for one epoch")
    func consent() {
        let other = Epoch(incarnation: 8, number: 2)
        var target = Self.target(in: 4)
        #expect(!target.admits(other))
        target.mayRebind = true
        var continued = target
        continued.begin(target.epoch.next)
        #expect(!continued.admits(other) && continued.state == .following)
        target.begin(other)
        #expect(target.state == .rebinding && !target.admits(other.next))
    }

    @Test("A promotion admits no epoch")
    func promotion() throws {
        var target = Self.target(in: 4)
        target.mayRebind = true
        target.state = .promoting
        target.promotion = PointTarget.Promotion(user: "source", generation: 9)
        #expect(!target.admits(target.epoch) && !target.admits(Epoch(incarnation: 8, number: 2)))
        #expect(try PointTarget(decoding: target.encoded) == target)
    }
}
