import AccessPolicy
package import AdminAPI
import S3Protocol
package import StoreModel

/// Applies the requests of administrators to the record of access keys and identities; pure.
///
/// The editor does not check references. `AccessKeysChange` afterwards refuses a record that names, for example, a
/// policy that does not exist.
package struct IdentityEditor {
    package var keys: [AccessKey]
    package var identities: Identities
    package var imports: [String: ImportedNames]
    package let settings: KeyRoster.Settings
    /// The keys and users before the edit.
    package let roster: KeyRoster

    package init(_ record: AccessKeysRecord, settings: KeyRoster.Settings) {
        self.keys = record.keys
        self.identities = record.identities
        self.imports = record.imports
        self.settings = settings
        self.roster = KeyRoster(settings, record)
    }

    /// Adds a key; a record that is older than its user's entry in the users file takes the id of that entry.
    package mutating func add(_ key: AccessKey) {
        if self.isInFile(key.user) { self.identities.users[key.user.name]?.user = key.user }
        self.keys.append(key)
    }

    /// Gives the user of a key a record, so that the user keeps its id, and with it its buckets, without any key.
    ///
    /// A user that was made for that one key, and has its name, ends with it.
    mutating func keepUser(ofKey id: String) {
        guard let user = self.keys.first(where: { $0.id == id })?.user, user != .root, user.name != id,
            !self.isInFile(user), self.identities.users[user.name] == nil,
            self.keys.count(where: { $0.user == user }) == 1
        else { return }
        self.identities.users[user.name] = UserRecord(user)
    }

    private func isInFile(_ user: KeyUser) -> Bool { self.settings.users.contains { $0.user == KeyReport.User(user) } }

    /// Refuses a policy that is new since `old` and has a restriction that would never bind.
    func checkRestrictions(since old: AccessKeysRecord, hasTLS: Bool) throws(AdminError) {
        let known = Set(old.identities.policies.values).union(old.keys.compactMap(\.policy))
        let all = self.identities.policies.sortedByName.map(\.value) + self.keys.compactMap(\.policy)
        for policy in all where !known.contains(policy) { try policy.checkRestrictions(hasTLS: hasTLS) }
    }
}

extension AdminError {
    package static func absent(_ name: String, of kind: IdentityKind) -> AdminError {
        let cure =
            kind == .users && name.contains(":")
            ? "a web identity has only its role; explain it as role/NAME/SUBJECT"
            : "list all with: triolet \(kind.singular) list"
        return AdminError(.unknown, "no such \(kind.singular): \(name) (\(cure))")
    }

    package static func require(_ isValid: Bool, _ field: String) throws(AdminError) {
        if !isValid { throw AdminError(.invalid, "invalid \(field)") }
    }

    /// Checks the fields that remotes and webhooks have in common.
    package static func checkServer(named name: String, caCertificates: String) throws(AdminError) {
        try require(KeyRoster.isNewName(name), "name (valid: 1 to 64 letters, digits and +=,.@_-)")
        try require(
            caCertificates.utf8.count <= 32 << 10 && !caCertificates.contains("PRIVATE KEY"),
            "CA certificates (valid: 32 KiB of certificates as PEM, and no private key)"
        )
    }
}

extension StoredPolicy {
    package init(checking text: String, isOfMinIO: Bool) throws(AdminError) {
        self.init(text, isOfMinIO: isOfMinIO)
        do throws(S3Error) { try self.check() } catch {
            throw AdminError(.invalid, "invalid policy: \(error.message)")
        }
    }

    /// Refuses a restriction that would never bind.
    package func checkRestrictions(hasTLS: Bool) throws(AdminError) {
        if let reason = self.voidRestriction(hasTLS: hasTLS) { throw AdminError(.invalid, "invalid policy: \(reason)") }
    }
}

/// A kind of identity, such as users or groups.
///
/// The raw value is the kind's name in the paths of the admin API.
package enum IdentityKind: String, Sendable, CaseIterable {
    case policies, users, groups, issuers, roles

    /// The singular of the kind's name, which is also the name of its command.
    package var singular: String { self == .policies ? "policy" : String(self.rawValue.dropLast()) }
}

extension KeyUser {
    package init?(checking user: KeyReport.User) {
        guard Self.isID(user.id), !Self.reservedIDs.contains(user.id), Self.isName(user.name),
            Self.isAccount(user.account)
        else { return nil }
        self.init(id: user.id, name: user.name, account: user.account)
    }
}
