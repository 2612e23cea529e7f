package import AdminAPI
import CommandSupport
import Coordinator
import MetadataClient
import PeerProtocol
import Replication
import Runtime
import StoreModel

extension ReplicationReport {
    /// Builds the report of a bucket; `counts` is the report of the node that sends the bucket.
    init(
        of name: BucketName,
        by rules: ReplicationSettings,
        resync: ResyncProgress?,
        rounds: RoundState?,
        counts: ReplicationReport? = nil,
        at now: HybridTime
    ) {
        self = counts ?? Self(bucket: name.text, target: "", state: .active)
        self.target = rules.target.description
        self.state = resync?.finished == nil ? .starting : resync?.position == nil ? .active : .comparing
        if !rules.rules.contains(where: \.isEnabled) { self.state = .unused }
        if rules.isPaused { self.state = .paused }
        self.markIfPromoted()
        self.omitsReplicas = rules.scope == .originals
        self.points = rules.hasPoints ? PointReport(of: rules, rounds: rounds, at: now) : nil
        self.setPointObstacle(counts?.points?.obstacle)
        self.points?.differed = resync?.differed?.seconds
        self.deletions = rules.allowsDeletions
        self.delegated = rules.isDelegated
        self.bytesPerSecond = rules.bytesPerSecond == 0 ? nil : rules.bytesPerSecond
        self.compared = resync?.finished?.seconds
        self.doubted = resync?.doubted?.seconds
        let released = rules.released.microseconds == 0 ? nil : rules.released.seconds
        // Reset the number of held-back deletions if an operator has released deletions since the sending node made
        // this report, because that node has counted them before the release.
        if self.released != released { self.held = 0 }
        self.released = released
    }

    /// Sets the state `promoted` if the error of a probe says that the target has been promoted; nothing else reveals
    /// that.
    mutating func markIfPromoted() {
        if self.error?.contains(PointTarget.promotedMessage) == true { self.state = .promoted }
    }

    /// Fills in this report's numbers of pending keys, and the replication lag, from `count`.
    ///
    /// The lag in seconds is the age of the oldest unsent change. If the target is suspected of having lost objects
    /// since an earlier time (`doubted`), the lag counts from that time instead.
    mutating func set(_ count: ReplicationBacklog.Count, in store: Coordinator) {
        let now = store.metadata.environment.time.wallMicroseconds
        let times = [count.oldest?.microseconds, self.doubted.map { $0 * 1_000_000 }]
        self.counted = true
        self.waiting = count.waiting
        // Only the node that sends the bucket counts the deletions that are held back until copies in other buckets, or
        // keys that keep changing, have been replicated. This report already has that node's numbers, so they are kept
        // unless `count` has higher ones. They may be older than `count`, and are therefore capped at the current
        // number of waiting keys.
        self.held = max(count.held, min(self.held, self.awaitingCopies, count.waiting))
        self.awaitingCopies = max(count.awaitingCopies, min(self.awaitingCopies, count.waiting))
        self.awaitingGaps = max(count.awaitingGaps, min(self.awaitingGaps, count.waiting))
        self.failed = count.failed
        self.skipped = count.skipped
        self.lagBytes = count.bytes
        self.lagSeconds = Int(now.elapsed(since: times.compactMap(\.self).min() ?? now) / 1_000_000)
    }

    /// The lag as text, such as "20 s, 1.5 MiB"; it is "none" only if the target is known to have every change.
    package var lag: String {
        guard self.counted, self.doubted == nil || self.waiting > 0 else { return "unknown" }
        guard self.waiting + self.lagSeconds == 0, self.lagBytes == 0 else {
            return "\(self.lagSeconds) s, \(ByteSize.text(bytes: self.lagBytes))"
                + (self.doubted == nil ? "" : " or more")
        }
        if self.failed > 0 { return "only failed keys" }
        let isKnown = self.compared != nil && self.contact != nil && self.error == nil
        return isKnown ? "none" : "unknown"
    }

