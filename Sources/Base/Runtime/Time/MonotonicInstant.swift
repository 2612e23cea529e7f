/// A point in time of the monotonic clock of ``TimeSource``, in whole nanoseconds.
///
/// Only instants of one run of one node compare: the clock starts anew with the machine.
package struct MonotonicInstant: InstantProtocol {
    package typealias Duration = Swift.Duration

    /// The fixed point from which the clock counts.
    package static let zero = MonotonicInstant(nanoseconds: 0)

    /// Since a fixed point in the past.
    package let nanoseconds: UInt64

    package init(nanoseconds: UInt64) { self.nanoseconds = nanoseconds }

    /// The instant `duration` later, or earlier if it is negative, within the range of the clock.
    package func advanced(by duration: Duration) -> MonotonicInstant {
        let distance = duration.magnitudeInNanoseconds
        let (sum, overflow) =
            duration < .zero
            ? self.nanoseconds.subtractingReportingOverflow(distance)
            : self.nanoseconds.addingReportingOverflow(distance)
        guard overflow else { return MonotonicInstant(nanoseconds: sum) }
        return MonotonicInstant(nanoseconds: duration < .zero ? 0 : .max)
    }

    /// Negative if `other` is earlier.
    package func duration(to other: MonotonicInstant) -> Duration {
        other < self
            ? .zero - Self.duration(nanoseconds: self.nanoseconds - other.nanoseconds)
            : Self.duration(nanoseconds: other.nanoseconds - self.nanoseconds)
    }

    /// The time since `earlier`; zero if that is later, since another thread may have read the clock meanwhile.
    package func elapsed(since earlier: MonotonicInstant) -> Duration {
        Self.duration(nanoseconds: self.nanoseconds.elapsed(since: earlier.nanoseconds))
    }

    package static func < (left: MonotonicInstant, right: MonotonicInstant) -> Bool {
        left.nanoseconds < right.nanoseconds
    }

    private static func duration(nanoseconds: UInt64) -> Duration {
        let (seconds, rest) = nanoseconds.quotientAndRemainder(dividingBy: 1_000_000_000)
        return Duration(secondsComponent: Int64(seconds), attosecondsComponent: Int64(rest) * 1_000_000_000)
    }
}

extension TimeSource {
    /// The monotonic clock's time: never goes back.
    package var now: MonotonicInstant { MonotonicInstant(nanoseconds: self.nanoseconds) }
}

extension Duration {
    /// Whole nanoseconds without the sign, at most `UInt64.max`.
    fileprivate var magnitudeInNanoseconds: UInt64 {
        let (seconds, attoseconds) = self.components
        let (whole, overflow) = seconds.magnitude.multipliedReportingOverflow(by: 1_000_000_000)
        let (sum, late) = whole.addingReportingOverflow(attoseconds.magnitude / 1_000_000_000)
        return overflow || late ? .max : sum
    }
}
