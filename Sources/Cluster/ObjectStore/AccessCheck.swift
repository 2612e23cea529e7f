package import StoreModel

/// Checks the ACL that a new object inherits against the present settings of its bucket.
///
/// It is called before anything is written, and its errors fail the write.
package typealias AccessCheck = @Sendable (ACL, BucketSettings) throws(ClusterError) -> Void
