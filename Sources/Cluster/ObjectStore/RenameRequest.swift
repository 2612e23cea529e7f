package import StoreModel

/// Moves an object to another key of the same bucket.
package struct RenameRequest: Sendable {
    package let bucket: BucketReference
    package let source: ObjectKey
    package let target: ObjectKey
    package var token: ClientToken?
    package var accessCheck: AccessCheck = { _, _ in }
    /// Checks the source before anything is written; its errors fail the rename.
    package var sourceCheck: @Sendable (ObjectSummary) throws(ClusterError) -> Void
    /// Returns why the target may not be replaced, or nil if it may.
    ///
    /// Evaluated inside the change, with nil if the target has no object.
    package var targetCheck: @Sendable (ObjectSummary?) -> WriteRefusal?

    package init(
        _ source: ObjectKey,
        to target: ObjectKey,
        in bucket: some BucketSelector,
        sourceCheck: @escaping @Sendable (ObjectSummary) throws(ClusterError) -> Void = { _ in },
        targetCheck: @escaping @Sendable (ObjectSummary?) -> WriteRefusal? = { _ in nil }
    ) {
        self.bucket = bucket.reference
        self.source = source
        self.target = target
        self.sourceCheck = sourceCheck
        self.targetCheck = targetCheck
    }
}
