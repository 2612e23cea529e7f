package import Encryption
package import StoreModel

/// An upload as clients name it: an id together with another key is not found.
package struct UploadName: Hashable, Sendable, CustomStringConvertible {
    package let object: ObjectName
    package let id: UploadID

    package init(_ object: ObjectName, _ id: UploadID) {
        self.object = object
        self.id = id
    }

    package var description: String { "upload \(self.id) of \(self.object)" }
}

package struct CreateUploadRequest: Sendable {
    package let name: ObjectName
    /// Those of the future object.
    package var attributes: ObjectAttributes
    /// The checksum that each part must have, if any.
    package var checksum: ChecksumKind?
    package var token: ClientToken?
    /// Nil takes the default of the bucket, or that of the cluster.
    package var encryption: EncryptionRequest?

    package init(name: ObjectName, attributes: ObjectAttributes, checksum: ChecksumKind? = nil) {
        self.name = name
        self.attributes = attributes
        self.checksum = checksum
    }

    /// A request for a private object without tags and lock.
    package init(
        name: ObjectName,
        metadata: ObjectMetadata,
        storageClass: StorageClass = .standard,
        checksum: ChecksumKind? = nil
    ) {
        self.init(
            name: name,
            attributes: ObjectAttributes(metadata: metadata, storageClass: storageClass),
            checksum: checksum
        )
    }
}

/// The records of an open upload and of its bucket, as one request has read them.
///
/// That request passes them on with its part, which saves the store a read (rule U9).
package struct UploadRecords: Hashable, Sendable {
    package let upload: Upload
    package let bucket: BucketRecord

    package init(_ upload: Upload, in bucket: BucketRecord) {
        self.upload = upload
        self.bucket = bucket
    }
}

/// An open upload.
package struct UploadSummary: Hashable, Sendable {
    package let id: UploadID
    package let storageClass: StorageClass
    package let initiated: HybridTime
    package let checksum: ChecksumKind?
    /// The canonical id of the user that created it; empty for the root user.
    package let owner: String
    /// The key that encrypts all its parts; nil for an unencrypted upload.
    package var encryption: WrappedKey?
    /// When a lifecycle rule aborts it; only its creation and the list of its parts say that.
    package var abort: LifecycleExpiry?
    /// What its object is going to have.
    package var attributes = ObjectAttributes(metadata: ObjectMetadata())
    /// What the store has read; only ``ObjectStore/upload(_:)`` returns it.
    package var records: UploadRecords?

    package init(
        id: UploadID,
        storageClass: StorageClass,
        initiated: HybridTime,
        checksum: ChecksumKind?,
        owner: String = ""
    ) {
        self.id = id
        self.storageClass = storageClass
        self.initiated = initiated
        self.checksum = checksum
        self.owner = owner
    }
}

package struct ListUploadsRequest: Hashable, Sendable {
    /// Where a page starts: after a key, after one of its uploads, or after a common prefix.
    package struct Marker: Hashable, Sendable {
        /// A key or a common prefix.
        package let name: [UInt8]
        /// Nil: after all of the key's uploads.
        package let upload: UploadID?

        package init(_ name: [UInt8], upload: UploadID? = nil) {
            self.name = name
            self.upload = upload
        }
    }

    package let bucket: BucketReference
    package var prefix: [UInt8]
    /// Nil lists all uploads one by one.
    package var delimiter: [UInt8]?
    package var after: Marker?
    /// 0 to ``Limit/listEntries``; entries are uploads and common prefixes together.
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

/// One page of a list of uploads, in order.
package struct UploadPage: Hashable, Sendable {
    package enum Entry: Hashable, Sendable {
        case upload(ObjectKey, UploadSummary)
        case commonPrefix([UInt8])
    }

    package let entries: [Entry]
    /// Where the next page starts (``ListUploadsRequest/after``); nil at the end.
    package let next: ListUploadsRequest.Marker?

    package init(entries: [Entry], next: ListUploadsRequest.Marker?) {
        self.entries = entries
        self.next = next
    }
}
