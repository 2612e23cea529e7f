package import StoreModel

package struct DeleteRequest: Hashable, Sendable {
    package let name: ObjectName
    /// Deletes this version or delete marker permanently.
    ///
    /// Nil deletes the object: permanently, or in a bucket that keeps versions by adding a delete marker.
    package var version: VersionName?
    /// Evaluated on the named version, or on the current one.
    package var condition: WriteCondition
    /// The canonical id of the user that owns a new delete marker; empty for the root user.
    package var owner: String
    package var token: ClientToken?
    /// Set if replication sends the request; ``condition`` is then its condition.
    package var replica: RemoteCopyAttributes?
    /// Whether the sender wants to, and may, delete a version under a GOVERNANCE retention.
    package var bypassesGovernance = false

    package init(name: ObjectName, version: VersionName? = nil, condition: WriteCondition = .none, owner: String = "") {
        self.name = name
        self.version = version
        self.condition = condition
        self.owner = owner
    }
}

package struct DeleteResult: Hashable, Sendable {
    /// The new delete marker, or the deleted version; nil in a bucket that never kept versions.
    package let version: VersionName?
    /// Whether ``version`` is a delete marker.
    package let isMarker: Bool

    package init(version: VersionName?, isMarker: Bool) {
        self.version = version
        self.isMarker = isMarker
    }
}
