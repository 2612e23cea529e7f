import AccessPolicy
import ObjectStore
import S3Protocol
import StoreModel

/// Builds the access control lists (ACLs) of new buckets and objects.
extension AccessControl {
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
        // Private to the root user, for which no bucket has been read.
        if request.access == nil, headers == nil { return ACL(owner: request.sender.recordID) }
        let settings = try await self.bucket(request).settings
        if self.ignoresACLs(under: settings), headers?.isOnlyForOwners == false { headers = nil }
        let owner = settings.access.owner
        switch ObjectOwnership(of: settings) {
        case .enforced:
            guard headers?.isOnlyForOwners != false else { throw Self.disabled }
            return ACL(owner: owner)
        case .preferred where headers == .canned("bucket-owner-full-control"): return ACL(owner: owner)
        case .preferred, .writer: break
        }
        let context = request.authorization.context
        let isForOwner = request.access?.writesForOwner(request.sender.user, context: context) == true
        let list = try await self.list(headers, owner: isForOwner ? owner : request.sender.recordID, bucketOwner: owner)
        guard !list.isBlocked(by: settings) else { throw Self.blocked }
        try Self.checkGrants(in: list, of: request, context: context)
        return list
    }

    /// Whether ``S3Settings/ignoresACLs`` applies to a bucket: its owner has not enabled ACLs by an ownership.
    func ignoresACLs(under settings: BucketSettings) -> Bool {
        self.settings.ignoresACLs && (settings[.ownershipControls] == nil || ObjectOwnership(of: settings) == .enforced)
    }

    /// The error for grants in a bucket with `BucketOwnerEnforced`.
    static let disabled = S3Error(
        .accessControlListNotSupported,
        "The bucket does not allow ACLs. Send none or private, and give access by a bucket policy."
    )

    /// The error for a public ACL in a bucket with `BlockPublicAcls`.
    static let blocked = S3Error(
        .accessDenied,
        "The ACL is public, and the bucket's public access block refuses those."
    )

    /// Throws unless the sender may write an object that has the grants of `list`.
    ///
    /// With a grant it could give itself, or the public, what its policy withholds.
    static func checkGrants(in list: ACL, of request: GatewayRequest, context: PolicyContext) throws(S3Error) {
        guard !list.grants.isEmpty, let access = request.access else { return }
        let user = request.sender.user
        let needsAllow =
            access.writesForOwner(user, context: context)
            || !access.isOwned(by: user) && !access.isWritableByACL(for: user)
                && list.grants.contains { $0.grantee != .user(access.owner) }
        guard needsAllow || !access.rules.boundaries.isEmpty else { return }
        try request.authorize(
            .init(name: "s3:PutObjectAcl", authority: needsAllow ? .bucketOwner : .authenticatedUsers, purpose: .grant),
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
        guard named.count <= Limit.grants else {
            throw .tooMany("grants", atMost: Limit.grants, code: .malformedACLError)
        }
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

    /// Refuses a Deny that names an existing user with the wrong account, and so would not bind that user.
    func checkAccounts(of denied: [(name: String, account: String)]) async throws(S3Error) {
        guard !denied.isEmpty else { return }
        let users = try await self.withS3Errors(ErrorSubject()) { () throws(ClusterError) in
            try await self.credentials.latestUsers()
        }
        let accounts = Dictionary(grouping: users.byID.values) { ExactText($0.displayName) }
        for (name, account) in denied
        where accounts[ExactText(name)]?.contains(where: { $0.account == account }) == false {
            throw S3Error(
                .malformedPolicy,
                "Invalid principal in policy: the user \(name) has another account "
                    + "(leave it out: arn:aws:iam:::user/NAME)"
            )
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

    /// Refuses a rename or a completion whose ACL is older than the bucket's public access block.
    static let checkInherited: AccessCheck = { list, settings throws(ClusterError) in
        guard list.isBlocked(by: settings), ObjectOwnership(of: settings) != .enforced else { return }
        throw ClusterError(.preconditionFailed, cause: AccessControl.blocked)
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
