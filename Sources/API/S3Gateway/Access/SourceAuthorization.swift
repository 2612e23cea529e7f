import AccessPolicy
import ObjectStore
import S3Protocol
import StoreModel
import Synchronization

/// Authorizes a copy, a part copy or a rename once its source has been read.
///
/// The target inherits properties that no header names. So the target's policy judges the request as the PutObject that
/// would create the same object. Before the source was read, the request has passed if any source could. Source:
/// docs/reference/s3.md, "Authorization".
final class SourceAuthorization: Sendable {
    /// For reading the source's content.
    let reading: Authorization
    /// The object that is read, which may be in a snapshot.
    let name: ObjectName

    private let source: CopySource
    /// Of the source's bucket; nil for the root user.
    private let access: BucketAccess?
    private let request: GatewayRequest
    private let operation: S3Operation
    private let control: AccessControl
    /// The source as it was last given to ``check(_:)``.
    private let checked = Mutex<ObjectSummary?>(nil)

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
        self.control = control
        let bucket = operation == .renameObject ? (source.bucket, nil) : try await control.snapshots.bucket(of: source)
        let (name, access) = try await control.access(to: source, in: bucket, request)
        self.name = name
        self.access = access
        self.reading = try Authorizer.authorize(
            request.sender.user,
            .init(.getObject, hasVersion: source.version != nil),
            on: .bucket(access, key: source.key),
            context: try request.policyContext(version: source.version)
        )
    }

    /// Whether the source is the object that the request writes.
    var isOfTarget: Bool {
        self.name.snapshot == nil && self.name.bucket.name == self.request.bucket
            && self.name.key == self.request.resource.key
    }

    /// Repeats all decisions for the same request, which has been authorized again.
    func renew(for request: GatewayRequest) async throws(S3Error) {
        let new = try await SourceAuthorization(of: self.operation, from: self.source, request, self.control)
        // The name of a snapshot may stand for another one by now, or for a bucket.
        guard new.name.bucket.name == self.name.bucket.name, new.name.snapshot == self.name.snapshot,
            let object = self.checked.withLock({ $0 })
        else { throw RequestPermissions.outdated }
        try new.check(object)
        try await self.control.checkStillReads(object, at: new.name, by: new.reading)
    }

    /// Throws `AccessDenied` unless the sender may read the object and create its like.
    func check(_ object: ObjectSummary) throws(S3Error) {
        self.checked.withLock { $0 = object }
        try self.reading.check(.read, on: object)
        guard let target = self.request.access else { return }
        var context = self.request.authorization.context
        // A part takes none of these properties from its source.
        let inherited = self.operation.continuesUpload ? [] : context.pending
        if inherited.contains(.tags), !object.tags.isEmpty { try self.checkReadingTags(of: object) }
        guard target.hasPolicy else { return }

        var action = Authorizer.Action(self.operation)
        action.further = self.operation.furtherActions(self.request, hasVersion: false)
        var encryption = PolicyEncryption(of: object.encryption, in: self.control.store)
        // A copy decrypts content under a customer's key, and a rename carries it as it is.
        if encryption == .customer, self.operation == .copyObject { encryption = .unencrypted }
        InheritedAttributes(object: object, list: self.reading.list(of: object), encryption: encryption)
            .add(inherited, to: &action, &context, bucketOwner: target.owner)
        let key = self.request.resource.key
        if !inherited.isEmpty { try self.request.authorize(action, key: key, context: context) }
        if self.operation.continuesUpload, context.isUnencrypted, let kind = object.encryption?.kind, kind != .customer
        {
            // An unencrypted upload keeps such a part encrypted, so its object may get SSE-S3.
            var encrypted = context
            encrypted.set(.managed)
            try self.request.authorize(action, key: key, context: encrypted)
        }
        guard self.name.snapshot != nil else { return }
        // A policy that refuses copies from a bucket also refuses those from its snapshots.
        context[PolicyConditionKey.copySource] = [self.name.description]
        try self.request.authorize(action, key: key, context: context)
    }

    /// A copy needs the permission to read the tags, as in S3; a rename only must not be denied it.
    private func checkReadingTags(of object: ObjectSummary) throws(S3Error) {
        try Authorizer.authorize(
            self.request.sender.user,
            self.operation == .copyObject
                ? .copyOfTags(hasVersion: self.source.version != nil)
                : .init(.getObject, also: ["s3:GetObjectTagging"]),
            on: .bucket(self.access, key: self.source.key),
            context: self.reading.context
        ).check(.read, on: object)
    }
}

extension PolicyContext {
    /// Sets the values of the headers that would give an object this access control list.
    ///
    /// The request's own canned list stays if it is the same.
    mutating func set(_ list: ACL, bucketOwner: String) {
        let claimed = self["s3:x-amz-acl"]?.filter(AccessHeaders.canned.contains) ?? []
        let candidates =
            claimed + (list.grants.isEmpty && claimed.isEmpty ? [] : ["private"] + AccessHeaders.canned.sorted())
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
            self["s3:\(header)"] = canned == nil && !grantees.isEmpty ? [grantees.joined(separator: ",")] : nil
        }
    }
}
