import AccessPolicy
import ObjectStore
import S3Protocol
import StoreModel

/// Lets a policy judge a write by the object that it creates, where its headers do not say that.
extension AccessControl {
    /// Sets the condition keys of the new object; those that depend on a source stay pending.
    func describeObject(
        writtenBy operation: S3Operation,
        _ request: GatewayRequest,
        to access: BucketAccess,
        in context: inout PolicyContext
    ) async throws(S3Error) {
        if access.hasCondition(on: \.isOfEncryption) { context.pending.insert(.encryption) }
        if operation.continuesUpload {
            // Without an open upload the request writes nothing, so its keys may stay pending.
            guard access.hasCondition(on: context.isPending), let upload = try await self.openUpload(of: request) else {
                return
            }
            context.set(upload, bucketOwner: access.owner)
            context.set(PolicyEncryption(of: upload.encryption, in: self.store))
        } else if operation != .renameObject, !request.extendsObject(by: operation),
            context.pending.contains(.encryption)
        {
            let encryption =
                PolicyEncryption(askedBy: request.headers)
                ?? PolicyEncryption(defaultOf: access.bucket, encryptsAll: self.settings.encryptsAll)
            guard encryption != nil || operation != .copyObject else { return }
            context.set(encryption ?? .unencrypted)
        }
    }

    private func openUpload(of request: GatewayRequest) async throws(S3Error) -> UploadSummary? {
        guard let name = try? request.upload() else { return nil }
        do throws(ClusterError) { return try await self.store.upload(name) } catch {
            guard error.code == .uploadNotFound else {
                throw S3Error(error, about: request.subject)
            }
            return nil
        }
    }
}

extension PolicyContext {
    /// Sets the condition keys as the creation of an upload had them.
    ///
    /// Different headers give the same ACL unless that is public, and the class STANDARD needs none. The upload
    /// does not record which were sent, so only its creation judges those.
    fileprivate mutating func set(_ upload: UploadSummary, bucketOwner: String) {
        let attributes = upload.attributes
        self.pending.subtract([.tags, .lock, .websiteRedirect])
        self.set(requestTags: attributes.tags)
        self.set(attributes.lock, at: upload.initiated.calendarTime)
        self["s3:x-amz-website-redirect-location"] = attributes.metadata.websiteRedirect.map {
            [$0]
        }
        if attributes.access.isPublic {
            self.pending.remove(.acl)
            self.set(attributes.access, bucketOwner: bucketOwner)
        }
        if upload.storageClass != .standard {
            self.pending.remove(.storageClass)
            self["s3:x-amz-storage-class"] = [upload.storageClass.rawValue]
        }
    }
}
