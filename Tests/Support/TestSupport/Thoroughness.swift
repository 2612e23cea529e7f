import Foundation

/// Which tests run, and how many of their random inputs.
///
/// A plain `swift test` is the quick run. The variable `TEST_TIER` selects more: `full` or `soak`
/// (docs/internals/testing.md).
package enum Thoroughness {
    private static let tier: String = {
        let tier = ProcessInfo.processInfo.environment["TEST_TIER"] ?? ""
        precondition(["", "full", "soak"].contains(tier), "invalid TEST_TIER (valid: full, soak)")
        return tier
    }()

    /// Whether tests with the trait `.slow` run, and all random inputs of the others.
    package static let isFull = !Self.tier.isEmpty

    /// Whether tests with the trait `.soak` run.
    static let isSoak = Self.tier == "soak"

    /// The seeds to run: all of them, or in a quick run the first twentieth, at least one.
    package static func seeds<Number: FixedWidthInteger>(_ all: Range<Number>) -> Range<Number> {
        Self.isFull ? all : all.lowerBound..<(all.lowerBound + max(1, Number(all.count) / 20))
    }
}
