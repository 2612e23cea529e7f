import Glibc
import Platform

/// Reads a file that an argument names.
package enum ArgumentFile {
    /// The whole text; `-` stands for standard input.
    package static func text(_ path: String) throws(Failure) -> String {
        do { return try PlainFile(path == "-" ? "/dev/stdin" : path, O_RDONLY).text() } catch {
            throw Failure("cannot read \(path): \(error)", .usage)
        }
    }

    /// The first line of a file that not all users can read.
    package static func secret(_ path: String) throws(Failure) -> String {
        do { return try SecretFile.read(path).text } catch { throw Failure("\(error)", .usage) }
    }
}
