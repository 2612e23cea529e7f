import Foundation
import Glibc
import Platform

/// Unbuffered output of commands; errors of closed streams are ignored.
package enum Terminal {
    /// Whether standard output is a terminal; a file or a pipe may become a log, and must get no secret unasked.
    package static var isInteractive: Bool { isatty(STDOUT_FILENO) == 1 }

    /// Writes a line to standard error.
    package static func printError(_ line: String) {
        try? PlainFile.write(line + "\n", to: STDERR_FILENO)
    }

    /// Writes a warning to standard error.
    package static func warn(_ text: String) { Self.printError("triolet: warning: \(text)") }

    /// Writes a line to standard output at once, also into a pipe.
    package static func print(_ line: String) {
        try? PlainFile.write(line + "\n", to: STDOUT_FILENO)
    }

    /// Replaces each control character with `?`, so that printing untrusted text, such as an object's name, cannot send
    /// escape sequences to the terminal.
    package static func printable(_ text: String) -> String {
        let scalars = text.unicodeScalars.map { scalar -> Unicode.Scalar in
            switch scalar.value {
            // These ranges are the C0 and C1 controls, the line separators, and the controls of text direction.
            case 0..<0x20, 0x7F...0x9F, 0x2028...0x202E, 0x061C, 0x200E, 0x200F, 0x2066...0x2069:
                "?"
            default: scalar
            }
        }
        return String(String.UnicodeScalarView(scalars))
    }

    package static func time(_ seconds: Double?) -> String {
        seconds.map { Date(timeIntervalSince1970: $0.rounded(.down)).ISO8601Format() } ?? "-"
    }
}
