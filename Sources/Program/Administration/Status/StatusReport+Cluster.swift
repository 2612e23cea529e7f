import AdminAPI
import AdminCore
import CommandSupport
import FoundationEssentials
import Membership
import NodeSettings
import Placement
import S3Protocol
import StoreModel

/// Derives the state of the cluster from the replies of its members.
extension StatusReport {
    /// A disk or a certificate that ends within this time is a warning, in seconds.
    private static let notice = 14.0 * 86_400
    /// A quota with this used share is a warning.
    private static let quotaRatio = 0.9

    /// `replies` has the members that respond; `now` is in seconds since 1970.
    init(_ redundancy: Redundancy, _ replies: [NodeID: NodeStatus?], _ sizes: ClusterSizes?, now: Double) {
        self.init()
        let layout = redundancy.layout
        self.epoch = layout.epoch
        self.tolerance = ToleranceReport(FaultTolerance(redundancy))
        self.tolerance.isChecking = !redundancy.isKnown
        self.content = ContentReport(redundancy)
        self.nodes = zip(layout.record.nodes, layout.reports(up: Set(replies.keys))).filter {
            $1.state != .left
        }.map { Node($1, replies[$0.id]??.adding(redundancy.deficit(of: $0.id))) }.sorted {
            $0.layout.name < $1.layout.name
        }
        let tasks = self.nodes.flatMap { $0.status?.tasks ?? [] }
        self.tasks =
            (Self.migration(of: layout, tasks: tasks, replies: replies).map { [$0] } ?? [])
            + tasks.filter { !$0.isMigration }
        self.usage = sizes.map { UsageReport($0.total) }
        self.savedBytes = sizes?.savedBytes
        self.warnings =
            self.quorumWarnings() + self.nodes.flatMap { self.warnings(of: $0, now: now) } + self.recordWarnings()
            + self.contentWarnings(redundancy) + self.clusterWarnings() + Self.warnings(of: sizes)
            + self.featureWarnings
        let isOK = self.warnings.allSatisfy { $0.isAdvice == true }
        self.health = self.tolerance.nodes < 0 ? .unavailable : isOK ? .ok : .degraded
    }

    /// Appends warnings; each one that is no advice degrades the health.
    mutating func add(_ warnings: [StatusWarning]) {
        self.warnings += warnings
        if self.health == .ok, warnings.contains(where: { $0.isAdvice != true }) { self.health = .degraded }
    }

    /// The state of a node without a layout.
    init(forming node: LayoutNode, _ status: NodeStatus?) {
        self.init()
        self.health = .unavailable
        self.tolerance.nodes = -1
        self.nodes = [Node(.init(node, state: .waiting, partitions: 0, up: true), status)]
        self.warnings = [
            StatusWarning(status?.notReady ?? "no layout yet", cure: "start all nodes of peer.seeds, with one secret")
        ]
        self.warnings += Self.nameWarnings(of: node.name, status)
    }

    /// The most advanced of the nodes that execute the layout change.
    private static func migration(of layout: Layout, tasks: [TaskReport], replies: [NodeID: NodeStatus?]) -> TaskReport?
    {
        guard layout.isJoint else { return nil }
        func rank(_ task: TaskReport) -> Double {
            task.fraction + (task.kind == .migrateChunks ? 2 : 0)
        }
        var unattended = TaskReport(.migrateRows, on: "-")
        unattended.partitions = layout.changedPartitions.count
        unattended.waitsFor = "a member to begin or resume it"
        var task = tasks.filter(\.isMigration).max { rank($0) < rank($1) } ?? unattended
        task.bytes = max(task.bytesDone, layout.movedBytes(replies))
        return task
    }

