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

/// The commands on service accounts, which are the stored keys whose id is not the name of their user.
extension MinIOCall {
    /// The expiry, in seconds since 1970, of an imported key whose restrictions could not be read.
    ///
    /// No command changes such a key, because it could then do more than it could in MinIO.
    package static let expiryOfUnreadKey: UInt64 = 1

    private static let blankPolicies: [JSONValue] = [
        .object([:]), .object(["Version": .text(""), "Statement": .null]),
    ]

    /// Terraform's provider compares the whole message.
    private static let absentAccount = MinIOAdapter.Refusal(
        code: "XMinioAdminServiceAccountNotFound",
        message: "The specified service account is not found (Specified service account does not exist)",
        status: 404
    )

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
        request.policy = Self.policy(fields["policy"])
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

    /// Changes the fields that the request has; a new secret or status ends the key's sessions.
    mutating func updateServiceAccount() async throws -> JSONValue? {
        let fields = try self.fields()
        func text(_ name: String) -> String? { fields[name]?.text?.unlessEmpty }
        let old = try await self.serviceAccount()
        let secret = text("newSecretKey") ?? old.secret.revealed
        let label = text("newName") ?? old.label
        try AdminError.require(AccessKey.isSecret(secret), "secret key (valid: 8 to 128 bytes)")
        try AdminError.require(AccessKey.isLabel(label), "name (valid: 1 to 128 bytes)")
        try AdminError.require(
            [nil, "on", "off", "enabled", "disabled"].contains(text("newStatus")),
            "status (valid: on, off)"
        )
        guard old.expiry != Self.expiryOfUnreadKey else {
            throw AdminError(
                .conflict,
                "the import could not read the restrictions of \(old.id): delete the key, and create it again"
            )
        }
        var key = AccessKey(id: old.id, secret: SecretText(secret), user: old.user, label: label)
        key.isDisabled = text("newStatus").map { $0 == "off" || $0 == "disabled" } ?? old.isDisabled
        // Otherwise the key gets a new time of creation, which ends its sessions.
        if key.secret == old.secret, key.isDisabled == old.isDisabled { key.created = old.created }
        key.expiry = try text("newExpiration").map { try Self.expiry(.text($0)) } ?? old.expiry
        try AdminError.require(key.expiry ?? 0 <= UInt32.max, "expiration (valid: before 2106)")
        key.policy = old.policy
        if let policy = Self.policy(fields["newPolicy"]) {
            // With a blank policy MinIO's clients ask for the user's permissions again.
            let isBlank = Self.blankPolicies.contains(JSONValue(object: Array(policy.utf8)) ?? .null)
            key.policy = isBlank ? nil : try StoredPolicy(checking: policy, isOfMinIO: true)
        }
        let stored = try await self.access.store.protected(key)
        try await self.access.change { editor in
            guard
                let index = editor.keys.firstIndex(where: {
                    ($0.id, $0.created, $0.expiry, $0.policy) == (old.id, old.created, old.expiry, old.policy)
                })
            else { throw AdminError(.conflict, "\(old.id) has changed meanwhile: repeat the command") }
            editor.keys[index] = stored
        }
        return nil
    }

    func deleteServiceAccount() async throws -> JSONValue? {
        let id = self["accessKey"]
        try await self.access.change { editor in
            guard let index = editor.keys.firstIndex(where: { $0.id == id && $0.isServiceAccount }) else {
                throw Self.absentAccount
            }
            editor.keys.remove(at: index)
        }
        return nil
    }

    func serviceAccountInfo() async throws -> JSONValue? { self.description(of: try await self.serviceAccount()) }

    /// Lists the service accounts of one user, by default those of root.
    func listServiceAccounts() async throws -> JSONValue? {
        let user = self["user"].unlessEmpty ?? self.access.settings.rootKey
        let accounts = self.serviceAccounts(in: try await self.access.store.accessKeys())
        return .object(["accounts": .list(accounts[user] ?? [])])
    }

    /// Lists the service accounts of the named users, of all, or of root; sessions are not stored, and so not listed.
    func listAccessKeys() async throws -> JSONValue? {
        let (identities, record) = try await self.feature.allIdentities()
        let accounts = self.serviceAccounts(in: record)
        let known = Set(identities.users.keys).union([self.access.settings.rootKey])
        let named = self.values(of: "users")
        let users =
            self["all"] == "true" ? known : known.intersection(named.isEmpty ? [self.access.settings.rootKey] : named)
        let lists = users.map { user in
            let keys = ["sts-only", "users-only"].contains(self["listType"]) ? [] : accounts[user] ?? []
            return (user, JSONValue.object(["serviceAccounts": .list(keys), "stsKeys": .list([])]))
        }
        return .object(Dictionary(uniqueKeysWithValues: lists))
    }

    private func serviceAccount() async throws -> AccessKey {
        let id = self["accessKey"]
        guard
            let key = try await self.access.store.accessKeys().keys.first(where: { $0.id == id && $0.isServiceAccount })
        else { throw Self.absentAccount }
        return key
    }

    /// The descriptions of all service accounts, by the name that MinIO has for their user.
    private func serviceAccounts(in record: AccessKeysRecord) -> [String: [JSONValue]] {
        let keys = record.keys.filter(\.isServiceAccount)
        return Dictionary(grouping: keys, by: self.parent).mapValues { $0.map(self.description) }
    }

    private func parent(of key: AccessKey) -> String {
        key.user == .root ? self.access.settings.rootKey : key.user.name
    }

    private func description(of key: AccessKey) -> JSONValue {
        .object([
            "accessKey": .text(key.id),
            "parentUser": .text(self.parent(of: key)),
            "userType": .text("Service Account"),
            "userProvider": .text("builtin"),
            "accountStatus": .text(key.isDisabled ? "off" : "on"),
            "impliedPolicy": .flag(key.policy == nil),
            "policy": .text(key.policy?.text ?? ""),
            "name": .text(key.label),
            "expiration": Self.time(key.expiry),
        ])
    }

    /// The text of a policy, which clients send as a JSON object or as a string; nil if there is none.
    private static func policy(_ value: JSONValue?) -> String? {
        guard let value, value != .null else { return nil }
        return value.text ?? String(decoding: value.encoded ?? [], as: UTF8.self)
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

extension AccessKey {
    fileprivate var isServiceAccount: Bool { self.user == .root || self.id != self.user.name }
}
