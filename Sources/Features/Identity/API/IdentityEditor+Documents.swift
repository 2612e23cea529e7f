import AdminAPI
import AdminCore
import S3Gateway
import StoreModel

/// Applies the documents and patches that administrators send to the editor's in-memory copy of the identities, without
/// any I/O.
extension IdentityEditor {
    // MARK: Whole entries

    /// Refuses a document that would replace an existing entry.
    func checkAreNew(_ document: IdentityDocument) throws(AdminError) {
        let present = self.identities
        let taken: [(IdentityKind, String?)] = [
            (.policies, document.policies?.first { present.allPolicies[$0.name] != nil }?.name),
            (.users, document.users?.first { self.roster.hasUser(named: $0.name) }?.name),
            (.groups, document.groups?.first { present.groups[$0.name] != nil }?.name),
            (.issuers, document.issuers?.first { present.issuers[$0.name] != nil }?.name),
            (.roles, document.roles?.first { present.roles[$0.name] != nil }?.name),
        ]
        for case (let kind, let name?) in taken {
            throw AdminError(.conflict, "the \(kind.singular) \(name) exists already")
        }
    }

    mutating func set(_ policy: StoredPolicy, named name: String) throws(AdminError) {
        try Self.check(name, of: .policies)
        guard policy != self.identities.policies[name] ?? StoredPolicy.builtIn[name] else { return }
        // A built-in policy may be replaced only by a policy that was written for MinIO (`isOfMinIO`). Setup scripts
        // for MinIO overwrite built-in policies with stricter versions, and rely on those versions taking effect.
        guard StoredPolicy.builtIn[name] == nil || policy.isOfMinIO else {
            throw AdminError(.conflict, "the policy \(name) is built in: choose another name")
        }
        self.identities.policies[name] = policy
    }

    mutating func set(_ user: IdentityDocument.User) throws(AdminError) {
        var record: UserRecord
        if let present = self.identities.users[user.name], present.user.name.hasSameBytes(as: user.name) {
            record = present
        } else if !self.roster.hasUser(named: user.name),
            let id = user.id ?? self.keys.first(where: { $0.user.name == user.name })?.user.id
        {
            let account =
                user.account ?? self.keys.first { $0.user.id == id }?.user.account
                ?? Hexadecimal.bytes(id).map(KeyUser.account) ?? ""
            guard let given = KeyUser(checking: .init(id: id, name: user.name, account: account)) else {
                throw AdminError(.invalid, "invalid name, id or account of the user \(user.name)")
            }
            try self.checkApart(users: [user.name], issuers: Array(self.identities.issuers.keys))
            record = UserRecord(given)
        } else {
            record = UserRecord(try self.roster.user(named: user.name, isOfMinIO: user.minio == true))
        }
        guard
            user.id ?? record.user.id == record.user.id
                || self.settings.users.contains(where: { $0.user.name == user.name })
        else {
            throw AdminError(.conflict, "\(user.name) is another user, with the id \(record.user.id): delete it first")
        }
        record.policies = Set(user.policies ?? record.policies).sorted()
        record.isDisabled = user.disabled ?? record.isDisabled
        record.createsBuckets = user.createsBuckets ?? record.createsBuckets
        record.isOfMinIO = user.minio ?? record.isOfMinIO
        self.identities.users[user.name] = record
    }

    mutating func set(_ group: IdentityDocument.Group) throws(AdminError) {
        let old = self.identities.groups.removeValue(forKey: group.name)
        try self.apply(
            IdentityPatch(
                attach: group.policies,
                addMembers: group.members ?? [],
                disabled: group.disabled ?? old?.isDisabled
            ),
            to: group.name,
            of: .groups
        )
    }

    mutating func set(_ issuer: IssuerRecord, named name: String) throws(AdminError) {
        try Self.check(name, of: .issuers)
        if let other = self.identities.issuers.first(where: {
            $0.value.url == issuer.url && $0.key != name
        }) {
            throw AdminError(.conflict, "the issuer \(other.key) has this URL already")
        }
        if self.identities.issuers[name] == nil {
            let ofFile = Set(self.settings.users.map(\.user.name))
            let users = self.keys.map(\.user.name) + self.identities.users.keys.filter { !ofFile.contains($0) }
            try self.checkApart(users: users, issuers: [name])
        }
        self.identities.issuers[name] = issuer
    }

    /// Refuses a user whose name a web identity could have, since both would have the same `${aws:username}`.
    private func checkApart(users: [String], issuers: [String]) throws(AdminError) {
        for issuer in issuers.sorted() {
            guard let user = users.filter({ KeyRoster.isName($0, ofIssuer: issuer) }).min() else { continue }
            throw AdminError(
                .conflict,
                "the user \(user) would have the name of a web identity of the issuer \(issuer)"
            )
        }
    }

