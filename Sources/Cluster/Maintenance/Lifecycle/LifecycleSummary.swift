import Runtime

/// What one pass over the buckets with lifecycle rules did.
package struct LifecycleSummary: Hashable, Sendable {
    /// Objects that this node has checked against the rules.
    package var checked = 0
    /// Current versions deleted or hidden by a delete marker.
    package var objects = 0
    /// Noncurrent versions, and delete markers without versions, that were deleted.
    package var versions = 0
    /// Uploads aborted.
    package var uploads = 0
    /// Keys and buckets left to a later pass: no majority, or too much garbage.
    package var failures = 0
    /// The last of these failures.
    var failure: WorkFailure?
    /// Maximum number of keys that were changed at the same time.
    package var parallelMax = 0

    package init() {}
}
