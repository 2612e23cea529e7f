import AccessPolicy
import ObjectStore
import S3Protocol
import StoreModel
import Synchronization

/// Authorizes an append once the object that it extends has been read.
///
/// The result keeps attributes that no header names, so policies judge the request as the PutObject that would create
/// that result. The response describes the old bytes, too, so the sender has to be allowed to read them. Source:
/// docs/reference/appends.md, "Permissions".
final class AppendAuthorization: Sendable {
    /// What the request's headers would give a new object.
    private let attributes: ObjectAttributes
    private let control: AccessControl
    /// The request as it was last authorized, and the object as it was last checked.
    private let state: Mutex<(request: GatewayRequest, object: ObjectSummary?)>

    init(_ request: GatewayRequest, attributes: ObjectAttributes, control: AccessControl) {
        self.attributes = attributes
        self.control = control
        self.state = Mutex((request, nil))
    }

    /// The sender's right to read the object of a request.
    static func reading(_ request: GatewayRequest) throws(S3Error) -> Authorization {
        try request.authorize(.init(.getObject), key: request.object.key, context: request.policyContext(version: nil))
    }

    /// Throws unless the sender may extend the object.
    func check(_ object: ObjectSummary) throws(S3Error) {
        let request = self.state.withLock { state in
            state.object = object
            return state.request
        }
        if object.size > 0 { try Self.reading(request).check(.read, on: object) }
        try self.checkPolicies(on: object, request)
        try self.checkHeaders(fit: object, request)
    }

    /// Repeats all decisions for the same request, which has been authorized again.
    func renew(for request: GatewayRequest) async throws(S3Error) {
        try await self.control.checkNewObject(request, stillGets: self.attributes.access)
        let object = self.state.withLock { state in
            state.request = request
            return state.object
        }
        guard let object else { return }
        try self.check(object)
        guard object.access.isPublic else { return }
        let settings = try await self.control.bucket(request).settings
        try await self.control.withS3Errors(request.subject) { () throws(ClusterError) in
            try AccessControl.checkInherited(object.access, settings)
        }
    }

    private func checkPolicies(on object: ObjectSummary, _ request: GatewayRequest) throws(S3Error) {
        guard let bucket = request.access, bucket.hasPolicy else { return }
        var kept: Set<PolicyContext.Inheritance> = [.tags, .acl, .storageClass]
        // An empty object may get the metadata and the encryption of the request.
        if object.size > 0 || self.attributes.metadata == ObjectMetadata() { kept.insert(.websiteRedirect) }
        if object.size > 0 || object.encryption != nil { kept.insert(.encryption) }
        var action = Authorizer.Action(.putObject)
        var context = request.authorization.context
        // MinIO has no appends, so its policies, too, see what the object has and not what was sent.
        context.sent = nil
        let list = request.authorization.list(of: object)
        InheritedAttributes(
            object: object,
            list: list,
            encryption: PolicyEncryption(of: object.encryption, in: self.control.store)
        ).add(kept, to: &action, &context, bucketOwner: bucket.owner)
        try request.authorize(action, key: request.object.key, context: context)
        // The grants publish the new bytes, too, so the sender needs the right to give them.
        guard !list.grants.isEmpty else { return }
        guard !request.withholdsGrant("s3:PutObjectAcl", in: .init(.putObject)) else { throw S3Error(.accessDenied) }
        try AccessControl.checkGrants(in: list, of: request, context: context)
    }

    /// Refuses headers that ask for something else than the object keeps; clients may repeat what it has.
    private func checkHeaders(fit object: ObjectSummary, _ request: GatewayRequest) throws(S3Error) {
        let asked = self.attributes
        let list = request.authorization.list(of: object)
        // The sender believes that it creates the object, whose present owner would be able to read its bytes.
        guard object.size > 0 || list.owner == asked.access.owner else {
            throw S3Error(.accessDenied, "The key has an empty object of another owner. Replace it by a PutObject.")
        }
        if !asked.tags.isEmpty {
            // The comparison shows the tags.
            let context = try request.policyContext(version: nil)
            try request.authorize(.init(.getObjectTagging), key: request.object.key, context: context)
                .check(.read, on: object)
        }
        let hasOtherACL = asked.access.grants != list.grants || asked.access.owner != list.owner
        let user = asked.metadata.withoutDigests.user
        let other: String? =
            if object.size > 0, !user.isEmpty, user != object.metadata.withoutDigests.user {
                "metadata"
            } else if !asked.tags.isEmpty, Set(asked.tags) != Set(object.tags) {
                "tags"
            } else if hasOtherACL, try AccessHeaders.read(request.headers) != nil {
                "ACL"
            } else if request.headers.first("x-amz-storage-class") != nil, asked.storageClass != object.storageClass {
                "storage class"
            } else { nil }
        guard let other else { return }
        throw S3Error(.invalidRequest, "An append keeps the \(other) of its object, and the request asks for a change.")
    }
}
