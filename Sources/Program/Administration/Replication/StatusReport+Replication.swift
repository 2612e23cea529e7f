package import AdminAPI
import Coordinator
import MetadataClient
import NodeSettings
import PeerProtocol
import Runtime
import StoreModel

extension ReplicationReport {
    /// `counts` is the report of the bucket's sender.
    init(
        of name: BucketName,
        by rules: ReplicationSettings,
        comparison: ComparisonProgress?,
        counts: ReplicationReport? = nil
    ) {
        self = counts ?? Self(bucket: name.text, target: "", state: .active)
        self.target = rules.target.description
        self.state =
            comparison?.finished == nil
            ? .starting : comparison?.position == nil ? .active : .comparing
        if !rules.rules.contains(where: \.isEnabled) { self.state = .unused }
        if rules.isPaused { self.state = .paused }
        self.deletions = rules.allowsDeletions
        self.delegated = rules.isDelegated
        self.compared = comparison?.finished?.seconds
    }

    mutating func setLag(of backlog: ReplicationBacklog, in store: Coordinator) {
        let now = store.metadata.environment.time.wallMicroseconds
        let oldest = [backlog.waiting.oldest, backlog.failed.oldest].compactMap { $0?.microseconds }
            .min()
        self.waiting = backlog.waiting.keys
        self.lagBytes = backlog.waiting.bytes &+ backlog.failed.bytes
        self.lagSeconds = Int(now.elapsed(since: oldest ?? now) / 1_000_000)
    }

    /// Such as "20 s, 1.5 MiB".
    package var lag: String {
        self.waiting + self.lagSeconds == 0
            ? "none"
            : "\(self.lagSeconds) s, \(ByteSize.text(bytes: self.lagBytes))"
    }
}

extension Coordinator {
    /// See ``NodeStatus/replications``.
    var replicationReports: [ReplicationReport]? {
        let name = self.layout?.nodes.first { $0.id == self.metadata.caller.own }?.name
        let all = self.replicator.backlogs.map { backlog in
            var report = ReplicationReport(
                of: backlog.bucket,
                by: backlog.rules,
                comparison: backlog.comparison
            )
            report.setLag(of: backlog, in: self)
            report.failed = backlog.failed.keys
            report.error = backlog.error
            report.sender = name
            return report
        }
        return all.isEmpty
            ? nil
            : Array(
                all.sorted { ($0.lagSeconds, $0.failed) > ($1.lagSeconds, $1.failed) }.prefix(1_000)
            )
    }
}

extension StatusReport {
    /// A change of this age is a warning, in seconds.
    private static let replicationLagMax = 900

    /// What the senders report, in the order of the buckets.
    package var replications: [ReplicationReport] {
        self.nodes.flatMap { $0.status?.replications ?? [] }.sorted { $0.bucket < $1.bucket }
    }

    func replicationWarnings() -> [Warning] {
        self.replications.flatMap { report in
            var warnings: [Warning] = []
            let subject = "the replication of \(report.bucket) to \(report.target)"
            // The lag of a key that the target refuses has a warning of its own.
            let isLate =
                report.lagSeconds >= Self.replicationLagMax
                && (report.failed == 0 || report.error != nil)
            if report.state == .paused {
                warnings.append(
                    Warning(
                        "\(subject) is paused (lag: \(report.lag))",
                        cure: "unless clients use the target: triolet replication resume "
                            + report.bucket
                    )
                )
            } else if isLate || report.error != nil {
                warnings.append(
                    Warning(
                        "\(subject) waits (lag: \(report.lag)): \(report.error ?? "it is slow")",
                        cure: "check the target, then: triolet replication status"
                    )
                )
            }
            if report.failed > 0 {
                warnings.append(
                    Warning(
                        "\(subject) has keys that it cannot send: \(report.failed)",
                        cure: "triolet replication failed \(report.bucket)"
                    )
                )
            }
            // Neither a short outage nor the object of one user makes this cluster degraded.
            for index in warnings.indices where !isLate { warnings[index].isAdvice = true }
            return warnings
        }
    }
}

extension MetricsRegistry {
    /// Renews the gauges of the buckets that this node sends.
    func record(_ reports: [ReplicationReport]) {
        func setGauge(_ name: String, value: (ReplicationReport) -> Double) {
            self.replaceGauge(name, by: reports.map { ([("bucket", $0.bucket)], value($0)) })
        }
        setGauge("replication_lag_seconds") { Double($0.lagSeconds) }
        setGauge("replication_lag_bytes") { Double($0.lagBytes) }
        setGauge("replication_failed_keys") { Double($0.failed) }
        setGauge("replication_stalled") { $0.state == .paused || $0.error != nil ? 1 : 0 }
    }
}
