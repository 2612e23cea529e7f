/// What one pass of the orphan search did.
package struct OrphanSummary: Hashable, Sendable {
    /// Orphaned references released.
    package var released = 0
    /// References whose owner is live, marked as confirmed.
    package var confirmed = 0
    /// Manifests that were never created and never will be.
    package var creationsPrevented = 0
    /// Orphaned chunks of this node, deleted.
    package var chunksDeleted = 0
    /// Live versions without a reference to their content: a bug or damage.
    package var missing = 0
    /// Closed uploads whose parts were still there.
    package var uploadsCleared = 0
    /// Left to a later pass: an operation is in flight, or a majority does not respond.
    package var postponed = 0

    package init() {}
}
