import AccessPolicy
import AdminAPI
import AdminCore
import IdentityAPI
import ObjectStore
import Platform
import S3Gateway
import S3Protocol
import StoreModel

/// Translates the users of a MinIO into keys and identities of this cluster; pure.
///
/// Invariant: no existing identity changes, and an imported key is usable only if all its restrictions were imported,
/// too. Source: docs/reference/import.md, "Users".
struct UserImport {
    /// An expiry in the distant past, which a key gets if it must not be usable.
    private static let longAgo = MinIOCall.expiryOfUnreadKey

    /// The new keys, with secrets in clear text.
    private(set) var keys: [AccessKey] = []
    /// The identities of this cluster after the import.
    private(set) var identities: Identities
    private(set) var report = UserImportReport()

    private let export: MinIOExport
    private let remote: (name: String, record: RemoteRecord)
    private let roster: KeyRoster
    private let hasTLS: Bool
    private let presentKeys: [AccessKey]
    /// The users and keys of earlier imports from this remote.
    private let importedNames: [String]
    /// Maps the name of each imported policy in MinIO to its name in this cluster.
    private var policyNames: [String: String] = [:]
    /// Maps the names of MinIO's users to the users of this cluster, including users from an earlier import.
    private var parents: [String: KeyUser] = [:]

    init(
        _ export: MinIOExport,
        from remote: (name: String, record: RemoteRecord),
        into record: AccessKeysRecord,
        settings: KeyRoster.Settings,
        otherBuckets: [BucketName],
        hasTLS: Bool
    ) {
        self.export = export
        self.hasTLS = hasTLS
        self.remote = remote
        self.roster = KeyRoster(settings, record)
        self.presentKeys = record.keys
        self.importedNames = record.imports[remote.name]?.names ?? []
        self.identities = record.identities
        for (name, document) in export.policies.sortedByName {
            self.addPolicy(name, document: document)
        }
        var groups: [String: [String]] = [:]
        for (name, group) in export.groups.sortedByName {
            let isDisabled = group["status"]?.text == "disabled"
            self.addGroup(name, isDisabled: isDisabled)
            guard !isDisabled || self.report.groups.contains(name) else {
                self.lose("The group \(name): it is disabled, and its name is taken or not valid here.")
                continue
            }
            for member in Set(group["members"]?.texts ?? []) {
                groups[member, default: []].append(name)
            }
        }
        for (name, user) in export.users.sortedByName {
            do throws(AdminError) {
                try self.addUser(name, fields: user, groups: groups[name] ?? [])
            } catch {
                self.lose("The user \(name): \(error.message).")
            }
        }
        let incomplete = Set(export.incompleteAccounts)
        for (id, account) in export.serviceAccounts.sortedByName {
            do throws(AdminError) {
                try self.addServiceAccount(id, fields: account, isComplete: !incomplete.contains(id))
            } catch {
                self.lose("The key \(id): \(error.message).")
            }
        }
        self.report.keys = self.keys.map(\.id)
        self.findReach(into: otherBuckets)
        self.findRevocations(groups: groups)
    }

    /// Finds users and keys from earlier imports that MinIO has revoked or restricted since; `groups` are by member.
    private mutating func findRevocations(groups: [String: [String]]) {
        let imported = Set(self.importedNames)
        for key in self.presentKeys
        where imported.contains(key.id) && key.expiry != Self.longAgo && !key.isDisabled
            && self.identities.users[key.user.name]?.isDisabled != true
        {
            guard let fields = self.export.users[key.id] ?? self.export.serviceAccounts[key.id],
                fields["secretKey"]?.text == key.secret.revealed, ["enabled", "on"].contains(fields["status"]?.text)
            else {
                self.report.widerRights.append(
                    "The key \(key.id) works here, but is deleted, disabled or changed in MinIO."
                )
                continue
            }
            let expiry = (try? MinIOCall.expiry(fields["expiration"] ?? .null)) ?? .max
            let policy = fields["sessionPolicy"] ?? .null
            if expiry < min(key.expiry ?? .max, UInt64(UInt32.max))
                || policy != .null && (try? self.policy(policy)) != key.policy
            {
                self.report.widerRights.append("The key \(key.id) has an earlier expiry or another policy in MinIO.")
            }
        }
        let all = self.identities.allPolicies
        for (name, user) in self.identities.users.sortedByName
        where imported.contains(name) && !user.isDisabled && self.export.users[name] != nil {
            let enabled = (groups[name] ?? []).filter { self.export.groups[$0]?["status"]?.text != "disabled" }
            let mappings = [self.export.userPolicies[name]] + enabled.map { self.export.groupPolicies[$0] }
            let theirs = Set(mappings.flatMap { self.policies(in: $0) })
            let own = Set(
                user.policies
                    + self.identities.groups.values.filter { !$0.isDisabled && $0.members.contains(name) }.flatMap(
                        \.policies
                    )
            )
            // A policy that an administrator has written here is meant to apply.
            let keepsOne = own.contains { !theirs.contains($0) && self.identities.policies[$0]?.isOfMinIO != false }
            let lacksDenial = theirs.contains { policy in
                guard let policy, let text = all[policy]?.text else { return true }
                return !own.contains(policy) && RemoteSettings.hasDenial(policy: Array(text.utf8))
            }
            if keepsOne || lacksDenial {
                self.report.widerRights.append("The user \(name) has other policies in MinIO.")
            }
        }
    }