    mutating func set(_ role: IdentityDocument.Role) throws(AdminError) {
        try Self.check(role.name, of: .roles)
        var record = try RoleRecord(checking: role)
        guard self.identities.issuers[role.issuer] != nil else {
            throw .absent(role.issuer, of: .issuers)
        }
        record.isDisabled = role.disabled ?? self.identities.roles[role.name]?.isDisabled ?? false
        self.identities.roles[role.name] = record
    }

    // MARK: Changes

    mutating func apply(_ patch: IdentityPatch, to name: String, of kind: IdentityKind) throws(AdminError) {
        for policy in (patch.attach ?? []) + (patch.detach ?? [])
        where self.identities.policies[policy] ?? StoredPolicy.builtIn[policy] == nil {
            throw .absent(policy, of: .policies)
        }
        func attached(to policies: [String]) -> [String] {
            Set(policies).subtracting(patch.detach ?? []).union(patch.attach ?? []).sorted()
        }
        let members = (patch.addMembers ?? []) + (patch.removeMembers ?? [])
        switch kind {
        case .users where members.isEmpty:
            var user = try self.existingUser(name)
            try self.checkNotInherited(patch.detach ?? [], by: user)
            user.policies = attached(to: user.policies)
            user.isDisabled = patch.disabled ?? user.isDisabled
            self.identities.users[name] = user
        case .roles where members.isEmpty:
            guard var role = self.identities.roles[name] else { throw .absent(name, of: kind) }
            role.policies = attached(to: role.policies)
            role.isDisabled = patch.disabled ?? role.isDisabled
            self.identities.roles[name] = role
        case .groups:
            guard var group = self.identities.groups[name] ?? patch.addMembers.map({ _ in GroupRecord() }) else {
                throw .absent(name, of: kind)
            }
            try Self.check(name, of: kind)
            for member in members { self.identities.users[member] = try self.existingUser(member) }
            group.policies = attached(to: group.policies)
            group.isDisabled = patch.disabled ?? group.isDisabled
            group.members = Set(group.members).subtracting(patch.removeMembers ?? []).union(patch.addMembers ?? [])
                .sorted()
            self.identities.groups[name] = group
        default: throw AdminError(.invalid, "this change does not apply to \(kind)")
        }
    }

    /// Refuses to detach a policy that a user has only through a group, since the user would keep the permissions.
    private func checkNotInherited(_ policies: [String], by user: UserRecord) throws(AdminError) {
        let name = user.user.name
        for (groupName, group) in self.identities.groups.sortedByName
        where !group.isDisabled && group.members.contains(name) {
            for policy in policies where group.policies.contains(policy) && !user.policies.contains(policy) {
                throw AdminError(.conflict, "\(name) has \(policy) through the group \(groupName): change that")
            }
        }
    }

    mutating func delete(_ name: String, of kind: IdentityKind) throws(AdminError) {
        let isFound: Bool
        switch kind {
        case .users: return try self.deleteUser(name)
        case .policies:
            guard StoredPolicy.builtIn[name] == nil else {
                throw AdminError(.conflict, "the policy \(name) is built in")
            }
            isFound = self.identities.policies.removeValue(forKey: name) != nil
        case .groups: isFound = self.identities.groups.removeValue(forKey: name) != nil
        case .issuers: isFound = self.identities.issuers.removeValue(forKey: name) != nil
        case .roles: isFound = self.identities.roles.removeValue(forKey: name) != nil
        }
        guard isFound else { throw .absent(name, of: kind) }
    }

    private mutating func deleteUser(_ name: String) throws(AdminError) {
        let user = try self.existingUser(name).user
        // A user of the users file cannot be deleted: its keys would stay valid, and would lose their restrictions.
        guard !self.settings.users.contains(where: { $0.user.name == name || $0.user.id == user.id }) else {
            throw AdminError(.conflict, "\(name) is in the users file: disable it, or remove it there first")
        }
        self.keys.removeAll { $0.user.name == name }
        self.identities.users[name] = nil
        for group in self.identities.groups.keys {
            self.identities.groups[group]?.members.removeAll { $0 == name }
        }
    }

    /// Returns the record of a user; a user who has keys but no record yet gets a new record.
    func existingUser(_ name: String) throws(AdminError) -> UserRecord {
        if let record = self.identities.users[name] { return record }
        guard self.roster.hasUser(named: name) else { throw .absent(name, of: .users) }
        return UserRecord(try self.roster.user(named: name))
    }

    private static func check(_ name: String, of kind: IdentityKind) throws(AdminError) {
        if kind == .policies || kind == .groups {
            return try AdminError.require(
                KeyRoster.isFreeFormName(name),
                "\(kind.singular) name (expected \(KeyRoster.freeFormNames))"
            )
        }
        guard KeyRoster.isNewName(name), !name.contains(",") else {
            throw AdminError(.invalid, "invalid \(kind.singular) name (expected 1 to 64 letters, digits and +=.@_-)")
        }
    }
}