    private func warnings(of node: Node, now: Double) -> [StatusWarning] {
        let name = node.layout.name
        guard node.layout.up else {
            var cure = Kubernetes.isPresent ? "kubectl describe pod \(name)" : "systemctl start triolet, on \(name)"
            // A layout change needs a quorum.
            if self.tolerance.nodes >= 0 {
                cure += "; if it is lost: triolet layout replace \(name)"
            }
            return node.layout.state == .leaving ? [] : [StatusWarning("\(name) is down", cure: cure)]
        }
        guard let status = node.status else { return [] }
        var warnings: [StatusWarning] = []
        func add(_ text: String, _ cure: String) {
            warnings.append(StatusWarning("\(name) \(text)", cure: cure))
        }
        if let reason = status.notReady {
            add(
                "is not ready: \(reason)",
                Kubernetes.isPresent ? "kubectl logs \(name)" : "journalctl -u triolet, on \(name)"
            )
        }
        let space = "delete objects and wait a minute, or add a node: triolet layout add"
        let added = (status.disks ?? []).dropFirst().filter { $0.state != .unused }
        if !added.isEmpty, !added.contains(where: { $0.state == .active }) {
            add("has no disk that takes new content", "triolet disk add PATH --node \(name)")
        } else if status.freeBytes < UInt64(Limit.chunkBytes) * 2 {
            let left = ByteSize.text(bytes: status.reserveLeftBytes)
            let reserve = ByteSize.text(bytes: status.reserveBytes)
            add("is full: \(left) of its reserve of \(reserve) are left for deletions", space)
        } else if let time = status.fullAt, time - now < Self.notice {
            add("is full on \(StatusReport.day(time))", space)
        }
        if let skew = status.clockSkew {
            add("has a clock that is \(Int(abs(skew))) s off", "timedatectl set-ntp true, on \(name)")
        }
        if let time = status.certificateExpires, time - now < Self.notice {
            add("has a certificate that expires on \(StatusReport.day(time))", "replace the files tls.cert and tls.key")
        }
        if !status.differences.isEmpty {
            add(
                "has settings that differ from the layout",
                "correct its file and restart it; or, if the file is right: triolet layout set"
                    + " \(name) \(status.differences.joined(separator: " "))"
            )
        }
        for disk in status.disks ?? [] {
            guard let reason = disk.reason else { continue }
            let command = "\(disk.path) --node \(name)"
            if disk.state == .failed {
                add(
                    "has lost the disk \(disk.path): \(reason)",
                    "mount it; restart the node unless it joins; if it is broken: triolet disk forget \(command)"
                )
            } else {
                add(
                    "does not use \(disk.path): \(reason)",
                    "mount it and run triolet disk add \(command), or remove it from node.disks"
                )
            }
        }
        warnings += (status.disks ?? []).flatMap(Self.warnings(ofDiskInService:))
        warnings += Self.nameWarnings(of: name, status)
        if let seconds = status.metadataSyncSeconds {
            var warning = StatusWarning(
                "\(name) needs \(Int(seconds * 1_000)) ms for each sync of its metadata",
                cure: "put node.data on an SSD: every write and copy waits for several syncs"
            )
            warning.isAdvice = true
            warnings.append(warning)
        }
        for text in (status.disks ?? []).compactMap(\.sharingWarning) {
            var warning = StatusWarning(text, cure: "give each disk a device of its own")
            warning.isAdvice = true
            warnings.append(warning)
        }
        return warnings
    }

    /// It is advice, since a peer or a receiver that cannot be reached has a warning of its own.
    private static func nameWarnings(of node: String, _ status: NodeStatus?) -> [StatusWarning] {
        let advice = StatusWarning(
            advice: "\(node) gets no address from its name server (DNS), or only slowly, for",
            about: status?.troubledNames ?? [],
            cure: "check these names and /etc/resolv.conf on \(node); it reaches peers at their last addresses"
        )
        return advice.map { [$0] } ?? []
    }

    private static func warnings(ofDiskInService disk: DiskReport) -> [StatusWarning] {
        let subject = "the disk \(disk.path) of \(disk.node)"
        var warnings: [StatusWarning] = []
        if let note = disk.speedNote {
            var warning = StatusWarning(
                "\(subject) \(note)",
                cure: "requests avoid it; check its health and its load (smartctl, iostat)"
            )
            // Under overload all disks are slow, and none is at fault.
            if disk.speed == .slow { warning.isAdvice = true }
            warnings.append(warning)
        }
        if let note = disk.scanNote {
            warnings.append(StatusWarning("\(subject) \(note)", cure: "wait; a restart keeps the progress"))
        }
        return warnings
    }

