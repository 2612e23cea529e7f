import Glibc
import Platform

/// Unbuffered output of commands; errors of closed streams are ignored.
enum Terminal {
    /// Writes a line to standard error.
    static func printError(_ line: String) {
        try? PlainFile.write(line + "\n", to: STDERR_FILENO)
    }

    /// Writes a line to standard output at once, also into a pipe.
    static func print(_ line: String) {
        try? PlainFile.write(line + "\n", to: STDOUT_FILENO)
    }
}
