import Glibc
import Platform

/// Unbuffered output of commands; errors of closed streams are ignored.
package enum Terminal {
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
}
