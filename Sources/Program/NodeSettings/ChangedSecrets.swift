import Glibc
import Logging
import Platform

/// Finds the secrets that releases before 0.4.0 have read as another text, so that an operator rotates them first.
///
/// Source: CHANGELOG.md, "Upgrade steps" of 0.4.0.
enum ChangedSecrets {
    /// Whether a file begins with a BOM, or has more text after a line that ends with CRLF.
    static func isAmong(_ path: String) -> Bool {
        // A pipe has no size, and can be read only once.
        guard (try? PlainFile.status(of: path).bytes) ?? 0 > 0,
            let bytes = try? PlainFile(path, O_RDONLY).read(upTo: 64 << 10)
        else { return false }
        let line = String(decoding: bytes, as: UTF8.self).trimmed().prefix { $0 != "\n" }
        return line.unicodeScalars.first == "\u{FEFF}" || line.contains("\r\n")
    }

    static func warning(about origin: String) -> LogEntry {
        .warning(
            "releases before 0.4.0 read another secret from \(origin): with its BOM or its line break",
            ["hint": "rotate it before the upgrade, as CHANGELOG.md says; afterwards save it without them"]
        )
    }
}
