import Runtime
import Testing

@testable import Maintenance

/// When a repair round runs, and for which reason the log gives it.
struct RepairScheduleTests {
    private static func at(_ seconds: UInt64) -> MonotonicInstant {
        MonotonicInstant(nanoseconds: seconds * 1_000_000_000)
    }

    private static func probe(
        epoch: UInt64 = 1,
        requested: RepairReason? = nil,
        isNodeBack: Bool = false,
        wasSuspended: Bool = false,
        isIncomplete: Bool = false
    ) -> RepairSchedule.Probe {
        RepairSchedule.Probe(
            epoch: epoch,
            requested: requested,
            isNodeBack: isNodeBack,
            wasSuspended: wasSuspended,
            isIncomplete: isIncomplete
        )
    }

    /// A schedule whose last round ended at 100 s under the first layout.
    private static func afterRound(manifests: Int = 1_000) -> RepairSchedule {
        var schedule = RepairSchedule(MaintenanceSettings())
        schedule.completed(at: self.at(100), under: 1, manifests: manifests)
        return schedule
    }

    @Test("The first round runs at once, the next ones hourly")
    func interval() {
        var first = RepairSchedule(MaintenanceSettings())
        #expect(first.reason(for: Self.probe(), at: Self.at(0)) == .started)
        var schedule = Self.afterRound()
        #expect(schedule.reason(for: Self.probe(), at: Self.at(3_699)) == nil)
        #expect(schedule.reason(for: Self.probe(), at: Self.at(3_700)) == .interval)
    }

    @Test("With millions of manifests rounds without a cause are rarer, and others are not")
    func large() {
        var schedule = Self.afterRound(manifests: 10_000_000)
        #expect(schedule.reason(for: Self.probe(), at: Self.at(30_099)) == nil)
        #expect(schedule.reason(for: Self.probe(), at: Self.at(30_100)) == .interval)
        #expect(schedule.reason(for: Self.probe(isNodeBack: true), at: Self.at(101)) != nil)
    }

    @Test("A new layout, a node that is back and a suspension start a round at once")
    func events() {
        var schedule = Self.afterRound()
        let now = Self.at(101)
        #expect(schedule.reason(for: Self.probe(epoch: 2), at: now) == .layoutChanged)
        #expect(schedule.reason(for: Self.probe(isNodeBack: true), at: now) == .nodeResponds)
        #expect(schedule.reason(for: Self.probe(wasSuspended: true), at: now) == .suspended)
        #expect(schedule.reason(for: Self.probe(requested: .requested), at: now) == .requested)
        #expect(schedule.reason(for: Self.probe(requested: .rowsFetched), at: now) == .rowsFetched)
    }

    @Test("A loss starts a round at once, and a node that is down only after a minute")
    func surveys() {
        var schedule = Self.afterRound()
        var probe = Self.probe()
        probe.survey = .precedesLoss
        #expect(schedule.reason(for: probe, at: Self.at(101)) == .chunksLost)
        probe.survey = .hasOtherNodes
        #expect(schedule.reason(for: probe, at: Self.at(500)) == nil)
        #expect(schedule.reason(for: probe, at: Self.at(560)) == .surveyOutdated)
    }

    @Test("While a node stays down, the rounds of a large store take a tenth of a core")
    func idleRetry() {
        var schedule = Self.afterRound(manifests: 10_000_000)
        let probe = Self.probe(isIncomplete: true)
        #expect(schedule.reason(for: probe, at: Self.at(3_099)) == nil)
        #expect(schedule.reason(for: probe, at: Self.at(3_100)) == .retry)
        schedule.completed(at: Self.at(100), under: 1, manifests: 10_000_000, hasRepaired: true)
        #expect(schedule.reason(for: probe, at: Self.at(160)) == .retry)
    }

    @Test("A node that is back interrupts a round; a later loss does so once the count has ended")
    func interruptions() {
        var schedule = Self.afterRound()
        var loss = Self.probe()
        loss.survey = .precedesLoss
        let found = [
            (Self.probe(isNodeBack: true), false), (loss, true), (loss, false),
            (Self.probe(requested: .requested, isIncomplete: true), true),
        ].map { schedule.interrupts($0, isCounting: !$1, isCountOver: $1, at: Self.at(101)) }
        #expect(found == [true, true, false, false])
    }

    @Test("Nodes that are back never interrupt two counts in a row")
    func countsInARow() {
        var schedule = Self.afterRound()
        let probe = Self.probe(isNodeBack: true)
        let found = [true, true, false, true].map {
            schedule.interrupts(probe, isCounting: $0, isCountOver: !$0, at: Self.at(101))
        }
        #expect(found == [true, false, true, true])
    }

    @Test("A scrub of 240 TB reads them within half its period")
    func scrubPace() {
        let settings = MaintenanceSettings()
        let steps = settings.chunkScrubPeriod / settings.chunkScrubPause / 2
        let bytes = ChunkRepair.stepBytes(of: 240_000_000_000_000, disks: 13, settings)
        #expect(Double(bytes) * steps > 239.9e12)
    }

    @Test("An incomplete round is repeated after a minute")
    func retry() {
        var schedule = Self.afterRound()
        let probe = Self.probe(isIncomplete: true)
        #expect(schedule.reason(for: probe, at: Self.at(159)) == nil)
        #expect(schedule.reason(for: probe, at: Self.at(160)) == .retry)
    }
}
