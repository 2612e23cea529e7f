import AdminAPI
import Testing

@testable import ReplicationAPI

struct ReplicationStatusTests {
    /// The report of a bucket whose target has everything.
    private static var complete: ReplicationReport {
        var report = ReplicationReport(bucket: "photos", target: "site2/photos", state: .active)
        report.counted = true
        report.compared = 1
        report.contact = 1
        return report
    }

    /// Whether a cluster of two nodes is degraded, if the first one sends these buckets.
    private static func isDegraded(by reports: [ReplicationReport]) -> Bool {
        let statuses = [reports, []].map { sent in
            var status = ReplicationStatus()
            status.replications = sent
            status.replicatedBuckets = ["photos"]
            return status
        }
        return ClusterReplication(statuses).warnings.contains { $0.isAdvice != true }
    }

    @Test("Refused keys degrade the cluster after 15 minutes, as a cut link does")
    func refusals() {
        var report = Self.complete
        report.failed = 50
        report.lagSeconds = 899
        #expect(!Self.isDegraded(by: [report]))
        report.lagSeconds = 900
        #expect(Self.isDegraded(by: [report]))
    }

    @Test(
        "A recovery point degrades the cluster after 15 minutes, or three intervals",
        arguments: [(60, 900), (3_600, 10_800)]
    )
    func points(every seconds: UInt32, limit: UInt64) {
        var report = Self.complete
        for age in [limit, limit + 1] {
            report.points = PointReport(everySeconds: seconds, time: 0, since: 0, now: age)
            #expect(Self.isDegraded(by: [report]) == (age > limit))
        }
    }

    @Test("A bucket that no node sends degrades the cluster")
    func sender() {
        #expect(!Self.isDegraded(by: [Self.complete]))
        #expect(Self.isDegraded(by: []))
    }

    @Test("An empty backlog is no lag only with a count, a contact, a resync and no doubt")
    func evidence() {
        #expect(Self.complete.lag == "none")
        let gaps: [(inout ReplicationReport) -> Void] = [
            { $0.counted = false }, { $0.contact = nil }, { $0.compared = nil }, { $0.doubted = 1 },
            { $0.error = "down" },
        ]
        for edit in gaps {
            var report = Self.complete
            edit(&report)
            #expect(report.lag == "unknown")
        }
    }
}