    /// Why waiting deletions are held back; nil if they only wait for their turn.
    package var obstacle: String? {
        if self.held > 0 {
            return "deletions that wait for writes which have failed: \(self.held)"
        }
        if self.awaitingCopies > 0 {
            return "deletions that wait for copies in other buckets: \(self.awaitingCopies)"
        }
        guard self.awaitingGaps > 0 else { return nil }
        return "deletions that wait since keys keep changing before they are sent: " + "\(self.awaitingGaps)"
    }
}

/// What one node reports of replication, as a part of its status.
package struct ReplicationStatus: Hashable, Sendable, Codable {
    /// The most entries in each of the three lists below.
    static let replicationsMax = 1_000

    /// The buckets that this node sends, at most the 1,000 that are furthest behind; null if it sends none.
    package var replications: [ReplicationReport]?
    /// The first 1,000 buckets that have rules, and so need a sender; null if this node knows of none.
    package var replicatedBuckets: [String]?
    /// The buckets that receive recovery points, at most the 1,000 with the oldest points; null if there is none.
    package var pointTargets: [PointTargetReport]?

    package init() {}
}

/// Combines what the responding nodes report of replication into the lines and warnings of `triolet status`.
package struct ClusterReplication {
    let statuses: [ReplicationStatus]

    package init(_ statuses: [ReplicationStatus]) { self.statuses = statuses }

    /// The lines of `triolet status` about buckets that have a target, and buckets that get recovery points.
    package var lines: [String] {
        self.replications.map { report in
            "target:    \(report.bucket) to \(report.target), lag: \(report.lag)"
                + ", contact: \(ReplicationReport.age(report.contact)),"
                + " compared: \(ReplicationReport.age(report.compared))"
                + (report.points.map { "; " + $0.summary } ?? "")
        } + self.pointTargets.map { "received:  " + $0.line }
    }
}

extension ReplicationFeature {
    /// What this node reports of replication in its status.
    package var status: ReplicationStatus {
        var status = ReplicationStatus()
        status.replications = self.replicationReports
        status.replicatedBuckets = self.bucketsNeedingSender
        status.pointTargets = self.pointTargetReports
        return status
    }

    /// The reports of the buckets that this node sends, furthest behind first.
    var replicationReports: [ReplicationReport]? {
        let name = self.store.layout?.nodes.first { $0.id == self.store.metadata.caller.own }?.name
        let all = self.replicator.backlogs.map { backlog in
            var report = ReplicationReport(
                of: backlog.bucket,
                by: backlog.rules,
                resync: backlog.resync,
                rounds: backlog.rounds,
                at: self.store.metadata.ballots.now()
            )
            if let count = backlog.count { report.set(count, in: self.store) }
            report.contact = backlog.contact?.seconds
            report.error = backlog.error
            report.markIfPromoted()
            report.setPointObstacle(backlog.pointObstacle)
            // A sender that has only just started does not know the newest recovery point, so it reports none.
            if backlog.rounds == nil { report.points = nil }
            report.sender = name
            return report
        }
        let sorted = all.sorted { ($0.lagSeconds, $0.failed) > ($1.lagSeconds, $1.failed) }
        return all.isEmpty ? nil : Array(sorted.prefix(ReplicationStatus.replicationsMax))
    }

    /// The names of the buckets that have had replication rules for so long that some node should have begun to
    /// replicate them; nil if there are none.
    var bucketsNeedingSender: [String]? {
        let names = self.replicator.bucketsNeedingSender.prefix(ReplicationStatus.replicationsMax)
        return names.isEmpty ? nil : names.map(\.text)
    }
}

extension ClusterReplication {
    /// A change that has waited for this many seconds causes a warning.
    private static let replicationLagMax = 900

    /// The reports of all senders, sorted by bucket.
    package var replications: [ReplicationReport] {
        self.statuses.flatMap { $0.replications ?? [] }.sorted { $0.bucket < $1.bucket }
    }

