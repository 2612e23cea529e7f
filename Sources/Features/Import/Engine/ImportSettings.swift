/// Settings of imports, with defaults for production.
package struct ImportSettings: Sendable {
    /// How long an import waits for a source that does not answer, before its job fails.
    package var sourceOutageMax = Duration.seconds(24 * 3_600)
    /// Whether imports fetch all content again, as if it were lost.
    ///
    /// Only the simulation sets this, since its faults never lose content.
    package var refetchesAllContent = false

    package init() {}
}
