package import AdminAPI

/// The state of the whole cluster: `GET /v1/status`.
package struct StatusReport: Hashable, Sendable, Codable {
    package enum Health: String, Hashable, Sendable, Codable, CaseIterable {
        case ok
        /// All partitions have a quorum, but there are warnings.
        case degraded
        /// Some partitions have no quorum.
        case unavailable
    }

    package struct Node: Hashable, Sendable, Codable {
        package var layout: LayoutReport.Node
        /// Null for a node that is down, or whose report this release cannot read.
        package var status: NodeStatus?

        package init(_ layout: LayoutReport.Node, _ status: NodeStatus?) {
            self.layout = layout
            self.status = status
        }
    }

    package var health = Health.ok
    package var epoch: UInt64 = 0
    package var tolerance = ToleranceReport()
    /// Null from a node of an older release, and before the cluster has formed.
    package var content: ContentReport?
    /// Members, including those that join and leave.
    package var nodes: [Node] = []
    package var tasks: [TaskReport] = []
    package var warnings: [StatusWarning] = []
    /// Of all buckets; null while it is not available.
    package var usage: UsageReport?
    /// Logical bytes that take no space of their own, because they are copies by reference.
    package var savedBytes: Int64?
    /// The cluster keys; null if the cluster has none.
    package var encryptionKeys: [EncryptionKeyReport]?

    package init() {}
}

/// What the repair rounds of all nodes have found; a count is null while it is being checked.
package struct ContentReport: Hashable, Sendable, Codable {
    /// Replicas of chunks that are not on their nodes, or on one that is down.
    package var missingReplicas: Int?
    /// Chunks and stripes that the responding nodes cannot deliver, and the bytes of their content.
    package var lostChunks: Int?
    package var lostBytes: UInt64?

    package init() {}
}

/// One version of a cluster key.
package struct EncryptionKeyReport: Hashable, Sendable, Codable {
    package enum State: String, Hashable, Sendable, Codable, CaseIterable {
        /// Some nodes lack it, so it is not used yet.
        case waiting
        case current
        /// Some objects may still need it; they are being rewrapped.
        case old
        /// No object in the cluster needs it; older backups do.
        case retired
    }

    package var name: String
    package var version: Int
    package var state: State
    /// The nodes that lack a waiting version, or that still search for uses of an old one.
    package var waitsFor: [String]

    package init(name: String, version: Int, state: State, waitsFor: [String]) {
        self.name = name
        self.version = version
        self.state = state
        self.waitsFor = waitsFor
    }
}

/// The failures that leave all data available.
package struct ToleranceReport: Hashable, Sendable, Codable {
    /// How many further nodes may fail, whichever they are; negative without a quorum.
    package var nodes = 0
    /// By name, whether the whole zone may fail.
    package var zones: [String: Bool] = [:]
    /// True while a loss is being checked; no failure counts as tolerated meanwhile.
    package var isChecking: Bool?
    /// The zones that count as not tolerated only because they are being checked.
    package var checkingZones: [String]?
    /// Partitions with a replica that is down, and those of them without a quorum.
    package var degradedPartitions = 0
    package var unavailablePartitions = 0

    package init() {}
}

