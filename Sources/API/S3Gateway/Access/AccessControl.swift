import AccessPolicy
import NIOCore
package import ObjectStore
import S3Protocol
import StoreModel

/// Reads what ``Authorizer`` needs for a request, and builds the access control lists (ACLs) of new buckets and
/// objects.
package final class AccessControl: StoreClient {
    package let store: any ObjectStore
    package let credentials: any Credentials
    let snapshots: SnapshotRouter
    /// See ``S3Settings/encryptsAll``.
    let encryptsAll: Bool

    init(store: any ObjectStore, snapshots: SnapshotRouter, credentials: any Credentials, encryptsAll: Bool) {
        self.encryptsAll = encryptsAll
        self.snapshots = snapshots
        self.store = store
        self.credentials = credentials
    }

    // MARK: - Authorization

    /// Authorizes a request.
    ///
    /// Requests of the root user need no lookup of the bucket.
    ///
    /// - Returns: the request with its authorization.
    /// - Throws: `AccessDenied`, or `NoSuchBucket`.
    func authorize(_ request: GatewayRequest, operation: S3Operation) async throws(S3Error) -> GatewayRequest {
        let version = request.target["versionId"]
        var action = Authorizer.Action(operation, hasVersion: version != nil)
        let user = request.sender.user
        if action.authority == .allUsers || action.authority == .authenticatedUsers {
            try Authorizer.authorize(user, action, on: .service)
            return request
        }
        try await self.checkExpectedOwner(request)
        try await self.checkIsNoOwnImport(request)
        if Authorizer.isUnrestricted(user) { return request }
        var access = await BucketAccess(
            try await self.bucket(request),
            for: user,
            credentials: self.credentials,
            mayReplicate: request.mayBeOfReplication(operation)
        )
        try request.checkIsNoFormerSource(of: access.bucket)
        if request.snapshot != nil {
            let object = request.resource.key == nil ? nil : request.object
            access = try await self.access(toSnapshotOf: access, reading: object)
        }
        // The keys of a DeleteObjects are authorized one by one, a part together with its upload.
        guard !operation.traits.contains(.authorizedByHandler) else {
            let isAnonymousDeletion = operation == .deleteObjects && user == nil
            if isAnonymousDeletion || action.authority == .bucketOwner, !access.hasPolicy {
                // Without a policy the body changes no decision, so it need not be waited for.
                try Authorizer.authorize(user, action, on: .bucket(access))
            }
            return request.with(.none, access: access)
        }
        var context = try request.policyContext(version: version, of: operation)
        if operation.writesObject, access.hasPolicy {
            try await self.describeObject(writtenBy: operation, request, to: access, in: &context)
        }
        action.further = operation.furtherActions(request, hasVersion: version != nil)
        let authorization = try Authorizer.authorize(
            user,
            action,
            on: .bucket(access, key: request.resource.key),
            context: context
        )
        let authorized = request.with(authorization, access: access)
        try await self.checkCondition(of: operation, authorized)
        return authorized
    }

    /// The source of a copy, and the access control of its bucket or snapshot; nil for root.
    func access(
        to source: CopySource,
        in bucket: (name: BucketName, snapshot: UInt64?),
        _ request: GatewayRequest
    ) async throws(S3Error) -> (name: ObjectName, access: BucketAccess?) {
        let access =
            Authorizer.isUnrestricted(request.sender.user)
            ? nil : try await self.access(toBucket: bucket.name, of: source, request)
        let name = ObjectName(request.reference(to: bucket.name), source.key, snapshot: bucket.snapshot)
        guard let access, name.snapshot != nil else { return (name, access) }
        return (name, try await self.access(toSnapshotOf: access, reading: name))
    }

    private func access(
        toBucket name: BucketName,
        of source: CopySource,
        _ request: GatewayRequest
    ) async throws(S3Error) -> BucketAccess {
        if let own = request.access, own.bucket.name == name { return own }
        var subject = request.subject
        subject.source = source
        let bucket = try await self.withS3Errors(subject) { () throws(ClusterError) in
            do throws(ClusterError) {
                return try await self.bucket(name, for: request)
            } catch {
                guard error.code == .bucketNotFound else { throw error }
                throw ClusterError(.sourceBucketNotFound)
            }
        }
        return await BucketAccess(
            bucket,
            for: request.sender.user,
            credentials: self.credentials,
            mayReplicate: request.access?.isReplicating == true
        )
    }

    /// Authorizes the deletion of one key: in a DeleteObjects, or as the source of a rename.
    ///
    /// `etag` is its condition, as the client wrote it, and `context` that of the request.
    func checkDeletion(
        of key: ObjectKey,
        version: String?,
        ifMatch etag: String?,
        request: GatewayRequest,
        context: PolicyContext
    ) throws(S3Error) {
        try request.authorize(
            .init(.deleteObject, hasVersion: version != nil),
            key: key,
            context: context.with("s3:VersionId", version).with("s3:if-match", etag)
        )
    }

    private static let ownerHeaders = ["x-amz-expected-bucket-owner", "x-amz-source-expected-bucket-owner"]

    /// Refuses the request of an import into this cluster, unless that has begun with this source.
    ///
    /// The address of an old store often goes to the cluster that replaces it (rule UP-11).
    private func checkIsNoOwnImport(_ request: GatewayRequest) async throws(S3Error) {
        guard let text = request.headers.first(ImportTarget.header),
            let name = BucketName(String(text.prefix { $0 != "/" }))
        else { return }
        let target: BucketSummary
        do throws(ClusterError) { target = try await self.store.bucket(name) } catch {
            if error.code == .bucketNotFound { return }
            throw S3Error(error, about: request.subject)
        }
        guard text == "\(ImportTarget(name, id: target.id))" else { return }
        // This cluster need not have a bucket with the name of the source, so that is read last.
        guard target.settings.upstream?.isInternal != false, try await self.bucket(request).id != target.id else {
            throw S3Error(.importFromItself)
        }
    }

    /// Throws `AccessDenied` if the request expects another bucket owner.
    private func checkExpectedOwner(_ request: GatewayRequest) async throws(S3Error) {
        for name in Self.ownerHeaders {
            guard let expected = request.headers.first(name) else { continue }
            guard expected.utf8.count == 12, expected.hasOnlyDigits else {
                throw S3Error(
                    .invalidBucketOwner,
                    "The value of the expected bucket owner parameter must be an AWS Account ID... " + "[\(expected)]"
                )
            }
            var bucket = request.bucket
            if name.hasPrefix("x-amz-source"), let text = request.headers.first("x-amz-copy-source") {
                bucket = try await self.snapshots.bucket(of: try CopySource(parsing: text)).name
            }
            let found = try await self.withS3Errors(request.subject) { () throws(ClusterError) in
                try await self.bucket(bucket, for: request)
            }
            let users = await self.credentials.users()
            guard expected == users.owner(found.settings.access.owner).account else { throw S3Error(.accessDenied) }
        }
    }

    // MARK: - ACLs of new objects

    /// What the headers say about the object that the request creates.
    func newObjectAttributes(_ request: GatewayRequest) async throws(S3Error) -> ObjectAttributes {
        ObjectAttributes(
            metadata: try MetadataHeaders.read(request.headers),
            storageClass: try StorageClass(headers: request.headers),
            tags: try TagSet.read(request.headers),
            access: try await self.newObjectAccess(request),
            lock: try request.newLock()
        )
    }

    /// Repeats the decisions about a new object for a request that has been authorized again.
    ///
    /// `access` is the ACL with which the object is being written.
    func checkNewObject(_ request: GatewayRequest, stillGets access: ACL) async throws(S3Error) {
        _ = try request.newLock()
        _ = try request.replica()
        guard try await self.newObjectAccess(request) == access else { throw RequestPermissions.outdated }
    }

    /// The ACL of the object that the request creates.
    func newObjectAccess(_ request: GatewayRequest) async throws(S3Error) -> ACL {
        var headers = try AccessHeaders.read(request.headers)
        if let asked = headers, !asked.isOnlyForOwners, request.withholdsGrant("s3:PutObjectAcl", in: .init(.putObject))
        {
            headers = nil
        }
        var list = ACL(owner: request.sender.recordID)
        let bucket: BucketSummary
        if let access = request.access {
            bucket = access.bucket
        } else if headers == nil {
            // Private to the root user.
            return list
        } else {
            bucket = try await self.bucket(request)
        }
        let settings = bucket.settings
        switch ObjectOwnership(of: settings) {
        case .enforced:
            try Self.checkEnforced(headers)
            return ACL(owner: settings.access.owner)
        case .preferred where headers == .canned("bucket-owner-full-control"):
            return ACL(owner: settings.access.owner)
        case .preferred, .writer: break
        }
        let isByPolicy =
            request.access?.isWrittenByPolicy(of: request.sender.user, context: request.authorization.context) == true
        list = try await self.list(
            headers,
            owner: isByPolicy ? settings.access.owner : list.owner,
            bucketOwner: settings.access.owner
        )
        guard !list.isBlocked(by: settings) else { throw S3Error(.accessDenied) }
        if !list.grants.isEmpty { try Self.checkGrants(of: request, context: request.authorization.context) }
        return list
    }

    /// Throws unless the sender may write an object that has grants.
    ///
    /// With a grant it could give itself, or the public, what its policy withholds.
    static func checkGrants(of request: GatewayRequest, context: PolicyContext) throws(S3Error) {
        guard let access = request.access else { return }
        let isByPolicy = access.isWrittenByPolicy(of: request.sender.user, context: context)
        guard isByPolicy || !access.rules.boundaries.isEmpty else { return }
        try request.authorize(
            .init(name: "s3:PutObjectAcl", authority: isByPolicy ? .bucketOwner : .authenticatedUsers, purpose: .grant),
            key: request.resource.key,
            context: context
        )
    }

    /// The ACL that the headers describe.
    func list(_ headers: AccessHeaders?, owner: String, bucketOwner: String?) async throws(S3Error) -> ACL {
        switch headers {
        case nil: return ACL(owner: owner)
        case .canned(let name):
            return ACL(owner: owner, grants: Self.grants(name, owner, bucketOwner))
        case .grants(let named): return try await self.list(named, owner: owner)
        }
    }

    /// The ACL of single grants; full control of the owner becomes a flag of the list.
    func list(_ named: [AccessHeaders.Named], owner: String) async throws(S3Error) -> ACL {
        guard named.count <= Limit.grants else { throw S3Error(.malformedACLError) }
        let users = try await self.users(knowing: named)
        var list = ACL(owner: owner, isOwnerLimited: true)
        for grant in named {
            let grantee = try Self.grantee(grant.name, users: users)
            if grantee == .user(owner), grant.permission == .fullControl {
                list.isOwnerLimited = false
            } else {
                list.grants.append(Grant(grantee, grant.permission))
            }
        }
        return list
    }

    /// The cached users; read again if one of the grantees is unknown.
    private func users(knowing named: [AccessHeaders.Named]) async throws(S3Error) -> UserDirectory {
        let users = await self.credentials.users()
        let isUnknown = named.contains { named in
            guard case .id(let id) = named.name else { return false }
            return id != users.root.id && users.user(id: id) == nil
        }
        guard isUnknown else { return users }
        return try await self.withS3Errors(ErrorSubject()) { () throws(ClusterError) in
            try await self.credentials.latestUsers()
        }
    }

    private static func grantee(_ name: AccessHeaders.Named.Name, users: UserDirectory) throws(S3Error) -> Grantee {
        switch name {
        case .id(let id):
            if id == users.root.id { return .user("") }
            guard id.isASCII, users.user(id: id) != nil else {
                throw .invalidArgument("Invalid id", "CanonicalUser/ID", id)
            }
            return .user(id)
        case .email(let email):
            guard let user = users.user(email: email) else {
                throw S3Error(.unresolvableGrantByEmailAddress)
            }
            return .user(user.recordID)
        case .group(GranteeGroup.allUsers): return .allUsers
        case .group(GranteeGroup.authenticated): return .authenticated
        case .group(GranteeGroup.logDelivery): return .logDelivery
        case .group(let uri): throw .invalidArgument("Invalid group uri", "Group/URI", uri)
        }
    }

    static func grants(_ canned: String, _ owner: String, _ bucketOwner: String?) -> [Grant] {
        switch canned {
        case "public-read": return [Grant(.allUsers, .read)]
        case "public-read-write": return [Grant(.allUsers, .read), Grant(.allUsers, .write)]
        case "authenticated-read": return [Grant(.authenticated, .read)]
        case "log-delivery-write":
            return [Grant(.logDelivery, .write), Grant(.logDelivery, .readAccess)]
        case "bucket-owner-read":
            guard let bucketOwner, bucketOwner != owner else { return [] }
            return [Grant(.user(bucketOwner), .read)]
        case "bucket-owner-full-control":
            guard let bucketOwner, bucketOwner != owner else { return [] }
            return [Grant(.user(bucketOwner), .fullControl)]
        default: return []
        }
    }

    /// Throws if ACLs are disabled (`BucketOwnerEnforced`) and the headers ask for another one.
    static func checkEnforced(_ headers: AccessHeaders?) throws(S3Error) {
        switch headers {
        case nil, .canned("bucket-owner-full-control"): return
        default: throw S3Error(.accessControlListNotSupported)
        }
    }

    /// Refuses a rename or a completion whose ACL is older than the bucket's public access block.
    static let checkInherited: AccessCheck = { list, settings throws(ClusterError) in
        guard list.isBlocked(by: settings), ObjectOwnership(of: settings) != .enforced else { return }
        let message = "The object would have a public ACL, and the bucket blocks those."
        throw ClusterError(.preconditionFailed, cause: S3Error(.accessDenied, message))
    }
}

extension AccessHeaders {
    /// Whether the ACL is a canned one that gives access only to the owners of the object and of its bucket.
    fileprivate var isOnlyForOwners: Bool {
        ["private", "bucket-owner-read", "bucket-owner-full-control"].contains { self == .canned($0) }
    }
}

extension GatewayRequest {
    /// See ``BucketAccess/withholdsGrant(_:in:of:key:context:)``.
    func withholdsGrant(_ grant: String, in action: Authorizer.Action) -> Bool {
        self.access?.withholdsGrant(
            grant,
            in: action,
            of: self.sender.user,
            key: self.resource.key,
            context: self.authorization.context
        ) == true
    }
}
