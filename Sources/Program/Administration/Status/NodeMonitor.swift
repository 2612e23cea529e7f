import AdminAPI
import ChunkStore
import CommandSupport
import Coordinator
import FoundationEssentials
import Maintenance
import Membership
import Node
import NodeSettings
import Placement
import Platform
import Runtime
import StorageNode
import StoreModel
import Synchronization

/// Samples the state of this node for `triolet status` and for metrics.
final class NodeMonitor: Sendable {
    private struct Trends {
        var disk = DiskForecast()
        var progress = ProgressMeter()
    }

    let admin: NodeAdmin
    let features: FeatureAPIs
    let secrets: [RotatingSecret]
    let traffic: TrafficHistory
    let publicObjects: PublicObjectSearch
    private let certificateExpiry: @Sendable () -> Date?
    private let started = ContinuousClock.now
    private let trends = Mutex(Trends())

    private var configuration: NodeConfiguration { self.admin.startup.configuration }

    init(
        _ admin: NodeAdmin,
        features: FeatureAPIs,
        secrets: [RotatingSecret],
        traffic: TrafficHistory,
        certificateExpiry: @escaping @Sendable () -> Date?
    ) {
        self.admin = admin
        self.features = features
        self.secrets = secrets
        self.traffic = traffic
        self.publicObjects = PublicObjectSearch(in: admin.node)
        self.certificateExpiry = certificateExpiry
    }

    func status() async -> NodeStatus {
        var status = NodeStatus()
        status.version = ProductVersion.text
        if case .notReady(let reason) = await self.admin.readiness() { status.notReady = reason }
        let now = (ContinuousClock.now - self.started) / .seconds(1)
        if let space = await self.admin.node.heartbeats.diskSpace() {
            status.reserveBytes = self.configuration.diskReserveBytes
            status.reserveLeftBytes = min(space.freeBytes, self.configuration.diskReserveBytes)
            let free = space.freeBytes - min(space.freeBytes, self.configuration.diskReserveBytes)
            status.diskBytes = space.sizeBytes
            status.freeBytes = free
            status.store.add(self.admin.disks(), reserveBytes: self.configuration.diskReserveBytes)
            status.fullAt = self.trends.withLock { [left = status.freeBytes] in
                $0.disk.secondsLeft(freeBytes: left, at: now)
            }.map { $0 + Date().timeIntervalSince1970 }
        }
        let coordinator = self.admin.coordinator
        let repair = coordinator.maintenance.repair.status
        status.chunkBytes = self.admin.node.chunkStatistics.recordBytes
        status.undecodableRecords = Array(coordinator.maintenance.records.undecodable.prefix(StoreStatus.recordsMax))
        status.failingWorkers = self.admin.clusterNode.runner.statuses.filter(\.keepsFailing).map {
            StoreStatus.FailingWorker(name: $0.name, error: $0.error ?? "")
        }
        status.troubledNames = HostNames.shared.troubled
        if let skew = coordinator.membership.clocks.skew, skew.level >= .skewed {
            status.clockSkew = skew.seconds
        }
        status.metadataSyncSeconds = self.admin.node.slowMetadataSync.map { $0 / .seconds(1) }
        self.features.fill(&status)
        status.certificateExpires = self.certificateExpiry()?.timeIntervalSince1970
        status.differences = self.configuration.differences(from: coordinator.layout, as: self.admin.node.id)
        status.rotating = self.secrets.filter { $0.valid.count > 1 }.map(\.kind)
        let tasks = [self.migration(), self.repair(repair), self.scrub(), self.drain()].compactMap(\.self)
        status.tasks = self.trends.withLock { $0.progress.measure(tasks, at: now) }
        return status
    }

    // MARK: Tasks

    private var name: String { self.configuration.node.name }

    private func migration() -> TaskReport? {
        guard let layout = self.admin.node.layouts.layout, layout.isJoint,
            let progress = self.admin.coordinator.membership.progress
        else { return nil }
        let changed = layout.changedPartitions.count
        let hasRows = progress.rowPartitions >= changed
        var task = TaskReport(hasRows ? .migrateChunks : .migrateRows, on: self.name)
        task.partitionsDone = hasRows ? progress.contentPartitions : progress.rowPartitions
        task.partitions = hasRows ? Limit.partitions : changed
        task.bytesDone = progress.bytes
        task.waitsFor = progress.obstacle.map { obstacle in
            var causes = obstacle.record.map { ["a readable record of \($0)"] } ?? []
            if !obstacle.down.isEmpty {
                causes.append("nodes that are down: \(layout.names(of: obstacle.down))")
            }
            if obstacle.lostChunks > 0 {
                causes.append(
                    "\(obstacle.lostChunks) chunks that no running node has (triolet repair lost, or: layout give-up)"
                )
            }
            guard causes.isEmpty else { return causes.joined(separator: "; ") }
            return obstacle.missingChunks > 0
                ? "space or a source for \(obstacle.missingChunks) chunks (see triolet repair lost)"
                : "a majority of each replica set"
        }
        return task
    }

    private func repair(_ status: RepairStatus) -> TaskReport? {
        guard status.isRunning else { return nil }
        var task = TaskReport(.repair, on: self.name)
        task.bytesDone = status.bytes
        task.bytes = status.expectedBytes
        guard task.bytes == nil else { return task }
        task.partitionsDone = status.partitions
        task.partitions = Limit.partitions
        return task
    }

    private func drain() -> TaskReport? {
        let disks = self.admin.node.disks.store.status.filter { $0.state == .draining }
        let left = disks.reduce(0) { $0 + $1.chunkBytes }
        guard left > 0 else { return nil }
        var task = TaskReport(.drain, on: self.name)
        task.bytesDone = disks.reduce(0) { $0 + $1.drainedBytes }
        task.bytes = task.bytesDone + left
        if self.admin.node.disks.store.takeNoChunks { task.waitsFor = "another disk with room" }
        return task
    }

    /// A scrub that was requested; the periodic one never ends.
    private func scrub() -> TaskReport? {
        let status = self.admin.coordinator.maintenance.repair.scrubStatus
        guard status.isForced else { return nil }
        var task = TaskReport(.scrub, on: self.name)
        task.bytesDone = status.passBytes
        task.bytes = max(status.passBytes, self.admin.node.chunkStatistics.recordBytes)
        return task
    }
}

extension NodeConfiguration {
    /// Options of `triolet layout set` for the settings that differ from the member in the layout.
    func differences(from layout: LayoutRecord?, as node: NodeID) -> [String] {
        guard let member = layout?.nodes.first(where: { $0.id == node && $0.capacityBytes > 0 }) else { return [] }
        var options: [String] = []
        if member.zone != self.node.zone { options.append("--zone \(self.node.zone)") }
        if let bytes = self.node.capacityBytes, bytes != member.capacityBytes {
            options.append("--capacity \(ByteSize.setting(bytes: bytes))")
        }
        if member.address != self.peer.advertise.description {
            options.append("--address \(self.peer.advertise)")
        }
        return options
    }
}