    package var warnings: [StatusWarning] {
        self.senderWarnings() + self.lagWarnings() + self.pointWarnings()
    }

    /// Warns of each bucket that has rules according to at least two nodes, or to the only node that responds, but that
    /// no node sends.
    ///
    /// One node is not enough, because it may still have the old row of a replication that has ended.
    private func senderWarnings() -> [StatusWarning] {
        let statuses = self.statuses
        guard statuses.allSatisfy({ $0.replications?.count != ReplicationStatus.replicationsMax }) else { return [] }
        let names = statuses.flatMap { $0.replicatedBuckets ?? [] }
        let sent = Set(self.replications.map(\.bucket))
        let unsent = Dictionary(grouping: names, by: \.self).filter { name, nodes in
            !sent.contains(name) && nodes.count >= min(2, statuses.count)
        }
        guard let first = unsent.keys.min() else { return [] }
        return [
            StatusWarning(
                "replicated buckets that no node sends: \(unsent.count), such as \(first)",
                cure: "triolet replication status, and triolet workers"
            )
        ]
    }

    private func lagWarnings() -> [StatusWarning] {
        self.replications.flatMap { report in
            var warnings: [StatusWarning] = []
            let subject = "the replication of \(report.bucket) to \(report.target)"
            let isLate = report.lagSeconds >= Self.replicationLagMax
            guard report.state != .promoted else {
                return [
                    StatusWarning(
                        "\(report.target) was promoted, and gets no change of \(report.bucket)",
                        cure: "move the clients there, then: " + "triolet replication delete \(report.bucket)"
                    )
                ]
            }
            if report.state == .paused {
                warnings.append(
                    StatusWarning(
                        "\(subject) is paused (lag: \(report.lag))",
                        cure: "unless clients use the target: triolet replication resume " + report.bucket
                    )
                )
            } else if isLate && report.failed == 0 || report.error != nil || report.doubted != nil {
                let doubt = report.doubted.map { _ in "the target may have lost objects" }
                let reason = report.error ?? doubt ?? report.obstacle ?? "it is slow"
                warnings.append(
                    StatusWarning(
                        "\(subject) waits (lag: \(report.lag)): \(reason)",
                        cure: "check the target, then: triolet replication status"
                    )
                )
            }
            if report.failed > 0 {
                warnings.append(
                    StatusWarning(
                        "\(subject) has keys that it cannot send: \(report.failed)"
                            + (report.obstacle.map { "; " + $0 } ?? ""),
                        cure: "triolet replication failed \(report.bucket)"
                    )
                )
            }
            // While the lag is below `replicationLagMax`, the warnings are marked as advice, which does not make the
            // cluster's status degraded. So a short outage of the target, or a key that no target could accept, does
            // not count as a fault of this cluster.
            for index in warnings.indices where !isLate { warnings[index].isAdvice = true }
            return warnings
        }
    }
}

extension ReplicationStatus {
    /// Updates the gauges of the buckets that this node sends.
    package func record(in registry: MetricsRegistry) {
        let reports = self.replications ?? []
        self.recordPoints(in: registry)
        func setGauge(_ name: String, value: (ReplicationReport) -> Double) {
            registry.replaceGauge(name, by: reports.map { ([("bucket", $0.bucket)], value($0)) })
        }
        setGauge("replication_lag_seconds") { Double($0.lagSeconds) }
        setGauge("replication_lag_bytes") { Double($0.lagBytes) }
        setGauge("replication_failed_keys") { Double($0.failed) }
        setGauge("replication_held_deletions") { Double($0.held) }
        setGauge("replication_last_contact_timestamp_seconds") { Double($0.contact ?? 0) }
        setGauge("replication_stalled") { $0.state == .paused || $0.error != nil || $0.points?.stopped == true ? 1 : 0 }
    }
}
