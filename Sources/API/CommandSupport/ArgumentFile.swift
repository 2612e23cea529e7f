import Glibc
import Platform

/// Reads a file that an argument names.
package enum ArgumentFile {
    /// Reads the whole text of a file; the path `-` stands for standard input.
    package static func text(_ path: String) throws(Failure) -> String {
        do { return try PlainFile(path == "-" ? "/dev/stdin" : path, O_RDONLY).text() } catch {
            throw Failure("cannot read \(path): \(error)", .usage)
        }
    }

    /// Reads a secret from the first line of a file.
    ///
    /// A file that all users can read is refused.
    package static func secret(_ path: String) throws(Failure) -> String {
        do { return try SecretFile.read(path).text } catch { throw Failure("\(error)", .usage) }
    }
}