    private mutating func lose(_ sentence: String) {
        self.report.losses.append(RemoteError.printable(sentence))
    }

    private func policy(_ document: JSONValue) throws(AdminError) -> StoredPolicy {
        let policy = try StoredPolicy(
            checking: String(decoding: document.normalized().encoded ?? [], as: UTF8.self),
            isOfMinIO: true
        )
        try policy.checkRestrictions(hasTLS: self.hasTLS)
        return policy
    }

    /// Imports a policy; if a different policy has that name here, the imported one gets the remote's name as a suffix.
    private mutating func addPolicy(_ name: String, document: JSONValue) {
        let policy: StoredPolicy
        do throws(AdminError) { policy = try self.policy(document) } catch {
            return self.lose("The policy \(name): \(error.message)")
        }
        for candidate in [name, "\(name)@\(self.remote.name)"] where KeyRoster.isFreeFormName(candidate) {
            let stored = self.identities.policies[candidate]
            if let present = stored ?? StoredPolicy.builtIn[candidate] {
                guard stored?.isOfMinIO != false,
                    JSONValue(object: Array(present.text.utf8))?.normalized() == document.normalized()
                else { continue }
            } else {
                self.identities.policies[candidate] = policy
                self.report.policies.append(candidate)
            }
            self.policyNames[name] = candidate
            return
        }
        self.lose("The policy \(name): its name is taken, or not valid here.")
    }

    /// Translates the policy names in one of MinIO's mappings to their names here, with nil for each policy that was
    /// not imported.
    private func policies(in mapping: JSONValue?) -> [String?] {
        guard let mapping else { return [] }
        guard let text = mapping["policy"]?.text else { return [nil] }
        // A mapping may name a deleted policy. MinIO ignores such a name, and so does the import.
        let names = Set(
            text.split(separator: ",").map { $0.trimmed() }.filter {
                self.export.policies[$0] != nil
            }
        )
        return names.count <= Limit.attachedPolicies ? names.sorted().map { self.policyNames[$0] } : [nil]
    }

    private mutating func addGroup(_ name: String, isDisabled: Bool) {
        guard KeyRoster.isFreeFormName(name), self.identities.groups[name] == nil else { return }
        self.identities.groups[name] = GroupRecord()
        let policies = self.policies(in: self.export.groupPolicies[name]).compactMap(\.self)
        self.identities.groups[name]?.policies = policies
        self.identities.groups[name]?.isDisabled = isDisabled
        self.report.groups.append(name)
    }

    private mutating func addUser(
        _ name: String,
        fields: JSONValue,
        groups: [String]
    ) throws(AdminError) {
        let secret = fields["secretKey"]?.text ?? ""
        if let key = self.presentKey(name, secret: secret), key.user.name == name {
            self.parents[name] = key.user
            if !self.importedNames.contains(name) {
                self.lose("The policies and groups of \(name): it exists here with the same key, and stays as it is.")
            }
            return
        }
        try self.checkIsNew(name)
        let user = try self.roster.user(named: name, isOfMinIO: true)
        guard !self.roster.hasUser(named: name),
            !self.roster.keys.contains(where: { $0.id == name })
        else {
            throw AdminError(.conflict, "a user or a key here has that name")
        }
        var own = self.policies(in: self.export.userPolicies[name])
        for group in groups {
            let policies = self.policies(in: self.export.groupPolicies[group])
            if self.report.groups.contains(group) {
                self.identities.groups[group]?.members.append(name)
                own += policies.filter { $0 == nil }
            } else {
                self.lose("The place of \(name) in the group \(group): it gets the policies instead.")
                own += policies
            }
        }
        let attached = Set(own.compactMap(\.self)).sorted()
        let isComplete = !own.contains(nil) && attached.count <= Limit.attachedPolicies
        if !isComplete {
            self.lose("The user \(name) is disabled: it would lack one of its policies.")
        }
        var record = UserRecord(user)
        record.policies = Array(attached.prefix(Limit.attachedPolicies))
        record.createsBuckets = false
        record.isOfMinIO = true
        record.isDisabled = !isComplete || fields["status"]?.text != "enabled"
        self.identities.users[name] = record
        self.parents[name] = user
        self.report.users.append(name)
        do throws(AdminError) {
            self.keys.append(try self.newKey(name, secret: secret, of: user))
        } catch {
            self.lose("The key \(name): \(error.message).")
        }
    }

