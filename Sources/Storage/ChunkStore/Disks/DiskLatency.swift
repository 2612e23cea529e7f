import Runtime

/// The service times of a disk's recent operations, and whether they make it a slow disk; pure.
///
/// It keeps two periods, so its figures cover the last 15 to 30 seconds.
struct DiskLatency: Sendable {
    private struct Period {
        var operations = 0
        var busy = Duration.zero
        var longest = Duration.zero
        var lateOperations = 0
        /// The part of ``busy`` that the late operations have taken.
        var late = Duration.zero
    }

    private static let periodLength = Duration.seconds(15)
    /// An operation of this length is late; a healthy spinning disk syncs 16 MiB in half of it.
    private static let lateTime = Duration.milliseconds(200)
    /// Fewer late operations are a passing delay.
    private static let lateOperationsMin = 3

    private var start = MonotonicInstant.zero
    private var current = Period()
    private var previous = Period()

    mutating func record(_ serviceTime: Duration, at now: MonotonicInstant) {
        self.advance(to: now)
        self.current.operations += 1
        self.current.busy += serviceTime
        self.current.longest = max(self.current.longest, serviceTime)
        guard serviceTime >= Self.lateTime else { return }
        self.current.lateOperations += 1
        self.current.late += serviceTime
    }

    /// Forgets the periods that have ended too long ago.
    mutating func advance(to now: MonotonicInstant) {
        let age = now.elapsed(since: self.start)
        guard age >= Self.periodLength else { return }
        self.previous = age < Self.periodLength * 2 ? self.current : Period()
        self.current = Period()
        self.start = now
    }

    /// Whether late operations have taken most of the disk's busy time.
    ///
    /// The mean would hide them, because the page cache answers many operations at once.
    var isSlow: Bool {
        self.current.lateOperations + self.previous.lateOperations >= Self.lateOperationsMin
            && (self.current.late + self.previous.late) * 2 > self.current.busy + self.previous.busy
    }

    /// Whether no operation was late.
    var isFast: Bool { self.longest < Self.lateTime }

    /// Zero without operations.
    var mean: Duration {
        (self.current.busy + self.previous.busy) / max(1, self.current.operations + self.previous.operations)
    }

    var longest: Duration { max(self.current.longest, self.previous.longest) }
}
