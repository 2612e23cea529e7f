/// The version of the program.
package enum ProductVersion {
    package static let text = "0.3.0"

    /// Scripts recognize an unoptimized program by the first word of this line.
    package static let unoptimizedWarning = "unoptimized build: slow, and not for real data"

    /// Whether this is a release build, the only kind that evaluates no assertion.
    package static var isOptimized: Bool { !_isDebugAssertConfiguration() }

    /// Writes one line to standard error, unless this is a release build.
    package static func warnIfUnoptimized() {
        if !Self.isOptimized { Terminal.warn(Self.unoptimizedWarning) }
    }
}
