import Content
import StoreModel
import Testing

/// Rule REPL-7 of docs/protocol/replication.md; all times are in seconds.
struct DeletionOrderTests {
    private static func time(_ seconds: Int) -> HybridTime {
        HybridTime(microseconds: UInt64(seconds) * 1_000_000)
    }

    private static func write(at seconds: Int, problem: ReplicationProblem? = nil) -> PendingReplication {
        var pending = PendingReplication(created: .zero, generation: 1, at: Self.time(seconds))
        pending.since = pending.time
        pending.problem = problem
        pending.failed = problem.map { _ in pending.time }
        return pending
    }

    private static func gap(_ seconds: ClosedRange<Int>) -> PendingReplication {
        var pending = PendingReplication(created: .zero, generation: 1, at: Self.time(0))
        pending.gap = Self.time(seconds.lowerBound)...Self.time(seconds.upperBound)
        return pending
    }

    private static func order(
        of entries: [PendingReplication],
        released: Int = 0,
        progress edit: (inout ResyncProgress) -> Void = { $0.finish(at: Self.time(1)) }
    ) -> DeletionOrder {
        var rules = ReplicationSettings(
            to: ReplicationTarget(remote: "site2", bucket: "target"),
            allowsDeletions: true,
            at: Self.time(0)
        )
        rules.released = Self.time(released)
        var progress = BucketSettings().resync(of: rules)
        edit(&progress)
        var order = DeletionOrder(by: rules, hasWalked: false, progress: progress)
        for pending in entries { order.add(pending) }
        return order
    }

    /// The first second whose deletions wait, if the lists had all writes up to second 100,000.
    private static func limit(_ order: DeletionOrder, cut: ClosedRange<Int>? = nil) -> UInt64 {
        let cut = cut.map {
            DeletionOrder.Cut(
                deletions: Self.time($0.lowerBound).microseconds,
                afterWrites: Self.time($0.upperBound).microseconds
            )
        }
        return order.limit(known: Self.time(100_000).microseconds, cut: cut) / 1_000_000
    }

    @Test("A deletion waits for earlier writes, and for those that a wrong clock shows later")
    func writes() {
        #expect(Self.limit(Self.order(of: [])) == 100_000)
        #expect(Self.limit(Self.order(of: [Self.write(at: 70), Self.write(at: 50)])) == 49)
    }

    @Test("A write holds the deletions in a chain of gaps that reaches it, up to a break")
    func chain() {
        let gaps = [10...20, 30...41, 40...51, 50...61].map(Self.gap)
        #expect(Self.limit(Self.order(of: gaps + [Self.write(at: 60)])) == 29)
        #expect(Self.limit(Self.order(of: gaps + [Self.write(at: 63)])) == 62)
    }

    @Test("A gap that ends after the lists' knowledge holds, too")
    func openGap() {
        #expect(Self.limit(Self.order(of: [Self.gap(50...100_001)])) == 49)
    }

    @Test("A cut ends the effect of gaps only once its writes have arrived")
    func cut() {
        let order = Self.order(of: [Self.gap(10...61), Self.write(at: 60)])
        #expect(Self.limit(order, cut: 30...45) == 30)
        #expect(Self.limit(order, cut: 30...60) == 9)
    }

    @Test("Each kind of failure holds until a release", arguments: ReplicationProblem.allCases)
    func failures(problem: ReplicationProblem) {
        let entries = [Self.gap(10...51), Self.write(at: 50, problem: problem)]
        #expect(Self.order(of: entries).heldFrom == Self.time(9).microseconds)
        #expect(Self.limit(Self.order(of: entries)) == 9)
        #expect(Self.order(of: entries, released: 60).heldFrom == .max)
        #expect(Self.limit(Self.order(of: entries, released: 60)) == 100_000)
    }

    @Test("A release covers no write that merely waits, and no later change of a failed key")
    func release() {
        #expect(Self.limit(Self.order(of: [Self.write(at: 50)], released: 60)) == 49)
        var changed = Self.write(at: 50, problem: .refused)
        changed.changed = Self.time(70)
        #expect(Self.limit(Self.order(of: [changed], released: 60)) == 60)
    }

    @Test("A release covers no later failure, and no write that a gap has waited for by then")
    func laterFailure() {
        var pending = Self.write(at: 50, problem: .refused)
        pending.failed = Self.time(70)
        #expect(Self.limit(Self.order(of: [pending], released: 60)) == 49)
        #expect(Self.limit(Self.order(of: [Self.gap(10...51), Self.write(at: 50)], released: 60)) == 9)
        #expect(Self.limit(Self.order(of: [Self.gap(10...71), Self.write(at: 70)], released: 60)) == 60)
    }

    @Test("The initial sync, a doubt and the pending replication of a resync hold all deletions")
    func comparisons() {
        #expect(Self.limit(Self.order(of: []) { _ in }) == 0)
        let doubted = Self.order(of: []) {
            $0.finish(at: Self.time(1))
            $0.doubt(at: Self.time(2))
        }
        #expect(Self.limit(doubted) == 0)
        var pending = Self.write(at: 50)
        pending.compares = true
        #expect(Self.limit(Self.order(of: [pending])) == 0)
    }

    @Test("More gaps than the bound never release a deletion early")
    func bound() {
        let gaps = (10..<10_000).reversed().map { Self.gap($0 * 5...$0 * 5 + 6) }
        #expect(Self.limit(Self.order(of: gaps + [Self.write(at: 50_000)])) <= 49)
        #expect(Self.limit(Self.order(of: gaps + [Self.write(at: 60_000)])) == 59_999)
    }
}
