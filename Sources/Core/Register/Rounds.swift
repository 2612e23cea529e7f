import StoreModel

/// Retry state of one operation: deadline, backoff, and the highest ballot seen.
struct Rounds {
    /// Rounds in a row without a majority after which an operation gives up.
    static let noMajorityMax = 3
    /// Rounds in which an operation that has given up finds out its result.
    static let resolveMax = 20
    /// Longest pause after a conflict if rounds are quick.
    static let pauseMax = Duration.milliseconds(50)
    /// Longest pause after a conflict if rounds are slow.
    static let slowPauseMax = Duration.milliseconds(500)
    /// An attempt that takes so long is slow: several times as long as with a fast network and idle disks.
    static let slowAttempt = Duration.milliseconds(50)
    /// A slow attempt, with the pause after it, counts as this many lost ones.
    static let slowLoss = 6
    /// How long a missing row proves that an operation had no effect.
    let absenceTrust: Duration

    private let started: Duration
    private let deadline: Duration
    private var conflicts = 0
    /// Attempts lost to other proposers; slow ones count ``slowLoss`` times.
    private(set) var lost = 0
    /// When the current attempt began.
    private var attemptStarted: Duration
    private var noMajority = 0
    private var resolving = 0
    /// The highest ballot seen: the next one lies above.
    private(set) var newest: Ballot

    init(now: Duration, deadline: Duration, above: Ballot, absenceTrust: Duration = .seconds(60)) {
        self.started = now
        self.attemptStarted = now
        self.absenceTrust = absenceTrust
        self.deadline = now + max(deadline, .zero)
        assert(self.deadline >= self.started, "The deadline is not before the start.")
        self.newest = above
    }

    mutating func saw(_ ballot: Ballot) { self.newest = max(self.newest, ballot) }

    func isOver(at now: Duration) -> Bool { now >= self.deadline }

    /// False once a row may have been created, deleted and erased since the start.
    func canTrustAbsence(at now: Duration) -> Bool {
        now >= self.started && now - self.started <= self.absenceTrust
    }

    /// Exponential backoff: the longest pause before the next attempt, 2ⁱ ms after the i-th conflict, up to 50 ms.
    ///
    /// If attempts are slow it is one, two and then four times as long as an attempt, up to 500 ms: with shorter pauses
    /// proposers would only preempt each other again.
    mutating func pause(now: Duration) -> Duration {
        self.conflicts += 1
        let quick = min(.milliseconds(1 << min(self.conflicts, 16)), Self.pauseMax)
        let attempt = self.taken(at: now)
        let slow = min(attempt, Self.slowPauseMax) * (1 << min(self.conflicts - 1, 2))
        let pause = max(quick, min(slow, Self.slowPauseMax))
        assert(pause > .zero, "Other proposers get time to finish.")
        assert(pause <= Self.slowPauseMax, "A pause is bounded.")
        return pause
    }

    /// Records the end of the pause.
    mutating func resume(at now: Duration) { self.attemptStarted = now }

    /// Records that another proposer has preempted the current attempt.
    mutating func lose(at now: Duration) {
        let isSlow = self.taken(at: now) >= Self.slowAttempt
        self.lost += isSlow ? Self.slowLoss : 1
    }

    /// The time between two readings of the clock; zero if it went backwards.
    static func elapsed(from earlier: Duration, to later: Duration) -> Duration {
        max(later - earlier, .zero)
    }

    /// Duration of the current attempt so far.
    private func taken(at now: Duration) -> Duration {
        Self.elapsed(from: self.attemptStarted, to: now)
    }

    mutating func majorityAnswered() { self.noMajority = 0 }

    /// Counts a round without a majority; false once there were too many in a row.
    mutating func mayRetryWithoutMajority() -> Bool {
        assert(self.noMajority < Self.noMajorityMax, "An operation that has given up does not retry.")
        self.noMajority += 1
        return self.noMajority < Self.noMajorityMax
    }

    /// Counts a round of finding out the result; false once there were too many.
    mutating func mayResolve() -> Bool {
        assert(self.resolving <= Self.resolveMax, "An operation that has given up does not retry.")
        self.resolving += 1
        return self.resolving <= Self.resolveMax
    }
}
