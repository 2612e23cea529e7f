import AccessPolicy
import AdminAPI
import AdminCore
import IdentityAPI
import ObjectStore
import OutgoingHTTP
import Platform
import S3Gateway
import S3Protocol
import StoreModel

/// The files in the archive of `mc admin cluster iam export`; each file is a JSON object whose members are named
/// entries.
struct MinIOExport {
    /// The most entries in one file of the export: twice the number of keys that a cluster can have.
    private static let entriesMax = 2 * Limit.accessKeys

    /// Stands for the kind of a service account's policy if MinIO has not revealed the account's restrictions.
    static let unread = "unread"

    let policies: [String: JSONValue]
    let users: [String: JSONValue]
    let groups: [String: JSONValue]
    var serviceAccounts: [String: JSONValue]
    let userPolicies: [String: JSONValue]
    let groupPolicies: [String: JSONValue]

    /// Reads the archive.
    ///
    /// A missing file is an error, since that file may have restricted a user.
    init(_ archive: [UInt8]) throws(RemoteError) {
        func entries(_ name: String) throws(RemoteError) -> [String: JSONValue] {
            guard let bytes = try? ZipArchive(archive).file(named: "iam-assets/\(name).json"),
                case .object(let entries)? = JSONValue(object: bytes), entries.count <= Self.entriesMax,
                JSONValue.object(entries).encoded != nil
            else { throw RemoteError(.sourceInvalid, "\(name).json of its export is invalid or too long") }
            return entries
        }
        self.policies = try entries("policies")
        self.users = try entries("users")
        self.groups = try entries("groups")
        self.serviceAccounts = try entries("svcaccts")
        self.userPolicies = try entries("user_mappings")
        self.groupPolicies = try entries("group_mappings")
    }

    /// The ids of the service accounts whose restrictions the export lacks, as that of MinIO 2023 and 2024 does.
    var incompleteAccounts: [String] {
        self.serviceAccounts.sortedByName.filter {
            $0.value["expiration"] == nil && $0.value["claims"]?["sa-policy"] == nil
        }.map(\.key)
    }

    /// Adds to a service account what MinIO has answered about it; nil stands for an answer that cannot be read.
    mutating func complete(_ id: String, with info: JSONValue?) {
        guard case .object(var fields)? = self.serviceAccounts[id] else { return }
        fields["claims"] = .object(["sa-policy": .text(Self.unread)])
        if let info, info["parentUser"] == fields["parent"], case .flag(let isImplied)? = info["impliedPolicy"] {
            fields["claims"] = .object(["sa-policy": .text(isImplied ? "inherited-policy" : "embedded-policy")])
            fields["expiration"] = info["expiration"] ?? .null
        }
        self.serviceAccounts[id] = .object(fields)
    }
}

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
        buckets: [BucketSummary]
    ) {
        self.export = export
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
        // Collects the user ids that buckets still name as owner or grantee, so that no imported user gets one of these
        // ids. A user's id is derived from the user's name, so an imported user would otherwise inherit the grants of a
        // deleted user with the same name.
        var named = Set(buckets.map(\.settings.access.owner))
        for bucket in buckets {
            named.formUnion(NodeAccess.grants(of: bucket, self.roster).map(\.user.id))
            for case .user(let id) in bucket.settings.access.grants.map(\.grantee) {
                named.insert(id)
            }
        }
        for (name, user) in export.users.sortedByName {
            do throws(AdminError) {
                try self.addUser(name, fields: user, groups: groups[name] ?? [], takenIDs: named)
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
        self.warn(about: buckets.filter { $0.settings.upstream?.remote != remote.name }.map(\.name))
        self.warnAboutRevokedKeys()
    }

    /// Warns of keys from earlier imports that still work here, although MinIO no longer accepts them.
    private mutating func warnAboutRevokedKeys() {
        let imported = Set(self.importedNames)
        for key in self.presentKeys
        where imported.contains(key.id) && key.expiry != Self.longAgo && !key.isDisabled
            && self.identities.users[key.user.name]?.isDisabled != true
        {
            let fields = self.export.users[key.id] ?? self.export.serviceAccounts[key.id]
            if fields?["secretKey"]?.text != key.secret.revealed
                || !["enabled", "on"].contains(fields?["status"]?.text)
            {
                self.report.warnings.append(
                    "The key \(key.id) works here, but is deleted, disabled or changed in MinIO."
                )
            }
        }
    }

    private mutating func lose(_ sentence: String) {
        self.report.losses.append(RemoteError.printable(sentence))
    }

    private static func policy(_ document: JSONValue) throws(AdminError) -> StoredPolicy {
        try StoredPolicy(
            checking: String(decoding: document.normalized().encoded ?? [], as: UTF8.self),
            isOfMinIO: true
        )
    }

    /// Imports a policy; if a different policy has that name here, the imported one gets the remote's name as a suffix.
    private mutating func addPolicy(_ name: String, document: JSONValue) {
        let policy: StoredPolicy
        do throws(AdminError) { policy = try Self.policy(document) } catch {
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
        groups: [String],
        takenIDs: Set<String>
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
        guard !self.roster.hasUser(named: name), !takenIDs.contains(user.id),
            !self.roster.keys.contains(where: { $0.id == name })
        else {
            throw AdminError(.conflict, "a user, a key or a bucket here has that name")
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
                key.policy = try Self.policy(policy)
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

    /// Warns of imported policies that give the new users and keys access to buckets which did not come from this
    /// MinIO.
    private mutating func warn(about buckets: [BucketName]) {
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
                self.report.warnings.append("\(subject) reaches existing buckets: \(some(reached)).")
            }
        }
        let ofRoot = self.keys.filter { $0.user == .root }.map(\.id)
        if !ofRoot.isEmpty {
            self.report.warnings.append("These become keys of root here: \(some(ofRoot)).")
        }
        if let url = ServerURL(self.remote.record.url, allowsPlain: true), !url.isSecure, !url.isLoopback {
            self.report.warnings.append("The remote has no TLS: all its secrets travel in clear text.")
        }
    }
}
