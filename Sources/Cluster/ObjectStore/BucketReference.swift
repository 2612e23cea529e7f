package import StoreModel

/// The bucket on which an operation may act: its name, and the id for which it was authorized.
///
/// A name does not identify a bucket, since any user can create it again after a deletion. So an operation throws
/// `bucketNotFound` if the name belongs to a bucket with another id by now.
///
/// Source: docs/protocol/authorization.md, rule AUTH-1.
package struct BucketReference: Hashable, Sendable, CustomStringConvertible, BucketSelector {
    package let name: BucketName
    /// Nil accepts any bucket of that name.
    private let id: BucketID?
    private let permissions: (any RevocablePermissions)?
    /// The `Epoch.ticket` of a request of the bucket's source; 0 for all others (rule POINT-2).
    package var ticket: UInt64 = 0

    /// `id` is nil only for a new bucket, or for a caller with the permissions to all buckets.
    package init(_ name: BucketName, id: BucketID?, permissions: (any RevocablePermissions)? = nil) {
        self.name = name
        self.id = id
        self.permissions = permissions
    }

    package var reference: BucketReference { self }
    package var description: String { self.name.text }

    /// Whether the operation may act on the bucket that has its name and this id.
    package func matches(_ id: BucketID) -> Bool { self.id == nil || self.id == id }

    /// Confirms the permissions of the operation; the store calls this directly before each change.
    ///
    /// - Throws: as ``RevocablePermissions/confirm()``.
    package func confirmPermissions() async throws(ClusterError) { try await self.permissions?.confirm() }

    /// See ``RevocablePermissions/isAbandoned``; nil for an operation without a client.
    package var isAbandoned: (@Sendable () -> Bool)? {
        guard let permissions else { return nil }
        return { permissions.isAbandoned }
    }

    package static func == (left: Self, right: Self) -> Bool {
        left.name == right.name && left.id == right.id
    }

    package func hash(into hasher: inout Hasher) { hasher.combine(self.name) }
}

/// A value that selects the bucket of an operation.
///
/// A plain `BucketName` conforms only in the module `MetadataClient`, on which the gateway does not depend. So code of
/// the gateway that passes a name alone does not compile.
package protocol BucketSelector: Sendable {
    var reference: BucketReference { get }
}

/// The permissions of a request, which may end while it waits.
package protocol RevocablePermissions: AnyObject, Sendable {
    /// Whether the client may have given up, and written anew since; the store asks before each accept.
    var isAbandoned: Bool { get }

    /// Authorizes the request again if it has waited; otherwise it returns without any message.
    ///
    /// - Throws: `notAuthorized`, with the answer for the client as its cause; `cancelled` if it ``isAbandoned``.
    func confirm() async throws(ClusterError)
}
