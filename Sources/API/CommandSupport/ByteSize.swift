/// Sizes in bytes as text: "64MiB".
package enum ByteSize {
    /// The prefixes of units, for the powers of 1,000 or 1,024 from the first on.
    private static let prefixes: [Character] = ["K", "M", "G", "T", "P"]

    /// Parses a size such as "1.5TB", "100Gi" or "500 gb"; a number without a unit is in bytes.
    ///
    /// Only a unit with an `i` is binary, as in Kubernetes and mc (docs/decisions/0007-size-units.md).
    ///
    /// - Returns: nil if the text is no size or exceeds 64 bits.
    package static func bytes(_ text: String) -> UInt64? {
        var rest = text[...]
        guard let size = Quantity(taking: &rest), rest.isEmpty else { return nil }
        let unit = size.unit.uppercased()
        if ["", "B", "BYTE", "BYTES"].contains(unit) {
            return size.decimals == 0 ? UInt64(size.value(times: 1)) : nil
        }
        let bases: [Substring: UInt64] = ["": 1_000, "B": 1_000, "I": 1_024, "IB": 1_024]
        guard let power = self.prefixes.firstIndex(where: { $0 == unit.first }), let base = bases[unit.dropFirst()]
        else { return nil }
        return UInt64(exactly: size.value(times: (0...power).reduce(1) { factor, _ in factor * base }))
    }

    /// Parses a size on the command line into bytes, and throws a usage error if it is invalid.
    package static func argument(_ text: String) throws(Failure) -> UInt64 {
        guard let bytes = self.bytes(text) else {
            throw Failure("invalid size \"\(text)\" (expected for example 64MiB or 1.5TB)", .usage)
        }
        return bytes
    }

    /// Parses the value of `--bandwidth` into bytes a second, with or without "/s".
    package static func bandwidth(_ text: String) throws(Failure) -> UInt64 {
        let size = text.hasSuffix("/s") ? String(text.dropLast(2)) : text
        // "100Mb" means bits to some people, and bytes to others.
        guard !size.contains(/[KMGT]b$/), let bytes = self.bytes(size) else {
            throw Failure("invalid --bandwidth \"\(text)\" (expected bytes a second, for example 50MB)", .usage)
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
        let power = min(bytes.trailingZeroBitCount / 10, self.prefixes.count)
        return bytes == 0 || power == 0 ? "\(bytes)" : "\(bytes >> (10 * power))\(self.prefixes[power - 1])iB"
    }
}
