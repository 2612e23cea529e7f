import Foundation

/// How many of its random inputs a test runs.
///
/// `cluster/core` and `cluster/check` set `TRIOLET_QUICK`, so that an edit is tested in seconds.
/// `cluster/test` runs everything.
package enum Thoroughness {
    /// False in a quick run, which leaves out tests with `.enabled(if: Thoroughness.isFull)`.
    package static let isFull =
        (ProcessInfo.processInfo.environment["TRIOLET_QUICK"] ?? "").isEmpty

    /// The seeds to run: all of them, or in a quick run the first twentieth, at least one.
    package static func seeds<Number: FixedWidthInteger>(_ all: Range<Number>) -> Range<Number> {
        Self.isFull ? all : all.lowerBound..<(all.lowerBound + max(1, Number(all.count) / 20))
    }
}