    /// One warning for each undecodable record, and one for each worker that keeps failing.
    private func recordWarnings() -> [StatusWarning] {
        let records = Set(self.nodes.flatMap { $0.status?.undecodableRecords ?? [] }.map(ExactText.init))
        var warnings = records.sorted().prefix(StoreStatus.recordsMax).map {
            StatusWarning(
                "the record of \($0.text) cannot be decoded; its content is kept",
                cure: "start all nodes, with the newest release; if it stays, report a bug"
            )
        }
        for node in self.nodes {
            warnings += (node.status?.failingWorkers ?? []).map {
                StatusWarning(
                    "\(node.layout.name) keeps failing at \($0.name): \($0.error)",
                    cure: "end that cause; the node then tries again"
                )
            }
        }
        return warnings
    }

    private func quorumWarnings() -> [StatusWarning] {
        guard self.tolerance.nodes < 0 else { return [] }
        return [
            StatusWarning(
                "\(self.tolerance.unavailablePartitions) partitions have no quorum",
                cure: "start the nodes that are down; if they are lost: triolet recover"
            )
        ]
    }

    /// The warnings about chunks and rows; each ends with the first survey after its cause.
    private func contentWarnings(_ redundancy: Redundancy) -> [StatusWarning] {
        guard !redundancy.isScanning else {
            return [
                StatusWarning(
                    "whether chunks are missing is unknown while a disk is being scanned",
                    cure: "stop no node until the scan has ended"
                )
            ]
        }
        guard redundancy.isKnown else {
            return [
                StatusWarning(
                    "whether chunks are missing is unknown, checking: a disk or a node is gone",
                    cure: "stop no node until the repair round has counted them"
                )
            ]
        }
        var warnings: [StatusWarning] = []
        let deficit = redundancy.deficit
        let missing = deficit.missingCopies
        if missing > 0 {
            warnings.append(
                StatusWarning(
                    "\(missing) replicas of chunks are missing",
                    cure: "start all nodes and make room, then wait: triolet repair status"
                )
            )
        }
        if let bare = deficit.stripes[0] {
            warnings.append(
                StatusWarning(
                    "\(bare) stripes of coded objects have no spare chunk",
                    cure: "stop no node; bring nodes and disks back"
                )
            )
        }
        if deficit.lostChunks > 0 {
            warnings.append(
                StatusWarning(
                    "\(ByteSize.text(bytes: deficit.lostBytes)) in \(deficit.lostChunks) chunks" + " cannot be read",
                    cure: "bring nodes and disks back; otherwise write again, or delete, what"
                        + " triolet repair lost lists"
                )
            )
        }
        for node in redundancy.layout.record.nodes where redundancy.reports[node.id]?.damagedPartitions.isEmpty == false
        {
            warnings.append(
                StatusWarning(
                    "\(node.name) has damaged rows",
                    cure: "with the other nodes up it repairs them; check its disk"
                )
            )
        }
        return warnings
    }

    private func clusterWarnings() -> [StatusWarning] {
        var warnings: [StatusWarning] = []
        let statuses = self.nodes.compactMap(\.status)
        for kind in SecretKind.allCases where statuses.contains(where: { $0.rotating.contains(kind) }) {
            warnings.append(
                StatusWarning(
                    "the previous \(kind) secret is still valid",
                    cure: Kubernetes.isPresent
                        ? "once it is unused, empty the value auth.previous… with helm upgrade, or"
                            + " delete the key that ends in .previous from your own Secret"
                        : "once it is unused, delete the file .previous beside the secret's file"
                            + " on all nodes, then: triolet secret rotate \(kind)"
                )
            )
        }
        let versions = Set(self.nodes.filter(\.layout.up).map { $0.status?.version ?? "unknown" })
        if versions.count > 1 {
            warnings.append(StatusWarning("nodes run different releases", cure: "upgrade the others, one at a time"))
        }
        return warnings
    }

