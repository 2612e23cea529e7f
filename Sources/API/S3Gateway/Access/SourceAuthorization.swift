import ObjectStore
import S3Protocol
import StoreModel

/// Authorizes a copy or a rename once its source has been read.
///
/// The target inherits properties that no header names. So the target's policy judges the request
/// as the PutObject that would create the same object. Before the source was read, the request has
/// passed if any source could. Source: docs/reference/s3.md, "Authorization".
struct SourceAuthorization: Sendable {
    /// For reading the source's content.
    let reading: Authorization
    /// The object that is read, which may be in a snapshot.
    let name: ObjectName

    private let source: CopySource
    /// Of the source's bucket; nil for the root user.
    private let access: BucketAccess?
    private let request: GatewayRequest
    private let operation: S3Operation

    /// - Throws: `AccessDenied` if the sender may read the source in no case.
    init(
        of operation: S3Operation,
        from source: CopySource,
        _ request: GatewayRequest,
        _ control: AccessControl
    ) async throws(S3Error) {
        self.source = source
        self.request = request
        self.operation = operation
        self.name =
            operation == .copyObject
            ? try await control.snapshots.name(of: source) : ObjectName(source.bucket, source.key)
        self.access = try await control.access(to: source, as: self.name, request)
        self.reading = try AccessControl.authorization(
            toRead: source,
            access: self.access,
            request: request
        )
    }

    /// Throws `AccessDenied` unless the sender may read the object and create its like.
    func check(_ object: ObjectSummary) throws(S3Error) {
        try self.reading.check(.read, on: object)
        let inherited = self.request.inheritance(of: self.operation)
        guard let target = self.request.access, !inherited.isEmpty else { return }
        if !object.tags.isEmpty { try self.checkReadingTags(of: object) }
        guard target.hasPolicy else { return }

        var context = try self.request.policyContext(version: nil, of: self.operation)
        context.pending = []
        context.set(requestTags: object.tags)
        var further = self.operation.furtherActions(self.request, hasVersion: false)
        if !object.tags.isEmpty { further.append("s3:PutObjectTagging") }
        if self.operation == .renameObject {
            let list = self.reading.list(of: object)
            context.set(list, bucketOwner: target.bucket.settings.access.owner)
            if !list.grants.isEmpty { further.append("s3:PutObjectAcl") }
            let classKey = "s3:x-amz-storage-class"
            if object.storageClass != .standard || context[classKey] != nil {
                context[classKey] = [object.storageClass.rawValue]
            }
            context["s3:x-amz-website-redirect-location"] = object.metadata.websiteRedirect.map {
                [$0]
            }
        }
        try self.request.authorize(
            .init(self.operation, also: further),
            key: self.request.resource.key,
            context: context
        )
    }

    /// A copy needs the permission to read the tags, as in S3; a rename only must not be denied it.
    private func checkReadingTags(of object: ObjectSummary) throws(S3Error) {
        try AccessControl.authorization(
            toRead: self.source,
            access: self.access,
            request: self.request,
            as: self.operation == .copyObject ? .getObjectTagging : .getObject,
            also: self.operation == .copyObject ? [] : ["s3:GetObjectTagging"]
        ).check(.read, on: object)
    }
}

extension PolicyContext {
    /// Sets the values of the headers that would give an object this access control list.
    ///
    /// The request's own canned list stays if it is the same.
    mutating func set(_ list: AccessList, bucketOwner: String) {
        let claimed = self["s3:x-amz-acl"]?.filter(AccessHeaders.canned.contains) ?? []
        let candidates =
            claimed
            + (list.grants.isEmpty && claimed.isEmpty
                ? [] : ["private"] + AccessHeaders.canned.sorted())
        let canned = candidates.first {
            AccessControl.grants($0, list.owner, bucketOwner) == list.grants
        }
        self["s3:x-amz-acl"] = canned.map { [$0] }
        for (header, permission) in AccessHeaders.permissions {
            let grantees = list.grants.filter { $0.permission == permission }.map { grant in
                switch grant.grantee {
                case .user(let id): "id=\(id)"
                case .allUsers: "uri=\(GranteeGroup.allUsers)"
                case .authenticated: "uri=\(GranteeGroup.authenticated)"
                case .logDelivery: "uri=\(GranteeGroup.logDelivery)"
                }
            }
            self["s3:\(header)"] =
                canned == nil && !grantees.isEmpty ? [grantees.joined(separator: ",")] : nil
        }
    }
}
