import SimulatedRuntime

/// Kinds and rates of the faults of a run, drawn from its seed.
///
/// Each run has only some kinds: a fault that is always there can hide what another one breaks.
package struct FaultPlan: Hashable, Sendable {
    package enum Kind: String, Hashable, Sendable, CaseIterable {
        /// Of messages.
        case loss, duplicates, lateness
        /// One direction between two machines drops all messages.
        case cuts
        /// One machine is cut off from all others.
        case isolation
        /// One direction between two machines delivers nothing for a while, then everything.
        case clogs
        case crashes
        /// All machines crash at once.
        case blackouts
        /// Wall clocks disagree after restarts.
        case skew
        /// Wall clocks reset at each restart, and have a low resolution.
        case resettingClocks
        /// A sync fails; the machine restarts soon after.
        case failedSyncs
        /// Bits flip in chunks and rows of one machine.
        case bitFlips
        case slowDisks
        /// A machine stops responding for a while and then continues.
        case pauses
        /// One machine's disk is full during the heavy phase.
        case fullDisks
        /// One machine after the other is isolated, never two at once.
        case rollingIsolation
        /// One machine restarts with an older state of its disk, or an empty one, and must not serve.
        ///
        /// It is the machine that bit flips would affect.
        case lostDisks
        /// A data disk of that machine fails, is emptied, is drained, or is missing at a start.
        case failedDisks
        /// Bits flip in the coded blocks that this machine sends.
        case corruptReplies
        /// A disk of that machine hangs for some seconds: a further one, if it has any.
        case stalledDisks
        /// That machine crashes, and a row of its chunk index is damaged at the next start.
        case damagedIndexes
        /// The data disks of that machine are drained in turn, so that its chunks keep moving.
        case drains
        /// A machine closes its stores, as a process does at its end, and then restarts.
        case cleanStops
    }

    /// In the order of ``Kind``.
    package internal(set) var kinds: [Kind]
    /// Pause between two faults of the heavy phase, in microseconds.
    package internal(set) var pauseMicroseconds: ClosedRange<Int>

    /// Length of each isolation of ``Kind/rollingIsolation``, in microseconds.
    package var isolationMicroseconds = 200_000...900_000

    /// Time from a crash to the restart, in milliseconds.
    package var downMilliseconds = 50...3_000
    /// Maximum clock skew after a restart, in microseconds; from the start at most 3 s.
    package var skewMicroseconds = 5_000_000
    /// Whether the wall clock of the first machine is ahead, in runs without ``Kind/skew``.
    package var hasFastClock = false
    /// Lost messages per 1,000, in runs with ``Kind/loss``.
    package var lossPermille = 5...150
    /// Delayed messages per 1,000, in runs with ``Kind/lateness``.
    package var latePermille = 5...100
    /// Whether the other machines can reach only the victim of bit flips during the heavy phase.
    ///
    /// The victim gets no client requests, so that it creates no ballots for them, and no injected delays.
    package var victimIsHub = false
    /// Maximum delay of late messages, in microseconds; drawn if nil.
    package var lateMicroseconds: Int?

    package init(kinds: [Kind], pauseMicroseconds: ClosedRange<Int>) {
        self.kinds = kinds
        self.pauseMicroseconds = pauseMicroseconds
    }

    /// Draws a plan; each kind of fault has its own probability.
    init(_ random: inout SplitMix64) {
        var kinds: [Kind] = []
        // One run in eight loses nothing.
        let allowed: [Kind] =
            random.chance(permille: 125)
            ? [.duplicates, .skew, .slowDisks] : Kind.allCases.filter { Self.permille($0) > 0 }
        for kind in allowed where random.chance(permille: Self.permille(kind)) {
            kinds.append(kind)
        }
        let shortest = random.pick([60_000, 200_000, 500_000])
        self.init(kinds: kinds, pauseMicroseconds: shortest...(shortest * 3))
    }

    /// No faults.
    package static let none = FaultPlan(kinds: [], pauseMicroseconds: 1_000_000...1_000_000)

    private static func permille(_ kind: Kind) -> Int {
        switch kind {
        case .loss, .duplicates, .lateness, .crashes: 500
        case .cuts, .isolation, .clogs, .slowDisks, .pauses: 350
        case .skew: 300
        case .blackouts, .failedSyncs, .bitFlips, .fullDisks, .rollingIsolation: 150
        case .lostDisks: 60
        // Only for the injected bug that needs it.
        case .resettingClocks: 0
        // Only runs with data disks or coded content draw them.
        case .failedDisks, .corruptReplies: 0
        // They are drawn with the features.
        case .stalledDisks, .damagedIndexes, .drains, .cleanStops: 0
        }
    }

    package func has(_ kind: Kind) -> Bool { self.kinds.contains(kind) }

    /// How far the clock of a machine is ahead by ``hasFastClock``, in microseconds.
    func lead(of member: Member) -> Int64 {
        self.hasFastClock && member.name == "n1" ? 3_000_000 : 0
    }

    /// Whether one replica of each chunk may be corrupt or missing.
    var damagesReplicas: Bool {
        self.has(.bitFlips) || self.has(.lostDisks) || self.has(.failedDisks) || self.has(.damagedIndexes)
    }

    /// Draws rates of network faults according to the plan.
    func linkFaults(_ random: inout SplitMix64) -> LinkFaults {
        var faults = LinkFaults()
        if self.has(.loss) { faults.lossPermille = random.number(in: self.lossPermille) }
        if self.has(.duplicates) { faults.duplicatePermille = random.number(in: 10...200) }
        if self.has(.lateness) {
            faults.latePermille = random.number(in: self.latePermille)
            let drawn = random.pick([20_000, 300_000, 2_000_000])
            faults.lateMicroseconds = 1_000...(self.lateMicroseconds ?? drawn)
        }
        return faults
    }
}
