/// Sizes in bytes as text: "64MiB".
package enum ByteSize {
    private static let units: [(suffix: String, factor: UInt64)] = [
        ("KiB", 1 << 10), ("MiB", 1 << 20), ("GiB", 1 << 30), ("TiB", 1 << 40), ("PiB", 1 << 50), ("kB", 1_000),
        ("MB", 1_000_000),
        ("GB", 1_000_000_000), ("TB", 1_000_000_000_000), ("B", 1),
    ]

    /// Parses a size; a number without a unit is in bytes.
    ///
    /// - Returns: nil if the text is no size or exceeds 64 bits.
    package static func bytes(_ text: String) -> UInt64? {
        UInt64(text) ?? text.product(of: self.units)
    }

    /// Parses a size on the command line, such as "64MiB", into bytes, and throws a usage error if it is invalid.
    package static func argument(_ text: String) throws(Failure) -> UInt64 {
        guard let bytes = self.bytes(text) else {
            throw Failure("invalid size \"\(text)\" (expected a whole number of kB to TB, or KiB to TiB)", .usage)
        }
        return bytes
    }

    /// Formats a size for output, such as "64.0 MiB" or "12 bytes".
    package static func text(bytes: UInt64) -> String {
        let units: [(String, UInt64)] = [("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10)]
        for (unit, shift) in units where bytes >> shift > 0 {
            let tenths = ((bytes >> (shift - 10)) * 10) >> 10
            return "\(tenths / 10).\(tenths % 10) \(unit)"
        }
        return "\(bytes) bytes"
    }

    /// Formats a size as a setting, such as "64MiB", in the largest binary unit that gives an integer.
    package static func setting(bytes: UInt64) -> String {
        for (suffix, factor) in self.units.prefix(5).reversed() where bytes > 0 && bytes % factor == 0 {
            return "\(bytes / factor)\(suffix)"
        }
        return "\(bytes)"
    }
}

/// Durations as text: "500ms".
package enum DurationText {
    /// The units of durations, each with its length in milliseconds.
    private static let units: [(suffix: String, factor: UInt64)] = [
        ("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000),
    ]

    /// Parses an integer with a unit.
    ///
    /// - Returns: nil if the text is no duration or exceeds 64 bits.
    package static func duration(_ text: String) -> Duration? {
        text.product(of: self.units).flatMap { Int64(exactly: $0) }.map { .milliseconds($0) }
    }

    /// Formats a duration for output, in seconds with three significant digits: "0.412 s", "0.0061 s", "12.3 s".
    package static func text(_ duration: Duration) -> String {
        let microseconds = UInt64(max(0, duration / .microseconds(1)))
        var unit: UInt64 = 1
        while microseconds / unit >= 1_000 { unit *= 10 }
        let rounded = (microseconds + unit / 2) / unit * unit
        let whole = rounded / 1_000_000
        var fraction = String(rounded % 1_000_000 + 1_000_000).dropFirst()
        while fraction.count > 1, fraction.hasSuffix("0") { fraction = fraction.dropLast() }
        return "\(whole).\(fraction) s"
    }

    /// Formats an age or an estimate, rounded down: "40 s", "12 min", "30 h".
    package static func rough(seconds: UInt64) -> String {
        seconds < 120 ? "\(seconds) s" : seconds < 7_200 ? "\(seconds / 60) min" : "\(seconds / 3_600) h"
    }

    /// Formats a duration as a setting, such as "500ms", in the largest unit that gives an integer.
    package static func setting(_ duration: Duration) -> String {
        let milliseconds = UInt64(duration / .milliseconds(1))
        for (suffix, factor) in self.units.reversed() where milliseconds > 0 && milliseconds % factor == 0 {
            return "\(milliseconds / factor)\(suffix)"
        }
        return "\(milliseconds)ms"
    }
}

extension String {
    /// Parses an integer with a unit, and multiplies it by the unit's factor.
    ///
    /// Blanks are ignored.
    ///
    /// - Returns: nil if the text has another form or the product exceeds 64 bits.
    fileprivate func product(of units: [(suffix: String, factor: UInt64)]) -> UInt64? {
        let text = self.filter { $0 != " " }
        for (suffix, factor) in units where text.hasSuffix(suffix) {
            guard let number = UInt64(text.dropLast(suffix.count)) else { continue }
            let (product, overflow) = number.multipliedReportingOverflow(by: factor)
            return overflow ? nil : product
        }
        return nil
    }
}