    private static func warnings(of sizes: ClusterSizes?) -> [StatusWarning] {
        (sizes?.accounts ?? []).compactMap { account in
            guard let ratio = account.usedRatio, ratio >= Self.quotaRatio else { return nil }
            let quota = account.report.quota
            let subject = quota.bucket.map { "bucket \($0)" } ?? "user \(quota.user ?? "")"
            return StatusWarning(
                "\(subject) uses \(Int(min(ratio, 1e6) * 100)) % of its quota",
                cure: "triolet quota set --\(subject) --bytes SIZE --objects COUNT"
            )
        }
    }

}

extension ContentReport {
    init(_ redundancy: Redundancy) {
        self.init()
        if redundancy.isCounted { self.missingReplicas = redundancy.deficit.missingCopies }
        guard redundancy.isKnown else { return }
        self.lostChunks = redundancy.deficit.lostChunks
        self.lostBytes = redundancy.deficit.lostBytes
    }
}

extension NodeStatus {
    /// Adds what the survey of the node's share has found; nil while that is being checked.
    fileprivate func adding(_ deficit: Deficit?) -> NodeStatus {
        var status = self
        status.missingReplicas = deficit?.missingCopies
        status.lostChunks = deficit?.lostChunks
        status.stripes = StripeReport(deficit?.stripes ?? [:])
        return status
    }
}

extension ToleranceReport {
    init(_ tolerance: FaultTolerance) {
        self.init()
        self.nodes = tolerance.nodes
        for zone in tolerance.zones { self.zones[zone.name] = zone.isTolerated }
        self.checkingZones = tolerance.zones.filter(\.isUnknown).map(\.name)
        self.degradedPartitions = tolerance.degradedPartitions
        self.unavailablePartitions = tolerance.unavailablePartitions
    }
}

extension PlanReport {
    /// What a joint layout changes.
    init(_ joint: Layout, after old: Layout, _ replies: [NodeID: NodeStatus?]) {
        self.init()
        let new = LayoutPlan.stable(after: joint.record)
        self.nodes = new.nodes.indices.filter { joint.members.contains(new.nodes[$0].id) }.map { index in
            Node(
                name: new.nodes[index].name,
                zone: new.nodes[index].zone,
                before: old.record.replicaSets.count { $0.contains(UInt16(index)) },
                after: new.replicaSets.count { $0.contains(UInt16(index)) }
            )
        }.sorted { $0.name < $1.name }
        self.replicas = LayoutDifference(from: old.record, to: new).replicasMoved
        self.bytes = joint.movedBytes(replies)
        self.before = ToleranceReport(FaultTolerance(of: old))
        self.after = ToleranceReport(FaultTolerance(of: Layout(new)))
    }
}

extension Layout {
    /// An estimate of the chunks that a joint layout moves, in bytes.
    fileprivate func movedBytes(_ replies: [NodeID: NodeStatus?]) -> UInt64 {
        guard let old = self.record.old?.ring else { return 0 }
        let joining = zip(old, self.record.replicaSets).flatMap { old, new in
            new.filter { !old.contains($0) }
        }
        let perPartition = self.record.nodes.indices.compactMap { index -> UInt64? in
            let partitions = old.count { $0.contains(UInt16(index)) }
            guard partitions > 0, case let status?? = replies[self.record.nodes[index].id] else { return nil }
            return status.chunkBytes / UInt64(partitions)
        }
        // Receivers have more than their old partitions.
        return (perPartition.min() ?? 0) * UInt64(joining.count)
    }
}

extension StatusReport {
    /// The day in UTC of a time in seconds since 1970: "2026-12-24".
    package static func day(_ seconds: Double) -> String {
        seconds > 32e9 ? "never" : String(CalendarTime(seconds: Int64(seconds)).iso8601.prefix(10))
    }
}
