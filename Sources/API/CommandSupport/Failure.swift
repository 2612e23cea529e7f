/// An error that ends the program, with its message and exit code.
package struct Failure: Error, CustomStringConvertible {
    /// Exit codes, stable for scripts.
    package enum Kind: Int32 {
        case failed = 1
        /// Invalid arguments, settings or files.
        case usage = 2
        /// The node or the cluster is not ready, or replicas are missing.
        case degraded = 3
        /// No object of that name exists.
        case notFound = 4
        /// The data directory cannot be used; a restart does not help.
        case unusable = 5
    }

    package let description: String
    package let kind: Kind

    package init(_ description: String, _ kind: Kind = .failed) {
        self.description = description
        self.kind = kind
    }
}
