package import ObjectStore
package import StoreModel

/// The register of an object, or of a part of an upload, with the bucket as the operation has read
/// it.
package final class ObjectLocation: Sendable {
    package let name: ObjectName
    package let bucket: BucketRecord
    package let key: RegisterKey
    /// The rollback that writes here; nil for all other operations.
    package let rollback: JobID?

    package init(name: ObjectName, bucket: BucketRecord, rollback: JobID? = nil) {
        self.rollback = rollback
        self.name = name
        self.bucket = bucket
        self.key = .object(bucket.id, name.key)
    }

    private init(_ object: ObjectLocation, key: RegisterKey) {
        self.name = object.name
        self.bucket = object.bucket
        self.key = key
        self.rollback = nil
    }

    /// The register that stores an upload of the object.
    package func upload(_ upload: UploadID) -> ObjectLocation {
        ObjectLocation(self, key: self.key.register(of: upload))
    }

    /// The register of a part of an upload of the object.
    package func part(_ number: PartNumber, of upload: UploadID) -> ObjectLocation {
        ObjectLocation(self, key: .part(self.bucket.id, self.name.key, upload, number))
    }
}
