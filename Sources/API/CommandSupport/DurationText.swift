/// Durations as text: "500ms", "1h30m", "30d".
package enum DurationText {
    /// The units of settings, each with its length in milliseconds.
    private static let units: [(suffix: String, factor: UInt64)] = [
        ("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000),
    ]

    /// Parses one or more numbers, each with a unit, as Go and systemd write them.
    ///
    /// - Returns: nil if the text is no duration, or its milliseconds exceed 63 bits.
    package static func duration(_ text: String) -> Duration? {
        var rest = text[...]
        var total: UInt128 = 0
        repeat {
            guard let term = Quantity(taking: &rest), let factor = self.factor(of: term.unit) else { return nil }
            total += term.value(times: factor)
            guard total <= Int64.max else { return nil }
        } while !rest.isEmpty
        return .milliseconds(Int64(total))
    }

    /// Parses the value of a flag, and throws a usage error if it is invalid.
    package static func argument(_ text: String, of flag: String) throws(Failure) -> Duration {
        guard let duration = self.duration(text) else {
            throw Failure("invalid \(flag) \"\(text)\" (expected for example 90s, 1h30m or 30d)", .usage)
        }
        return duration
    }

    /// Like ``argument(_:of:)``, in whole seconds.
    package static func seconds(_ text: String, of flag: String) throws(Failure) -> Int {
        Int(try self.argument(text, of: flag).components.seconds)
    }

    /// A capital M is refused: it means a month to systemd.
    private static func factor(of unit: Substring) -> UInt64? {
        switch unit == "M" ? "" : unit.lowercased() {
        case "ms": 1
        case "s", "sec", "secs", "second", "seconds": 1_000
        case "m", "min", "mins", "minute", "minutes": 60_000
        case "h", "hr", "hrs", "hour", "hours": 3_600_000
        case "d", "day", "days": 86_400_000
        case "w", "week", "weeks": 7 * 86_400_000
        default: nil
        }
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
