/// One page of the content that cannot be read: `GET /v1/nodes/NODE/lost`.
package struct LostReport: Hashable, Sendable, Codable {
    /// A version, or a part of an open upload.
    package struct Item: Hashable, Sendable, Codable {
        /// The name of the bucket, or its id if it is deleted.
        package var bucket: String
        package var key: String
        /// Null for a part, and for old versions whose list is lost.
        package var version: String?
        /// Whether only snapshots have the version.
        package var inSnapshots = false
        package var upload: String?
        package var part: Int?
        /// The size of the content, not all of which need be lost.
        package var bytes: UInt64

        package init(bucket: String, key: String, bytes: UInt64) {
            self.bucket = bucket
            self.key = key
            self.bytes = bytes
        }
    }

    package var items: [Item]
    /// The value of `after` for the next page; null at the end.
    ///
    /// A page before the end may have no item.
    package var next: String?

    package init(items: [Item], next: String?) {
        self.items = items
        self.next = next
    }
}