/// What a node reports of itself, apart from its features.
///
/// Times are in seconds since 1970.
package struct StoreStatus: Hashable, Sendable, Codable {
    /// A background job whose steps have all failed for a minute, with its last error.
    package struct FailingWorker: Hashable, Sendable, Codable {
        package var name: String
        package var error: String

        package init(name: String, error: String) {
            self.name = name
            self.error = error
        }
    }

    /// A node names this many undecodable records; its log has the others.
    package static let recordsMax = 10

    package var version = ""
    /// Why the node is not ready; null if it is.
    package var notReady: String?
    /// Of the file systems that get chunks; free space is that above the reserve.
    package var diskBytes: UInt64 = 0
    package var freeBytes: UInt64 = 0
    /// The setting `tuning.disk_reserve`, and how much of it is free.
    package var reserveBytes: UInt64 = 0
    package var reserveLeftBytes: UInt64 = 0
    /// Physical bytes of chunks.
    package var chunkBytes: UInt64 = 0
    /// When the disk is full at its recent growth; null if it does not grow, or that is unknown.
    package var fullAt: Double?
    /// Seconds by which the clock is ahead; null unless that is a warning.
    package var clockSkew: Double?
    /// Seconds that a sync of the metadata takes at least; null unless that is too slow for an SSD.
    package var metadataSyncSeconds: Double?
    package var certificateExpires: Double?
    /// Replicas of chunks that are missing in the node's share, or overdue in its repair queue; null while that is
    /// being checked.
    package var missingReplicas: Int? = 0
    /// Chunks and stripes of that share that cannot be read; null likewise.
    package var lostChunks: Int? = 0
    /// The names of records that no quorum can decode; null from a node of an older release.
    package var undecodableRecords: [String]?
    /// Null from a node of an older release.
    package var failingWorkers: [FailingWorker]?
    /// Host names whose look-up has lately failed or was slow; null from a node of an older release.
    package var troubledNames: [String]?
    /// The stripes of that share; null if there are none, or while they are being checked.
    package var stripes: StripeReport?
    /// Null unless the node has data disks.
    package var disks: [DiskReport]?
    /// Options of `triolet layout set` that would make the layout agree with the node's settings.
    package var differences: [String] = []
    /// Secrets whose previous value is still valid.
    package var rotating: [SecretKind] = []
    package var tasks: [TaskReport] = []

    package init() {}
}

/// Background work in progress on a node.
package struct TaskReport: Hashable, Sendable, Codable {
    package enum Kind: String, Hashable, Sendable, Codable, CaseIterable {
        /// The two steps of a layout change.
        case migrateRows = "migrate-rows"
        case migrateChunks = "migrate-chunks"
        case repair
        case scrub
        /// All disks that the node is draining.
        case drain
    }

    package var kind: Kind
    package var node: String
    /// Both 0 for a task that counts bytes only: a scrub, a drain, and a repair that makes copies.
    package var partitionsDone = 0
    package var partitions = 0
    package var bytesDone: UInt64 = 0
    /// An estimate, except for a scrub and a drain; null if there is none.
    package var bytes: UInt64?
    /// Both null until the node has seen progress.
    package var bytesPerSecond: Double?
    package var secondsLeft: Double?
    /// What stops it; null while it makes progress.
    package var waitsFor: String?

    package init(_ kind: Kind, on node: String) {
        self.kind = kind
        self.node = node
    }

    /// From 0 to 1.
    package var fraction: Double {
        guard self.partitions == 0 else {
            return min(1, Double(self.partitionsDone) / Double(self.partitions))
        }
        return min(1, Double(self.bytesDone) / Double(max(1, self.bytes ?? .max)))
    }

    package var isMigration: Bool { self.kind == .migrateRows || self.kind == .migrateChunks }
}

/// What a layout change would do: `POST /v1/layout/plan`.
package struct PlanReport: Hashable, Sendable, Codable {
    /// A member before or after the change, with its numbers of partitions.
    package struct Node: Hashable, Sendable, Codable {
        package var name: String
        package var zone: String
        package var before: Int
        package var after: Int

        package init(name: String, zone: String, before: Int, after: Int) {
            self.name = name
            self.zone = zone
            self.before = before
            self.after = after
        }
    }

    package var nodes: [Node] = []
    /// Replicas of partitions that nodes have to receive, and an estimate of their chunks' bytes.
    package var replicas = 0
    package var bytes: UInt64 = 0
    /// With all nodes up.
    package var before = ToleranceReport()
    package var after = ToleranceReport()
    /// The content that the change may lose; it then needs the parameter `confirm`.
    package var loss: String?

    package init() {}
}
