package import StoreModel

package struct ListVersionsRequest: Hashable, Sendable {
    /// Where a page starts: after a key, after one of its versions, or after a common prefix.
    package struct Marker: Hashable, Sendable {
        /// A key or a common prefix.
        package let name: [UInt8]
        /// Nil: after all of the key's versions.
        package let version: VersionMarker?

        package init(_ name: [UInt8], version: VersionMarker? = nil) {
            self.name = name
            self.version = version
        }
    }

    package let bucket: BucketReference
    package var prefix: [UInt8]
    /// Nil lists all versions one by one.
    package var delimiter: [UInt8]?
    package var after: Marker?
    /// 0 to ``Limit/listEntries``; entries are versions and common prefixes together.
    package var limit: Int

    package init(
        bucket: some BucketSelector,
        prefix: [UInt8] = [],
        delimiter: [UInt8]? = nil,
        after: Marker? = nil,
        limit: Int = Limit.listEntries
    ) {
        self.bucket = bucket.reference
        self.prefix = prefix
        self.delimiter = delimiter
        self.after = after
        self.limit = limit
    }
}

/// A version or a delete marker, as it is listed.
package struct ListedVersion: Hashable, Sendable {
    package let key: ObjectKey
    package let name: VersionName
    package let isMarker: Bool
    /// Whether it is the newest version of its key.
    package let isLatest: Bool
    /// Without quotes; empty for a marker.
    package let etag: String
    package let size: UInt64
    package let storageClass: StorageClass
    /// The arrival, which orders the versions of a key.
    package let modified: HybridTime
    /// The time that clients see.
    package let lastModified: HybridTime
    package let listedMilliseconds: UInt16
    package let checksums: [Checksum]
    /// A canonical id; empty for the root user.
    package let owner: String
    package let lock: ObjectLock

    package init(_ key: ObjectKey, _ version: Version, isLatest: Bool) {
        self.key = key
        self.name = version.name
        self.isMarker = version.isMarker
        self.isLatest = isLatest
        self.etag = version.etag
        self.size = version.size
        self.storageClass = version.storageClass
        self.modified = version.modified
        self.lastModified = version.lastModified
        self.listedMilliseconds = version.listedMilliseconds
        self.checksums = version.shownChecksums
        self.owner = version.access.owner
        self.lock = version.lock
    }
}

/// One page of a list of versions, in order.
package struct VersionPage: Hashable, Sendable {
    package enum Entry: Hashable, Sendable {
        case version(ListedVersion)
        case commonPrefix([UInt8])
    }

    package let entries: [Entry]
    /// Where the next page starts (``ListVersionsRequest/after``); nil at the end.
    package let next: ListVersionsRequest.Marker?

    package init(entries: [Entry], next: ListVersionsRequest.Marker?) {
        self.entries = entries
        self.next = next
    }
}