    private mutating func addServiceAccount(_ id: String, fields: JSONValue, isComplete: Bool) throws(AdminError) {
        let secret = fields["secretKey"]?.text ?? ""
        guard self.presentKey(id, secret: secret) == nil else { return }
        try self.checkIsNew(id)
        let parent = fields["parent"]?.text ?? ""
        let isOfRoot = parent == self.remote.record.accessKey && self.export.users[parent] == nil
        guard let user = isOfRoot ? .root : self.parents[parent] else {
            throw AdminError(.conflict, "its user \(parent) is not taken over")
        }
        guard isComplete else {
            throw AdminError(.conflict, "there was no time to ask MinIO for its expiry: repeat the command")
        }
        var key = try self.newKey(id, secret: secret, of: user, label: fields["name"]?.text ?? "")
        key.isDisabled = fields["status"]?.text != "on"
        do throws(AdminError) {
            guard fields["claims"]?["sa-policy"]?.text != MinIOExport.unread else {
                throw AdminError(.invalid, "MinIO does not reveal its expiry.")
            }
            key.expiry = try MinIOCall.expiry(fields["expiration"] ?? .null).map {
                min($0, UInt64(UInt32.max))
            }
            let policy = fields["sessionPolicy"] ?? .null
            if policy != .null || fields["claims"]?["sa-policy"]?.text != "inherited-policy" {
                key.policy = try self.policy(policy)
            }
        } catch {
            key.expiry = Self.longAgo
            self.lose("The key \(id) is disabled, as an expired one: \(error.message)")
        }
        self.keys.append(key)
    }

    private func checkIsNew(_ name: String) throws(AdminError) {
        if self.importedNames.contains(name) {
            throw AdminError(.conflict, "it was imported before, and stays as it is here")
        }
    }

    /// Finds the key that an earlier import has created, which is recognized by having the same id and secret.
    private func presentKey(_ id: String, secret: String) -> AccessKey? {
        self.presentKeys.first { $0.id == id && $0.secret.revealed == secret }
    }

    private func newKey(
        _ id: String,
        secret: String,
        of user: KeyUser,
        label: String = ""
    ) throws(AdminError) -> AccessKey {
        guard AccessKey.isID(id), AccessKey.isSecret(secret) else {
            throw AdminError(.invalid, "its id or secret is too long, or has characters that are not valid here")
        }
        guard !self.roster.keys.contains(where: { $0.id == id }), !self.keys.contains(where: { $0.id == id }) else {
            throw AdminError(.conflict, "a key here has that id")
        }
        return AccessKey(id: id, secret: SecretText(secret), user: user, label: AccessKey.isLabel(label) ? label : "")
    }

    /// Finds imported policies that give the new users and keys access to buckets which did not come from this
    /// MinIO.
    private mutating func findReach(into buckets: [BucketName]) {
        func some(_ names: [String]) -> String {
            names.prefix(10).joined(separator: ", ") + (names.count > 10 ? " and \(names.count - 10) more" : "")
        }
        var holders: [String: [String]] = [:]
        for user in Set(self.report.users + self.keys.map(\.user.name)).sorted() {
            let inherited = self.identities.groups.values.filter { !$0.isDisabled && $0.members.contains(user) }
                .flatMap(\.policies)
            for name in Set((self.identities.users[user]?.policies ?? []) + inherited) {
                holders[name, default: []].append(user)
            }
        }
        let all = self.identities.allPolicies
        let subjects =
            holders.sortedByName.map { ("The policy \($0.key) of \(some($0.value))", all[$0.key]) }
            + self.keys.filter { $0.user == .root && $0.expiry != Self.longAgo }.map {
                ("The key \($0.id) of root", $0.policy ?? .readWrite)
            }
        for (subject, policy) in subjects {
            let reached = policy?.reachedBuckets(among: buckets).map(\.text) ?? []
            if !reached.isEmpty {
                self.report.widerRights.append("\(subject) reaches existing buckets: \(some(reached)).")
            }
        }
        let ofRoot = self.keys.filter { $0.user == .root }.map(\.id)
        if !ofRoot.isEmpty {
            self.report.warnings.append("These become keys of root here: \(some(ofRoot)).")
        }
    }
}
