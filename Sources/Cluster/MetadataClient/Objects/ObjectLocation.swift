package import ObjectStore
package import StoreModel

/// A job, as the changes that it makes see it.
package protocol WritingJob: AnyObject, Sendable {
    /// The id of the job if it is a rollback.
    var rollback: JobID? { get }

    /// Throws unless the job was running on this node at some instant of the call (rule JOB-6).
    func confirm() async throws(ClusterError)
}

/// The register of an object, or of a part of an upload, with the bucket as the operation has read it.
package final class ObjectLocation: Sendable {
    package let name: ObjectName
    package let bucket: BucketRecord
    package let key: RegisterKey
    /// The job that writes here; nil for all other operations.
    package let job: (any WritingJob)?

    package init(name: ObjectName, bucket: BucketRecord, job: (any WritingJob)? = nil) {
        precondition(name.bucket.matches(bucket.id), "An operation stays in its own bucket.")
        self.job = job
        self.name = name
        self.bucket = bucket
        self.key = .object(bucket.id, name.key)
    }

    private init(_ object: ObjectLocation, key: RegisterKey) {
        self.name = object.name
        self.bucket = object.bucket
        self.key = key
        self.job = nil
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
