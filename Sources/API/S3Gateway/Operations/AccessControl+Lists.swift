import NIOHTTP1
import ObjectStore
import S3Protocol
import StoreModel

extension AccessControl {
    private static let instance = "http://www.w3.org/2001/XMLSchema-instance"
    /// Longest AccessControlPolicy document, in bytes: 100 grants.
    private static let bytesMax = 64 << 10

    func acl(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let list: ACL
        if request.resource.key == nil {
            list = try await self.bucket(request).settings.access
        } else {
            let summary = try await self.openedObject(request, permission: .readAccess).summary
            // The authorization of the root user knows nothing of the bucket's ownership.
            let settings = try await self.bucket(request).settings
            list = summary.access.effective(
                enforcedOwner: ObjectOwnership(of: settings) == .enforced ? settings.access.owner : nil
            )
        }
        return .xml(Self.document(list, users: await self.credentials.users()))
    }

    func setACL(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let headers = try AccessHeaders.read(request.headers)
        let body = try await request.wholeBody(bytesMax: Self.bytesMax)
        // A policy has judged the headers, so the list of a body must not take effect instead.
        guard headers == nil || body.isEmpty else { throw S3Error(.unexpectedContent) }
        let settings = try await self.bucket(request).settings
        let isEnforced = ObjectOwnership(of: settings) == .enforced
        var owner = settings.access.owner
        var opened: ObjectSummary?
        if request.resource.key != nil {
            opened = try await self.openedObject(request, permission: .writeAccess).summary
            if !isEnforced { owner = opened?.access.owner ?? owner }
        }
        let list: ACL
        if body.isEmpty {
            guard let headers else { throw Self.missingList }
            list = try await self.list(headers, owner: owner, bucketOwner: settings.access.owner)
        } else {
            list = try await self.list(parsing: body, owner: owner)
        }
        let isPrivate = list == ACL(owner: owner)
        guard isPrivate || !isEnforced else { throw Self.disabled }
        if let opened, !isPrivate {
            var authorization = request.authorization
            authorization.confirmsPrivacy = false
            try authorization.check(.writeAccess, on: opened)
        }
        guard !list.isBlocked(by: settings) else { throw Self.blocked }
        let version = try request.version()
        let action = Authorizer.Action(
            request.resource.key == nil ? .putBucketAcl : .putObjectAcl,
            hasVersion: version != nil
        )
        if !list.grants.isEmpty, request.withholdsGrant(action.name, in: action) {
            throw S3Error(.accessDenied, "A policy from MinIO allows no grants, unless it names \(action.name).")
        }
        try await self.withS3Errors(request.subject) { [opened] () throws(ClusterError) in
            guard request.resource.key == nil else {
                _ = try await self.store.edit(request.object, version, .access(list), ifStill: opened?.version)
                return
            }
            try await self.store.set(.access(list), of: request.authorizedBucket)
        }
        return .empty(.ok)
    }

    private static let missingList = S3Error(.missingSecurityHeader, nil, [.init("MissingHeaderName", "x-amz-acl")])

    private func list(parsing body: [UInt8], owner: String) async throws(S3Error) -> ACL {
        let policy = try XMLNode(parsing: body)
        guard policy.name == "AccessControlPolicy",
            let list = policy.children.first(where: { $0.name == "AccessControlList" })
        else { throw S3Error(.malformedACLError) }
        guard let claimed = policy.children.first(where: { $0.name == "Owner" }) else {
            throw S3Error(.malformedACLError)
        }
        let users = await self.credentials.users()
        if let id = claimed["ID"], id != users.owner(owner).id {
            guard users.user(id: id) != nil else {
                throw .invalidArgument("Invalid id", "CanonicalUser/ID", id)
            }
            throw S3Error(.accessDenied)
        }
        var named: [AccessHeaders.Named] = []
        for grant in list.children {
            guard grant.name == "Grant", let grantee = grant.children.first(where: { $0.name == "Grantee" }),
                let permission = grant["Permission"].flatMap(Permission.init(name:))
            else { throw S3Error(.malformedACLError) }
            let name: AccessHeaders.Named.Name
            if let id = grantee["ID"] {
                name = .id(id)
            } else if let uri = grantee["URI"] {
                name = .group(uri)
            } else if let email = grantee["EmailAddress"] {
                name = .email(email)
            } else {
                throw S3Error(.malformedACLError)
            }
            named.append(AccessHeaders.Named(name: name, permission: permission))
        }
        return try await self.list(named, owner: owner)
    }

    private static func document(_ list: ACL, users: UserDirectory) -> [UInt8] {
        var grants = list.grants
        // Last, as in Ceph; S3 guarantees no order.
        if !list.isOwnerLimited { grants.append(Grant(.user(list.owner), .fullControl)) }
        return XMLWriter.document("AccessControlPolicy") { writer in
            writer.owner(users.owner(list.owner))
            writer.element("AccessControlList") { writer in
                for grant in grants {
                    writer.element("Grant") { writer in
                        Self.write(grant.grantee, users: users, into: &writer)
                        writer.element("Permission", grant.permission.name)
                    }
                }
            }
        }
    }

    private static func write(_ grantee: Grantee, users: UserDirectory, into writer: inout XMLWriter) {
        let isUser = if case .user = grantee { true } else { false }
        writer.element(
            "Grantee",
            attributes: [("xmlns:xsi", Self.instance), ("xsi:type", isUser ? "CanonicalUser" : "Group")]
        ) { writer in
            switch grantee {
            case .user(let id):
                let owner = users.owner(id)
                writer.element("ID", owner.id)
                writer.element("DisplayName", owner.displayName)
            case .allUsers: writer.element("URI", GranteeGroup.allUsers)
            case .authenticated: writer.element("URI", GranteeGroup.authenticated)
            case .logDelivery: writer.element("URI", GranteeGroup.logDelivery)
            }
        }
    }
}

extension Permission {
    private static let names: [Permission: String] = [
        .read: "READ", .write: "WRITE", .readAccess: "READ_ACP", .writeAccess: "WRITE_ACP",
        .fullControl: "FULL_CONTROL",
    ]

    /// The name in XML documents.
    var name: String { Self.names[self] ?? "" }

    init?(name: String) {
        guard let found = Self.names.first(where: { $0.value == name }) else { return nil }
        self = found.key
    }
}
