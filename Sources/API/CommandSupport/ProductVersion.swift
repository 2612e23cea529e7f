/// The version of the program.
package enum ProductVersion {
    /// The header `User-Agent` of requests to S3 stores.
    package static var userAgent: String { "triolet/\(Self.text)" }

    package static let text = "0.4.0"

    /// The warning that a debug build prints.
    ///
    /// Scripts recognize such a build by the first word of this line.
    package static let unoptimizedWarning = "unoptimized build: slow, and not for real data"

    /// Whether this is a release build.
    ///
    /// Only release builds skip assertions, which is how they are recognized.
    package static var isOptimized: Bool { !_isDebugAssertConfiguration() }

    /// Writes one line to standard error, unless this is a release build.
    package static func warnIfUnoptimized() {
        if !Self.isOptimized { Terminal.warn(Self.unoptimizedWarning) }
    }
}
