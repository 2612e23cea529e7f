import Content
import Encryption
import MetadataClient
import ObjectStore
import StoreModel

/// Reading the records of uploads: in one round trip if the bucket is cached.
extension MetadataClient {
    /// Reads an open upload, unless the same request has got its `records` already.
    ///
    /// - Throws: `uploadNotFound` if the upload is not open.
    func openUpload(
        _ name: UploadName,
        records: UploadRecords? = nil
    ) async throws(ClusterError) -> (target: ObjectLocation, upload: Upload) {
        if let records {
            precondition(records.upload.id == name.id, "The records are those of this upload.")
            return (ObjectLocation(name: name.object, bucket: records.bucket), records.upload)
        }
        let (target, upload) = try await self.findUpload(name)
        guard let upload else { throw ClusterError(.uploadNotFound) }
        return (target, upload)
    }

    /// A listing of the open uploads that have registers.
    func uploadListing(
        of bucket: BucketRecord,
        _ name: some BucketSelector,
        in partition: PartitionID? = nil
    ) -> Listing {
        self.listing(in: partition) { key throws(ClusterError) in
            guard case .upload(bucket.id, let object, let id) = key else { return nil }
            let target = ObjectLocation(name: ObjectName(name, object), bucket: bucket)
            return try await self.uploads.find(id, of: target)?.encoded
        }
    }

    /// The location of the upload's object, and the upload if it is open.
    func findUpload(_ name: UploadName) async throws(ClusterError) -> (target: ObjectLocation, upload: Upload?) {
        let found = try await self.withCachedBucket(in: name.object.bucket, revalidate: self.bucketRecord) { bucket in
            await outcome { () throws(ClusterError) in
                try await self.uploads.find(name.id, of: ObjectLocation(name: name.object, bucket: bucket))
            }
        }
        let target = ObjectLocation(name: name.object, bucket: found.bucket)
        if let result = found.result { return (target, try result.get()) }
        return (target, try await self.uploads.find(name.id, of: target))
    }
}

extension UploadSummary {
    init(_ upload: Upload) {
        self.init(
            id: upload.id,
            storageClass: upload.storageClass,
            initiated: upload.initiated,
            checksum: upload.checksum,
            owner: upload.attributes.access.owner
        )
        self.encryption = upload.isEncrypted ? upload.key : nil
        self.attributes = upload.attributes
    }

    /// The summary with the time at which the rules of the bucket abort the upload.
    init(_ upload: Upload, at target: ObjectLocation, day: LifecycleDay) {
        self.init(upload)
        self.abort = target.bucket.settings.lifecycle?.abort(
            ofUploadTo: target.name.key,
            initiated: upload.initiated,
            day: day
        )
    }
}

extension Keyring {
    /// The key of an upload that encrypts all its parts; nil for an unencrypted one.
    func key(of upload: Upload, with customer: CustomerKey?) throws(ClusterError) -> ContentKey? {
        guard upload.isEncrypted, let wrapped = upload.key else { return nil }
        return try self.unwrap(wrapped, with: customer)
    }
}
