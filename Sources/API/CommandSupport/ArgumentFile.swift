import Platform

/// Reads a file that an argument names.
package enum ArgumentFile {
    /// Reads the whole text of a file; the path `-` stands for standard input.
    package static func text(_ path: String) throws(Failure) -> String {
        do { return try TextFile.read(path == "-" ? "/dev/stdin" : path) } catch { throw Failure("\(error)", .usage) }
    }

    /// Reads a secret from the first line of a file.
    ///
    /// A file that all users can read is refused.
    package static func secret(_ path: String) throws(Failure) -> String {
        do { return try SecretFile.read(path).text } catch { throw Failure("\(error)", .usage) }
    }
}
