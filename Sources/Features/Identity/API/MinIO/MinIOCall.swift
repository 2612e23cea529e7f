import AccessPolicy
import AdminAPI
import AdminCore
import CommandSupport
import Coordinator
import FoundationEssentials
import HTTPServer
import S3Gateway
import S3Protocol
import StoreModel

/// Executes one command of `mc admin`; each method returns the body of the response, or nil for an empty body.
package struct MinIOCall {
    /// MinIO's further built-in policies, which are stored on their first use; they give no administration here.
    private static let furtherPolicies = [
        "consoleAdmin": StoredPolicy(StoredPolicy.readWrite.text, isOfMinIO: true),
        "diagnostics": StoredPolicy(
            #"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["admin:ServerInfo"]}]}"#,
            isOfMinIO: true
        ),
    ]

    let request: MinIOAdminRequest
    /// The body of the request, decrypted.
    var body: [UInt8]
    var event: AuditEvent
    let feature: IdentityFeature

    var access: NodeAccess { self.feature.access }

    init(_ request: MinIOAdminRequest, of feature: IdentityFeature) {
        self.request = request
        self.body = request.body
        self.feature = feature
        self.event = AuditEvent("mc" + request.command.drop { $0 != " " }, from: request.client)
        self.event.actor = request.user
        self.event.target =
            ["accessKey", "name", "userOrGroup", "group", "bucket"].compactMap { request.target[$0] }.first ?? ""
    }

    subscript(parameter: String) -> String { self.request.target[parameter] ?? "" }

    /// All values of a parameter that may be repeated.
    func values(of parameter: String) -> [String] {
        self.request.target.query.filter { $0.name == parameter }.map(\.value)
    }

    /// The identities with a record for each user but root, and with all policies that MinIO has built in.
    func identities() async throws -> Identities {
        var identities = try await self.feature.allIdentities().identities
        identities.policies.merge(Self.furtherPolicies) { stored, _ in stored }
        return identities
    }

    func fields() throws(AdminError) -> JSONValue {
        guard let fields = JSONValue(object: self.body) else {
            throw AdminError(.invalid, "the body is no JSON object")
        }
        return fields
    }

    /// Answers `mc admin info` with this node only; init scripts wait for this answer before they continue.
    func info() async throws -> JSONValue? {
        _ = try await self.access.store.accessKeys()
        let server: [String: JSONValue] = [
            "state": .text("online"), "endpoint": .text("triolet"), "version": .text(ProductVersion.text),
        ]
        return .object(["mode": .text("online"), "servers": .list([.object(server)])])
    }

    // MARK: Users and groups

    /// Creates a user with one key, whose id is the user's name, as in MinIO.
    ///
    /// A repeated call replaces the secret and the status.
    func addUser() async throws -> JSONValue? {
        let name = self["accessKey"]
        let fields = try self.fields()
        try AdminError.require(name != KeyUser.root.name, "user name (root is the user of the root key)")
        var record = try await self.access.store.accessKeys()
        let old = record.keys.first { $0.id == name && $0.user.name == name }
        record.keys.removeAll { $0 == old }
        var key = try KeyRoster(self.access.settings, record).newKey(
            KeyRequest(user: name),
            generated: (name, Secret(fields["secretKey"]?.text ?? "")),
            isOfMinIO: true
        )
        key.expiry = old?.expiry
        key.policy = old?.policy
        let unchanged = old?.secret == key.secret ? old?.created : nil
        let stored = try await self.access.store.protected(key)
        try await self.access.change { editor in
            var user = IdentityDocument.User(name: name)
            user.disabled = fields["status"]?.text == "disabled"
            user.createsBuckets = editor.roster.hasUser(named: name) ? nil : false
            user.minio = editor.roster.hasUser(named: name) ? nil : true
            try editor.set(user)
            // If the access key already exists with the same secret, keep the stored key. Replacing it would end the
            // user's sessions each time a setup script repeats this request.
            if editor.keys.contains(where: { $0.id == name && $0.created == unchanged }) { return }
            editor.keys.removeAll { $0.id == name && $0.user.name == name }
            var key = stored
            // The record of a new user has got its id only now.
            if !editor.settings.users.contains(where: { $0.user.name == name }) {
                key.user = try editor.existingUser(name).user
            }
            editor.add(key)
        }
        return nil
    }

    func userInfo() async throws -> JSONValue? {
        let record = try await self.access.store.accessKeys()
        let user = try IdentityEditor(record, settings: self.access.settings).existingUser(self["accessKey"])
        return Self.description(of: user, in: record.identities)
    }

    func listUsers() async throws -> JSONValue? {
        let identities = try await self.identities()
        return .object(identities.users.mapValues { Self.description(of: $0, in: identities) })
    }

    private static func description(of user: UserRecord, in identities: Identities) -> JSONValue {
        .object([
            "policyName": .text(user.policies.joined(separator: ",")),
            "status": .text(user.isDisabled ? "disabled" : "enabled"),
            "memberOf": JSONValue(identities.groups(of: user.user.name).map(\.key)),
        ])
    }

    func listGroups() async throws -> JSONValue? {
        JSONValue(try await self.identities().groups.sortedByName.map(\.key))
    }

    /// Deletes a user with its keys, a group without members, or a policy that is not attached.
    func delete(_ name: String, of kind: IdentityKind) async throws -> JSONValue? {
        try await self.access.change { editor in
            if kind == .groups, editor.identities.groups[name]?.members.isEmpty == false {
                throw MinIOAdapter.Refusal(
                    code: "XMinioAdminGroupNotEmpty",
                    message: "The specified group is not empty - cannot remove it."
                )
            }
            // As in MinIO, the deletion of an absent policy succeeds.
            if kind == .policies, editor.identities.allPolicies[name] == nil { return }
            try editor.delete(name, of: kind)
        }
        return nil
    }

    /// Describes a group; `mc admin user info` requests this for each group of the user.
    func groupInfo() async throws -> JSONValue? {
        let name = self["group"]
        guard let group = try await self.access.store.accessKeys().identities.groups[name] else {
            throw AdminError.absent(name, of: .groups)
        }
        return .object([
            "name": .text(name),
            "status": .text(group.isDisabled ? "disabled" : "enabled"),
            "members": JSONValue(group.members),
            "policy": .text(group.policies.joined(separator: ",")),
        ])
    }

    mutating func setStatus(of name: String, _ kind: IdentityKind) async throws -> JSONValue? {
        guard ["enabled", "disabled"].contains(self["status"]) else {
            throw AdminError(.invalid, "invalid status (valid: enabled, disabled)")
        }
        try await self.apply(IdentityPatch(disabled: self["status"] == "disabled"), to: name, of: kind)
        return nil
    }

    mutating func changeMembers() async throws -> JSONValue? {
        let fields = try self.fields()
        let members = fields["members"]?.texts ?? []
        let isRemoving = fields["isRemove"] == .flag(true)
        let name = fields["group"]?.text ?? ""
        self.event.target = name
        guard !isRemoving || !members.isEmpty else { return try await self.delete(name, of: .groups) }
        let patch = isRemoving ? IdentityPatch(removeMembers: members) : IdentityPatch(addMembers: members)
        try await self.apply(patch, to: name, of: .groups)
        return nil
    }

    // MARK: Policies

    mutating func addPolicy() async throws -> JSONValue? {
        var policy = IdentityDocument.Policy(name: self["name"], document: String(decoding: self.body, as: UTF8.self))
        policy.minio = true
        try await self.feature.set(IdentityDocument(policies: [policy]))
        self.event.detail = policy.document
        return nil
    }

    func policyInfo() async throws -> JSONValue? {
        let name = self["name"]
        guard let policy = try await self.identities().policies[name],
            let document = JSONValue(object: Array(policy.text.utf8))
        else { throw AdminError.absent(name, of: .policies) }
        return self["v"] == "2" ? .object(["PolicyName": .text(name), "Policy": document]) : document
    }

    func listPolicies() async throws -> JSONValue? {
        .object(try await self.identities().policies.compactMapValues { JSONValue(object: Array($0.text.utf8)) })
    }

    /// Lists the policies of the named users and groups, and the holders of the named policies, or of all.
    func policyEntities() async throws -> JSONValue? {
        let identities = try await self.identities()
        let users = Set(self.values(of: "user"))
        let groups = Set(self.values(of: "group"))
        let policies = Set(self.values(of: "policy"))
        func mappings(of groups: [(key: String, value: GroupRecord)]) -> [JSONValue] {
            groups.filter { !$0.value.policies.isEmpty }.map {
                .object(["group": .text($0.key), "policies": JSONValue($0.value.policies)])
            }
        }
        let ofUsers: [JSONValue] = identities.users.sortedByName.filter { users.contains($0.key) }.compactMap {
            name,
            user in
            let inherited = mappings(of: identities.groups(of: name))
            guard !user.policies.isEmpty || !inherited.isEmpty else { return nil }
            return .object([
                "user": .text(name), "policies": JSONValue(user.policies), "memberOfMappings": .list(inherited),
            ])
        }
        var holders: [String: (users: [String], groups: [String])] = [:]
        for (name, user) in identities.users.sortedByName {
            for policy in user.policies { holders[policy, default: ([], [])].users.append(name) }
        }
        for (name, group) in identities.groups.sortedByName {
            for policy in group.policies { holders[policy, default: ([], [])].groups.append(name) }
        }
        let isForAll = users.isEmpty && groups.isEmpty && policies.isEmpty
        let ofPolicies: [JSONValue] = holders.sortedByName.filter { isForAll || policies.contains($0.key) }.map {
            .object(["policy": .text($0.key), "users": JSONValue($0.value.users), "groups": JSONValue($0.value.groups)])
        }
        return .object([
            "timestamp": .text(Date().ISO8601Format()),
            "userMappings": .list(ofUsers),
            "groupMappings": .list(mappings(of: identities.groups.sortedByName.filter { groups.contains($0.key) })),
            "policyMappings": .list(ofPolicies),
        ])
    }

    mutating func changePolicies(isAttaching: Bool) async throws -> JSONValue? {
        let fields = try self.fields()
        let names = fields["policies"]?.texts ?? []
        let group = fields["group"]?.text?.unlessEmpty
        let before = try await self.apply(
            isAttaching ? IdentityPatch(attach: names) : IdentityPatch(detach: names),
            to: group ?? fields["user"]?.text ?? "",
            of: group == nil ? .users : .groups
        )
        let changed = names.filter { before.contains($0) != isAttaching }
        guard !changed.isEmpty else {
            throw MinIOAdapter.Refusal(
                code: "XMinioAdminPolicyChangeAlreadyApplied",
                message: "The specified policy change is already in effect."
            )
        }
        return .object([
            isAttaching ? "policiesAttached" : "policiesDetached": JSONValue(changed),
            "updatedAt": .text(Date().ISO8601Format()),
        ])
    }

    mutating func replacePolicies() async throws -> JSONValue? {
        try await self.apply(
            IdentityPatch(attach: self["policyName"].split(separator: ",").map(String.init)),
            to: self["userOrGroup"],
            of: self["isGroup"] == "true" ? .groups : .users,
            detachesAll: true
        )
        return nil
    }

    /// Changes the policies, the members or the status of a user or a group.
    ///
    /// - Returns: the policies that were attached before.
    @discardableResult
    private mutating func apply(
        _ patch: IdentityPatch,
        to name: String,
        of kind: IdentityKind,
        detachesAll: Bool = false
    ) async throws -> [String] {
        @Sendable func attached(in identities: Identities) -> [String] {
            (kind == .users ? identities.users[name]?.policies : identities.groups[name]?.policies) ?? []
        }
        self.event.target = "\(kind)/\(name)"
        self.event.detail = String(decoding: try AdminJSON.encode(patch), as: UTF8.self)
        let old = try await self.access.change { editor in
            var patch = patch
            // As in MinIO, detaching a policy that a user has only through a group changes nothing.
            let own = attached(in: editor.identities)
            patch.detach = patch.detach?.filter { own.contains($0) || editor.identities.allPolicies[$0] == nil }
            if detachesAll { patch.detach = own }
            for name in patch.attach ?? [] where editor.identities.policies[name] == nil {
                if let policy = Self.furtherPolicies[name] { try editor.set(policy, named: name) }
            }
            try editor.apply(patch, to: name, of: kind)
        }
        return attached(in: old.identities)
    }
}

extension JSONValue {
    fileprivate init(_ texts: [String]) { self = .list(texts.map(Self.text)) }
}

extension Identities {
    /// The groups of a user, sorted by name.
    fileprivate func groups(of user: String) -> [(key: String, value: GroupRecord)] {
        self.groups.filter { $0.value.members.contains(user) }.sortedByName
    }
}
