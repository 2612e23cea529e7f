import Runtime

/// Why a repair round runs.
enum RepairReason: String, Sendable {
    case requested = "requested by an operator"
    case nodeRestarted = "node restarted"
    case diskLost = "a node has lost a disk"
    case started = "this node started"
    case layoutChanged = "layout changed"
    case nodeResponds = "node responds again"
    case suspended = "this process was suspended"
    case interval
    case rowsFetched = "anti-entropy has fetched rows"
    case retry

    /// Whether rounds for this reason follow each other so fast that the log has only those that
    /// repair something.
    var isFrequent: Bool { self == .rowsFetched || self == .retry }
}

/// Decides when a repair round is due.
struct RepairSchedule {
    /// What repair knows after it has probed the nodes.
    struct Probe {
        /// Of the present layout: it assigns chunks to primary replicas.
        let epoch: UInt64
        /// The reason for which another part has requested a round.
        let requested: RepairReason?
        /// Whether a node responds that did not respond to the last probe.
        let isNodeBack: Bool
        let wasSuspended: Bool
        /// Whether the last round, or the repair queue since then, has left copies out.
        let isIncomplete: Bool
    }

    /// Pause for each manifest of the last round, if that is longer than the interval.
    ///
    /// A check takes 31 µs, so rounds without a cause take at most 1 % of a core.
    private static let manifestPause = Duration.milliseconds(3)

    let interval: Duration
    /// Pause after an incomplete round.
    let retryPause: Duration
    private var last: (end: MonotonicInstant, epoch: UInt64, manifests: Int)?

    init(_ settings: MaintenanceSettings) {
        self.interval = settings.repairInterval
        self.retryPause = settings.repairRetry
    }

    /// The reason for a round now; nil if none is due.
    func reason(for probe: Probe, at now: MonotonicInstant) -> RepairReason? {
        if let requested = probe.requested, !requested.isFrequent { return requested }
        guard let last = self.last else { return .started }
        if probe.epoch != last.epoch { return .layoutChanged }
        if probe.isNodeBack { return .nodeResponds }
        if probe.wasSuspended { return .suspended }
        let waited = now.elapsed(since: last.end)
        if waited >= max(self.interval, Self.manifestPause * last.manifests) { return .interval }
        if let requested = probe.requested { return requested }
        return probe.isIncomplete && waited >= self.retryPause ? .retry : nil
    }

    /// Records the end of a round that has started under the layout of `epoch`.
    mutating func completed(at now: MonotonicInstant, under epoch: UInt64, manifests: Int) {
        self.last = (now, epoch, manifests)
    }
}
