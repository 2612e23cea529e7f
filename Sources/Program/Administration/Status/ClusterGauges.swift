import AdminAPI
import AdminCore
import Coordinator
import FoundationEssentials
import Maintenance
import MetadataClient
import Placement
import Runtime
import StorageNode
import StoreModel

/// Keeps the metrics up to date that need other nodes, so that a scrape waits for none.
struct ClusterGauges: Worker {
    private static let interval = Duration.seconds(5)
    /// Sizes are measured once in this many intervals.
    private static let usageIntervals = 3
    /// Buckets with series of their own, and likewise users: three series each.
    private static let accountsMax = 33

    let name = "cluster-gauges"
    let relay: NodeRelay
    let access: NodeAccess
    let registry: MetricsRegistry
    /// Steps since the node was last found not ready.
    var readySteps = 0

    private var monitor: NodeMonitor { self.relay.monitor }

    mutating func step() async -> NextStep {
        await self.relay.introduce()
        let status = await self.monitor.status()
        self.record(status)
        // Each scrape shows the last check.
        _ = await self.monitor.admin.redundancy.check()
        guard status.notReady == nil else {
            self.record(nil)
            self.readySteps = 0
            // The first figures come soon after the node is ready.
            return .after(.seconds(1))
        }
        if self.readySteps % Self.usageIntervals == 0 {
            self.record(try? await self.access.sizes())
            await self.monitor.features.recordBuckets(in: self.registry)
        }
        self.readySteps += 1
        return .after(Self.interval)
    }

    private func setGauge(_ name: String, value: Double?) {
        self.registry.replaceGauge(name, by: value.map { [([], $0)] } ?? [])
    }

    private func record(_ status: NodeStatus) {
        self.setGauge("ready", value: status.notReady == nil ? 1 : 0)
        status.recordFeatures(in: self.registry)
        self.setGauge("workers_failing", value: Double(status.failingWorkers?.count ?? 0))
        self.setGauge("disk_full_in_seconds", value: status.fullAt.map { max(0, $0 - Date().timeIntervalSince1970) })
        func tasks(_ value: (TaskReport) -> Double?) -> [(labels: [(String, String)], value: Double)] {
            status.tasks.compactMap { task in
                value(task).map { ([("task", task.kind.rawValue)], $0) }
            }
        }
        self.registry.replaceGauge("task_progress_ratio", by: tasks { $0.fraction })
        self.registry.replaceGauge("task_remaining_seconds", by: tasks { $0.secondsLeft })
        self.registry.replaceGauge("task_blocked", by: tasks { $0.waitsFor == nil ? 0 : 1 })
        self.registry.replaceGauge(
            "secrets_valid",
            by: self.monitor.secrets.map {
                ([("secret", $0.kind.rawValue)], Double($0.valid.count))
            }
        )
    }

    /// Without `sizes` the series disappear.
    private func record(_ sizes: ClusterSizes?) {
        let accounts = (sizes?.accounts ?? []).sorted { $0.used.bytes > $1.used.bytes }
        let largest = [true, false].flatMap { isBucket in
            accounts.filter { ($0.report.quota.bucket != nil) == isBucket }.prefix(Self.accountsMax)
        }
        func series(_ values: (Usage) -> [Int64]) -> [(labels: [(String, String)], value: Double)] {
            largest.flatMap { account in
                zip(["current", "old", "upload"], values(account.usage)).map {
                    (account.labels + [("state", $0)], Double($1))
                }
            }
        }
        self.registry.replaceGauge("usage_objects", by: series { [$0.objects, $0.oldVersions, $0.uploads] })
        self.registry.replaceGauge("usage_bytes", by: series { [$0.bytes, $0.oldBytes, $0.uploadBytes] })
        self.setGauge("usage_saved_bytes", value: sizes.map { Double($0.savedBytes) })
        let ratios = accounts.compactMap { account in
            account.usedRatio.map { (labels: account.labels, value: $0) }
        }
        self.registry.replaceGauge("quota_used_ratio", by: ratios.sorted { $0.value > $1.value })
    }
}

extension ClusterSizes.Account {
    fileprivate var labels: [(String, String)] {
        let quota = self.report.quota
        return [("scope", quota.bucket == nil ? "user" : "bucket"), ("name", quota.bucket ?? quota.user ?? "")]
    }
}

extension MetricsRegistry {
    /// Renews the gauges of what may fail; a count that is being checked has no series.
    ///
    /// The counts are those of the share of `node`, so their sum over all nodes is the cluster's.
    func record(_ redundancy: Redundancy, on node: NodeID) {
        func setGauge(_ name: String, _ value: Int?) {
            self.replaceGauge(name, by: value.map { [([], Double($0))] } ?? [])
        }
        let tolerance = FaultTolerance(redundancy)
        setGauge("cluster_nodes_up", redundancy.up.count)
        setGauge("cluster_tolerated_failures", tolerance.nodes)
        setGauge("cluster_partitions_degraded", tolerance.degradedPartitions)
        setGauge("cluster_redundancy_known", redundancy.isKnown ? 1 : 0)
        setGauge("layout_changing", redundancy.layout.isJoint ? 1 : 0)
        self.replaceGauge(
            "cluster_zone_tolerated",
            by: tolerance.zones.map { ([("zone", $0.name)], $0.isTolerated ? 1 : 0) }
        )
        let deficit = redundancy.deficit(of: node)
        setGauge("chunks_under_replicated", deficit?.missingCopies)
        setGauge("chunks_unreadable", deficit?.lostChunks)
        let spares = deficit == nil ? [] : Array(-1...ErasureCode.standard.parity)
        self.replaceGauge(
            "stripes",
            by: spares.map {
                ([("spare", $0 < 0 ? "lost" : "\($0)")], Double(deficit?.stripes[$0] ?? 0))
            }
        )
    }
}
