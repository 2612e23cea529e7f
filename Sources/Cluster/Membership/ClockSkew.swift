/// How far the local wall clock is from the median of all members' clocks.
///
/// So a minority of wrong clocks affects only its own nodes. A skew is excessive only while a node near the median is
/// up: clocks alone do not make a whole cluster unready.
package struct ClockSkew: Hashable, Sendable {
    package enum Level: Comparable, Sendable {
        case synchronized
        /// Half of the clocks are ahead of the other half: which are wrong is unknown.
        case disputed
        case skewed
        /// The node is not ready.
        case excessive
    }

    /// Skew above which a node warns, in seconds.
    static let skewedSeconds = 10.0
    /// Skew above which a node is not ready, in seconds: a third of what signatures tolerate.
    static let excessiveSeconds = 300.0

    /// Positive if the local clock is ahead.
    package let seconds: Double
    /// From the earliest of all clocks to the latest.
    package let spreadSeconds: Double
    package let level: Level

    package var wholeSeconds: Int64 { Int64(self.seconds.rounded()) }

    /// `up` and `down`: seconds by which the local clock is ahead of those of other members, which have just responded
    /// or not.
    ///
    /// The level of `last` ends only a tenth below its bound, so that it does not flap.
    package init(up: [Double], down: [Double] = [], after last: ClockSkew? = nil) {
        let all = (up + down + [0]).sorted()
        // An even number of clocks has two medians: the nearer one counts.
        let low = all[(all.count - 1) / 2]
        let high = all[all.count / 2]
        let median = abs(low) < abs(high) ? low : high
        let hasAlternative = up.contains { abs($0 - median) < Self.excessiveSeconds * 0.9 }
        self.seconds = median
        self.spreadSeconds = all[all.count - 1] - all[0]
        func exceeds(_ seconds: Double, bound: Double, of level: Level) -> Bool {
            abs(seconds) > (last?.level ?? .synchronized >= level ? bound * 0.9 : bound)
        }
        if hasAlternative, exceeds(median, bound: Self.excessiveSeconds, of: .excessive) {
            self.level = .excessive
        } else if exceeds(median, bound: Self.skewedSeconds, of: .skewed) {
            self.level = .skewed
        } else if exceeds(high - low, bound: Self.skewedSeconds, of: .disputed) {
            self.level = .disputed
        } else {
            self.level = .synchronized
        }
    }
}
