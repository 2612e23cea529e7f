package import StoreModel

/// Checks the access list that a new object inherits against the present settings of its bucket.
///
/// It is called before anything is written, and its errors fail the write.
package typealias AccessCheck = @Sendable (AccessList, BucketSettings) throws(ClusterError) -> Void
