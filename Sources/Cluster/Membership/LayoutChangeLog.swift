package import Logging
import Maintenance
package import Placement
package import Runtime
import StoreModel
import Synchronization

/// Log of layout changes: start and end on every member, progress on those that execute them.
///
/// Few lines, however long a change takes: the pause between two lines about its progress doubles from 10 s to 10
/// minutes.
package final class LayoutChangeLog: Sendable {
    private static let progressPauses = (first: Duration.seconds(10), longest: Duration.seconds(600))
    /// How long a change is blocked before the log warns of it.
    private static let obstacleDelay = Duration.seconds(60)
    /// Pause between two such warnings.
    private static let warningPause = Duration.seconds(600)

    /// A change in progress.
    private struct Change {
        let start: MonotonicInstant
        /// Nil unless this node executes the change.
        var progress: MigrationProgress?
        var copiesChecked = 0
        var copiesMigrated = 0
        var nextLine: MonotonicInstant
        var pause = LayoutChangeLog.progressPauses.first
        var blockedSince: MonotonicInstant?
        var nextWarning: MonotonicInstant?
    }

    private struct State {
        var epoch: UInt64 = 0
        var change: Change?
    }

    private let logger: Logger
    private let time: any TimeSource
    private let state = Mutex(State())

    package init(_ logger: Logger, _ time: any TimeSource) {
        self.logger = logger
        self.time = time
    }

    /// Records the layout of the local node; logs a line if it is newer than the last one.
    package func record(_ layout: Layout) {
        let now = self.time.now
        let previous: State? = self.state.withLock { state in
            guard layout.epoch > state.epoch else { return nil }
            defer {
                state.epoch = layout.epoch
                state.change = layout.isJoint ? Self.change(from: now) : nil
            }
            return state
        }
        guard let previous else { return }
        var metadata: Logger.Metadata = ["epoch": "\(layout.epoch)"]
        for (name, nodes) in layout.nodesByState where !nodes.isEmpty {
            metadata[name] = "\(layout.names(of: nodes))"
        }
        if layout.isJoint {
            metadata["partitions"] = "\(layout.changedPartitions.count)"
            self.logger.info("layout change started: partitions migrate", metadata: metadata)
        } else if previous.epoch == 0 {
            self.logger.info("layout in force", metadata: metadata)
        } else {
            if let change = previous.change {
                metadata["seconds"] = "\(now.elapsed(since: change.start).components.seconds)"
                if change.copiesMigrated > 0 {
                    metadata["copies.migrated"] = "\(change.copiesMigrated)"
                    metadata["bytes"] = "\(change.progress?.bytes ?? 0)"
                }
            }
            self.logger.info("layout change completed", metadata: metadata)
        }
    }

    private static func change(from now: MonotonicInstant) -> Change {
        Change(start: now, nextLine: now.advanced(by: Self.progressPauses.first))
    }

    // MARK: - Progress

    var progress: MigrationProgress? { self.state.withLock { $0.change?.progress } }

    /// Records how many of the changed partitions have their rows on the new replicas.
    func recordRows(_ partitions: Int, of joint: Layout) {
        self.update(joint) { change, progress in
            change.blockedSince = nil
            progress.obstacle = nil
            // Two migrations may run on this node: that of its operator and that of recovery.
            progress.rowPartitions = max(progress.rowPartitions, partitions)
        }
    }

    /// Records that the chunks of manifests up to a partition have been checked and migrated.
    func recordContent(_ summary: RepairSummary, upTo partition: PartitionID?, of joint: Layout) {
        self.update(joint) { change, progress in
            progress.contentPartitions = max(progress.contentPartitions, partition?.index ?? 0)
            if summary.repaired > 0 { progress.obstacle = nil }
            change.copiesChecked += summary.copies
            change.copiesMigrated += summary.repaired
            progress.bytes += summary.bytes
        }
    }

    private func update(_ joint: Layout, _ body: (inout Change, inout MigrationProgress) -> Void) {
        let now = self.time.now
        let due: Change? = self.state.withLock { state in
            guard state.epoch == joint.epoch, var change = state.change else { return nil }
            var progress = change.progress ?? MigrationProgress()
            body(&change, &progress)
            change.progress = progress
            defer { state.change = change }
            guard now >= change.nextLine else { return nil }
            change.pause = min(change.pause * 2, Self.progressPauses.longest)
            change.nextLine = now.advanced(by: change.pause)
            return change
        }
        guard let due, let progress = due.progress else { return }
        let changed = joint.changedPartitions.count
        self.logger.info(
            "layout change in progress",
            metadata: [
                "epoch": "\(joint.epoch)",
                "partitions.migrated": "\(progress.rowPartitions)/\(changed)",
                "content.percent": "\(100 * progress.contentPartitions / Limit.partitions)",
                "copies.checked": "\(due.copiesChecked)",
                "copies.migrated": "\(due.copiesMigrated)",
                "bytes": "\(progress.bytes)",
            ]
        )
    }

    // MARK: - Obstacles

    /// Records that an attempt to complete the change has failed; warns if this goes on.
    ///
    /// `up` are the members that respond, `missing` the chunks without enough copies, and `lost` those without any.
    func recordObstacle(_ joint: Layout, up: Set<NodeID>, missing: Int = 0, lost: Int = 0, record: String? = nil) {
        let now = self.time.now
        let down = joint.members.filter { !up.contains($0) }
        let isDue = self.state.withLock { state in
            guard state.epoch == joint.epoch, var change = state.change else { return false }
            defer { state.change = change }
            change.progress = change.progress ?? MigrationProgress()
            change.progress?.obstacle = .init(down: down, missingChunks: missing, lostChunks: lost, record: record)
            let since = change.blockedSince ?? now
            change.blockedSince = since
            guard now.elapsed(since: since) >= Self.obstacleDelay, change.nextWarning.map({ now >= $0 }) ?? true else {
                return false
            }
            change.nextWarning = now.advanced(by: Self.warningPause)
            return true
        }
        guard isDue else { return }
        var metadata: Logger.Metadata = ["epoch": "\(joint.epoch)"]
        if !down.isEmpty { metadata["nodes.down"] = "\(joint.names(of: down))" }
        if let record { metadata["record.undecodable"] = "\(record)" }
        if missing > 0 { metadata["chunks.missing"] = "\(missing)" }
        if lost > 0 { metadata["chunks.lost"] = "\(lost)" }
        self.logger.warning(
            "layout change waits: start nodes that are down, free space on full disks",
            metadata: metadata
        )
    }

    /// Logs chunks that no responding node has, without which the change completes.
    func recordLost(_ chunks: [ChunkName]) {
        guard !chunks.isEmpty else { return }
        self.logger.warning(
            "layout change completes without the chunks that an operator has given up",
            metadata: ["chunks": "\(chunks.count)", "first": "\(chunks[0])"]
        )
    }
}

extension Layout {
    /// Members of the layout by what the change in progress does with them.
    fileprivate var nodesByState: [(name: String, nodes: [NodeID])] {
        let old = self.record.old.map { Set($0.ring.joined() + $0.system) }
        let nodes = self.record.nodes.indices.map { index in
            (
                id: self.record.nodes[index].id, isNew: self.record.nodes[index].capacityBytes > 0,
                isOld: old?.contains(UInt16(index)) ?? true
            )
        }
        return [
            ("members", nodes.filter { $0.isNew && $0.isOld }.map(\.id)),
            ("joining", nodes.filter { $0.isNew && !$0.isOld }.map(\.id)),
            ("leaving", nodes.filter { !$0.isNew && $0.isOld && old != nil }.map(\.id)),
        ]
    }
}
