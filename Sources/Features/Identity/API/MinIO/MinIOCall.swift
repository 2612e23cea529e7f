import AccessPolicy
package import AdminAPI
import AdminCore
import CommandSupport
import Coordinator
import FoundationEssentials
import HTTPServer
import S3Gateway
package import S3Protocol
import StoreModel

/// Executes one command of `mc admin`; each method returns the body of the response, or nil for an empty body.
package struct MinIOCall {
    /// The name of MinIO's built-in policy for administrators; here it grants only permissions of S3.
    private static let adminPolicy = "consoleAdmin"

    let request: MinIOAdminRequest
    /// The body of the request, decrypted.
    var body: [UInt8]
    var event: AuditEvent
    private let feature: IdentityFeature

    private var access: NodeAccess { self.feature.access }

    init(_ request: MinIOAdminRequest, of feature: IdentityFeature) {
        self.request = request
        self.body = request.body
        self.feature = feature
        self.event = AuditEvent("mc" + request.command.drop { $0 != " " }, from: request.client)
        self.event.actor = request.user
        self.event.target = ["accessKey", "name", "userOrGroup"].compactMap { request.target[$0] }.first ?? ""
    }

    private subscript(parameter: String) -> String { self.request.target[parameter] ?? "" }

    private func fields() throws(AdminError) -> JSONValue {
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
        var record = try await self.access.store.accessKeys()
        let old = record.keys.first { $0.id == name && $0.user.name == name }
        record.keys.removeAll { $0 == old }
        var key = try KeyRoster(self.access.settings, record).newKey(
            KeyRequest(user: name),
            generated: (name, Secret(fields["secretKey"]?.text ?? ""))
        )
        key.expiry = old?.expiry
        key.policy = old?.policy
        let unchanged = old?.secret == key.secret ? old?.created : nil
        let stored = try await self.access.store.protected(key)
        try await self.access.change { editor in
            var user = IdentityDocument.User(name: name)
            user.disabled = fields["status"]?.text == "disabled"
            user.createsBuckets = editor.roster.hasUser(named: name) ? nil : false
            try editor.set(user)
            // If the access key already exists with the same secret, keep the stored key. Replacing it would end the
            // user's sessions each time a setup script repeats this request.
            if editor.keys.contains(where: { $0.id == name && $0.created == unchanged }) { return }
            editor.keys.removeAll { $0.id == name && $0.user.name == name }
            editor.keys.append(stored)
        }
        return nil
    }

    func userInfo() async throws -> JSONValue? {
        let record = try await self.access.store.accessKeys()
        let user = try IdentityEditor(record, settings: self.access.settings).existingUser(self["accessKey"])
        let groups = record.identities.groups.sortedByName.filter {
            $0.value.members.contains(user.user.name)
        }
        return .object([
            "policyName": .text(user.policies.joined(separator: ",")),
            "status": .text(user.isDisabled ? "disabled" : "enabled"),
            "memberOf": .list(groups.map { .text($0.key) }),
        ])
    }

    /// Describes a group; `mc admin user info` requests this for each group of the user.
    func groupInfo() async throws -> JSONValue? {
        let name = self["group"]
        guard let group = try await self.access.store.accessKeys().identities.groups[name] else {
            throw AdminError.absent(name, of: .groups)
        }
        return .object([
            "name": .text(name),
            "status": .text("enabled"),
            "members": .list(group.members.map { .text($0) }),
            "policy": .text(group.policies.joined(separator: ",")),
        ])
    }

    mutating func setStatus() async throws -> JSONValue? {
        guard ["enabled", "disabled"].contains(self["status"]) else {
            throw AdminError(.invalid, "invalid status (valid: enabled, disabled)")
        }
        try await self.apply(IdentityPatch(disabled: self["status"] == "disabled"), to: self["accessKey"], of: .users)
        return nil
    }

    mutating func changeMembers() async throws -> JSONValue? {
        let fields = try self.fields()
        let members = fields["members"]?.texts ?? []
        let isRemoving = fields["isRemove"] == .flag(true)
        guard !isRemoving || !members.isEmpty else {
            throw S3Error(.notImplemented, "Use `triolet group delete` on a node.")
        }
        let patch = isRemoving ? IdentityPatch(removeMembers: members) : IdentityPatch(addMembers: members)
        try await self.apply(patch, to: fields["group"]?.text ?? "", of: .groups)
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
        guard let policy = try await self.access.store.accessKeys().identities.allPolicies[name],
            let document = JSONValue(object: Array(policy.text.utf8))
        else { throw AdminError.absent(name, of: .policies) }
        return self["v"] == "2" ? .object(["PolicyName": .text(name), "Policy": document]) : document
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
            isAttaching ? "policiesAttached" : "policiesDetached": .list(changed.map { .text($0) }),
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
            if detachesAll { patch.detach = attached(in: editor.identities) }
            if patch.attach?.contains(Self.adminPolicy) == true, editor.identities.policies[Self.adminPolicy] == nil {
                try editor.set(.readWrite, named: Self.adminPolicy)
            }
            try editor.apply(patch, to: name, of: kind)
        }
        return attached(in: old.identities)
    }

    // MARK: Service accounts

    mutating func addServiceAccount() async throws -> JSONValue? {
        let fields = try self.fields()
        func text(_ name: String) -> String? { fields[name]?.text?.unlessEmpty }
        let rootKey = self.access.settings.rootKey
        let user = text("targetUser") ?? rootKey
        self.event.target = user
        var request = KeyRequest(
            user: user == rootKey ? KeyUser.root.name : user,
            name: text("name"),
            accessKey: text("accessKey") ?? AccessKey.randomID(),
            secretKey: text("secretKey") ?? SecretFile.random(40).text
        )
        request.expires = try Self.expiry(fields["expiration"] ?? .null)
        if let policy = fields["policy"], policy != .null {
            request.policy = policy.text ?? String(decoding: policy.encoded ?? [], as: UTF8.self)
        }
        let new = try await self.access.createKey(request, isOfMinIO: true)
        self.event.accessKey = new.key.id
        self.event.detail = String(decoding: try AdminJSON.encode(request.withoutSecrets), as: UTF8.self)
        return .object([
            "credentials": .object([
                "accessKey": .text(new.key.id), "secretKey": .text(new.secretKey),
                "expiration": Self.time(new.key.expires),
            ])
        ])
    }

    func serviceAccountInfo() async throws -> JSONValue? {
        let id = self["accessKey"]
        guard
            let key = try await self.access.store.accessKeys().keys.first(where: {
                $0.id == id && $0.user.name != id
            })
        else {
            throw MinIOAdapter.Refusal(
                code: "XMinioAdminServiceAccountNotFound",
                message: "The specified service account is not found.",
                status: 404
            )
        }
        return .object([
            "parentUser": .text(key.user == .root ? self.access.settings.rootKey : key.user.name),
            "accountStatus": .text("on"),
            "impliedPolicy": .flag(key.policy == nil),
            "policy": .text(key.policy?.text ?? ""),
            "name": .text(key.label),
            "expiration": Self.time(key.expiry),
        ])
    }

    /// Parses an expiry as seconds since 1970; nil for no expiry, for which MinIO's clients send 1970 or an earlier
    /// time.
    package static func expiry(_ value: JSONValue) throws(AdminError) -> UInt64? {
        guard value != .null else { return nil }
        guard let text = value.text, let date = try? Date(text.replacing(/\.\d+/, with: ""), strategy: .iso8601) else {
            throw AdminError(.invalid, "invalid expiration (expected 2027-01-05T00:00:00Z)")
        }
        return date.timeIntervalSince1970 > 0 ? UInt64(date.timeIntervalSince1970) : nil
    }

    private static func time(_ seconds: UInt64?) -> JSONValue {
        .text(CalendarTime(seconds: Int64(UInt32(clamping: seconds ?? 0))).iso8601)
    }
}
