import AdminAPI
import CommandSupport
import Coordinator
import MetadataClient
import ObjectStore
import Replication
import Runtime
import StoreModel

extension PointReport {
    /// Builds the report on recovery points for the bucket that sends them.
    ///
    /// `rounds` is the stored progress of creating points, which includes the time of the newest point; it is nil if it
    /// has not been read yet.
    init(of rules: ReplicationSettings, rounds: RoundState?, at now: HybridTime) {
        self.init(
            everySeconds: rules.pointSeconds,
            time: rounds?.pointTime?.seconds,
            since: rules.started.seconds,
            now: now.seconds
        )
    }

    private var isLate: Bool { self.exposedSeconds > RecoveryPoint.ageMax(interval: self.everySeconds) }

    /// Whether a point is long overdue, or two in a row have been missed for a known reason.
    ///
    /// The first point has to wait for all objects, which is no such reason.
    func hasStopped(in state: ReplicationReport.State? = nil) -> Bool {
        let isBlocked = self.obstacle != nil && state != .starting
        return self.isLate || isBlocked && self.exposedSeconds > 2 * UInt64(self.everySeconds)
    }

    /// The report as text, such as "the newest recovery point is 40 s old".
    package var summary: String {
        self.ageSeconds.map {
            "the newest recovery point is \(DurationText.rough(seconds: $0)) old"
        } ?? "there is no recovery point"
    }
}

extension PointTargetReport {
    /// Returns nil unless a source has begun to send recovery points to the bucket.
    init?(_ bucket: BucketSummary, at now: HybridTime) {
        guard let target = bucket.settings.pointTarget else { return nil }
        let points = bucket.snapshots.points
        let state: State =
            switch target.state {
            case .binding, .rebinding, .following: .following
            case .promoting: .promoting
            case .promoted: target.heldPoint == nil ? .promoted : .settling
            }
        self.init(
            bucket: bucket.name.text,
            state: state,
            count: points.count,
            newest: points.last?.label,
            points: PointReport(
                everySeconds: target.seconds,
                time: points.last?.point?.time.seconds,
                since: target.since.seconds,
                now: now.seconds
            )
        )
    }
}

extension ReplicationFeature {
    /// This node's reports of the buckets that receive recovery points.
    var pointTargetReports: [PointTargetReport]? {
        let now = self.store.metadata.ballots.now()
        let all = self.replicator.pointTargets.compactMap { PointTargetReport($0, at: now) }.sorted {
            $0.points.exposedSeconds > $1.points.exposedSeconds
        }
        return all.isEmpty ? nil : Array(all.prefix(ReplicationStatus.replicationsMax))
    }
}

extension ClusterReplication {
    /// The buckets of this cluster that receive recovery points, sorted by name, each with the report of the node that
    /// knows the newest point.
    ///
    /// If several nodes have answered, a bucket that only one of them reports is omitted: that node may have an
    /// outdated record of a bucket that has since been promoted, and so is no longer a replication target.
    package var pointTargets: [PointTargetReport] {
        let statuses = self.statuses
        return Dictionary(grouping: statuses.flatMap { $0.pointTargets ?? [] }, by: \.bucket).values.filter {
            $0.count >= min(2, statuses.count)
        }.compactMap { $0.min { $0.points.exposedSeconds < $1.points.exposedSeconds } }.sorted { $0.bucket < $1.bucket }
    }

    func pointWarnings() -> [StatusWarning] {
        var warnings: [StatusWarning] = []
        for report in self.replications where report.state != .promoted {
            guard let points = report.points else { continue }
            if points.hasStopped(in: report.state) {
                let reason = report.error ?? points.obstacle ?? "the round is slow"
                warnings.append(
                    StatusWarning(
                        "\(report.bucket) at \(report.target): \(points.summary): \(reason)",
                        cure: "triolet replication status \(report.bucket)"
                    )
                )
            }
            guard points.differed != nil else { continue }
            warnings.append(
                StatusWarning(
                    "\(report.target) has differed from \(report.bucket), " + "so older points may be wrong",
                    cure: "check who has the target's key, then: " + "triolet replication resync \(report.bucket)"
                )
            )
        }
        for target in self.pointTargets {
            if target.state == .promoting {
                warnings.append(
                    StatusWarning(
                        "\(target.bucket) refuses writes until its promotion is complete",
                        cure: "if no job restores it, repeat: " + "triolet replication promote \(target.bucket)"
                    )
                )
            } else if target.points.hasStopped() {
                warnings.append(
                    StatusWarning(
                        "the target bucket \(target.bucket): \(target.points.summary)",
                        cure: "at the source: triolet replication status; or, if this one is full, "
                            + "delete old points: triolet snapshot list \(target.bucket)"
                    )
                )
            }
        }
        return warnings
    }
}

extension ReplicationStatus {
    /// Updates the gauges of the buckets that this node sends recovery points for, and of the buckets that receive
    /// points.
    func recordPoints(in registry: MetricsRegistry) {
        let sources = (self.replications ?? []).compactMap { report in
            report.points.map { (report.bucket, $0) }
        }
        let targets = (self.pointTargets ?? []).map { ($0.bucket, $0.points) }
        func setGauge(_ name: String, of all: [(String, PointReport)], value: (PointReport) -> Double) {
            registry.replaceGauge(name, by: all.map { ([("bucket", $0)], value($1)) })
        }
        setGauge("replication_point_age_seconds", of: sources + targets) {
            Double($0.exposedSeconds)
        }
        setGauge("replication_point_interval_seconds", of: sources + targets) {
            Double($0.everySeconds)
        }
        setGauge("replication_points_differed", of: sources) { $0.differed == nil ? 0 : 1 }
    }
}

extension ReplicationReport {
    /// Records why there is no newer recovery point, and whether the points have stopped.
    mutating func setPointObstacle(_ obstacle: String?) {
        self.points?.obstacle = obstacle
        let hasStopped = self.state != .promoted && self.points?.hasStopped(in: self.state) == true
        self.points?.stopped = hasStopped ? true : nil
    }
}
