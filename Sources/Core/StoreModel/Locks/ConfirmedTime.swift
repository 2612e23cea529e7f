/// An interval that contains the true time unless a majority of the members' clocks is wrong.
///
/// Source: Marzullo and Owicki, "Maintaining the time in a distributed system", 1983.
package struct ConfirmedTime: Hashable, Sendable {
    /// Clocks that differ by more than five minutes confirm nothing.
    package static let spreadMicrosecondsMax: UInt64 = 300_000_000

    /// In microseconds since 1970.
    package let microseconds: ClosedRange<UInt64>

    /// The shortest interval that covers the clocks of a majority, one of which is right.
    ///
    /// Each of `clocks` bounds what the clock of one member shows now, in microseconds since 1970.
    ///
    /// - Returns: nil if no majority of `members` agrees within ``spreadMicrosecondsMax``.
    /// - Complexity: O(n²) for n clocks.
    package init?(clocks: [ClosedRange<UInt64>], members: Int) {
        let byEnd = clocks.sorted { $0.upperBound < $1.upperBound }
        let intervals = clocks.map(\.lowerBound).compactMap { start in
            byEnd.filter { $0.lowerBound >= start }.dropFirst(members / 2).first.map {
                start...$0.upperBound
            }
        }
        func spread(_ interval: ClosedRange<UInt64>) -> UInt64 {
            interval.upperBound - interval.lowerBound
        }
        guard let shortest = intervals.min(by: { spread($0) < spread($1) }),
            spread(shortest) <= Self.spreadMicrosecondsMax
        else { return nil }
        self.microseconds = shortest
    }

    /// The latest second that has certainly begun: retention ends by it.
    package var begunSecond: UInt64 { self.microseconds.lowerBound / 1_000_000 }

    /// The earliest second that has certainly not begun: retention starts from it.
    package var comingSecond: UInt64 { self.microseconds.upperBound / 1_000_000 + 1 }
}
