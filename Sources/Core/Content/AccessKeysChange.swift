package import Register
package import StoreModel

/// A change of access keys and identities: any edit, followed by the rules of the whole record.
///
/// The rules are checked on the chosen value. So two nodes cannot create the same key, and one cannot attach a policy
/// that another deletes. Source: docs/protocol/identities.md.
package struct AccessKeysChange: RegisterChange {
    /// Changes the record, whose secrets may be encrypted; it may run several times.
    package typealias Edit = @Sendable (inout AccessKeysRecord) throws -> Void

    /// A rule that the edited record would break.
    package enum Refusal: Error, Hashable, Sendable {
        case idTaken(String)
        /// A user with this name has another id or account, or the reverse.
        case userDiffers(KeyUser)
        /// `holder` would refer to `target`, which would not exist; both are a kind and a name.
        case missing(target: String, holder: String)
        case tooManyKeys
        case tooManyPolicies(holder: String)
        case tooLarge
        /// A member runs release 0.2.0.
        case olderRelease
    }

    private let edit: Edit
    private let now: HybridTime
    private let format: ClusterFormat

    /// `format` is the newest one that all members read.
    package init(at now: HybridTime, format: ClusterFormat, edit: @escaping Edit) {
        self.edit = edit
        self.now = now
        self.format = format
    }

    /// The outcome is the record before the change, or a ``Refusal``, or the error of the edit.
    package func apply(
        to value: RegisterValue?,
        ballot: Ballot
    ) throws(RecordError) -> ChangeDecision<Result<AccessKeysRecord, any Error>> {
        let old = try AccessKeysRecord(body: value?.body)
        var new = old
        do {
            try self.edit(&new)
            try new.checkUniqueness()
            try new.identities.checkReferences()
        } catch { return .keep(.failure(error)) }
        self.stamp(&new, changedFrom: old)
        guard new != old else { return .keep(.success(old)) }
        guard new.format <= max(self.format, old.format) else {
            return .keep(.failure(Refusal.olderRelease))
        }

        let body = new.encoded
        // A full record still has room for the record of a user who is disabled.
        let isDisabling = new.identities.disabledUsers > old.identities.disabledUsers
        let bytesMax = max(Limit.identityBytes, value?.body?.count ?? 0) + (isDisabling ? 256 : 0)
        guard body.count <= bytesMax else { return .keep(.failure(Refusal.tooLarge)) }
        assert((try? AccessKeysRecord(decoding: body)) == new, "The written record can be decoded.")
        return .write(body: new == AccessKeysRecord() ? nil : body, hasGarbage: false, .success(old))
    }

    /// Sets the times of new keys, and the epochs that end sessions (rule ID-3).
    private func stamp(_ new: inout AccessKeysRecord, changedFrom old: AccessKeysRecord) {
        new.keys = new.keys.map { key in
            var key = key
            if key.created.microseconds == 0 { key.created = self.now }
            return key
        }
        func epoch(after last: UInt64) -> UInt64 { max(last &+ 1, self.now.microseconds) }
        for (name, user) in new.identities.users {
            let before = old.identities.users[name] ?? UserRecord(user.user)
            let last = max(before.epoch, user.epoch)
            let isSame = user.isDisabled == before.isDisabled && user.isOfMinIO == before.isOfMinIO
            new.identities.users[name]?.epoch = isSame ? last : epoch(after: last)
        }
        for (name, role) in new.identities.roles {
            let before = old.identities.roles[name]
            let issuer = role.trust.issuer
            let isSame =
                role.trust == before?.trust && role.isDisabled == before?.isDisabled
                && new.identities.issuers[issuer]?.url == old.identities.issuers[issuer]?.url
            let last = before?.epoch ?? 0
            new.identities.roles[name]?.epoch = isSame ? last : epoch(after: last)
        }
    }
}

extension AccessKeysRecord {
    fileprivate func checkUniqueness() throws(AccessKeysChange.Refusal) {
        // Ids that differ only in their Unicode normalization count as equal, as they do in the gateway's tables.
        var ids: Set<String> = []
        for key in self.keys where !ids.insert(key.id).inserted { throw .idTaken(key.id) }
        guard self.keys.count <= Limit.accessKeys else { throw .tooManyKeys }
        // Users of the users file may share an account, and each must be able to get a record.
        let ofKeys = self.keys.map(\.user).filter { $0 != .root }
        for (field, users) in [(\KeyUser.id, self.users), (\.name, self.users), (\.account, ofKeys)] {
            var seen: [String: KeyUser] = [:]
            for user in users {
                if let other = seen.updateValue(user, forKey: user[keyPath: field]), other != user {
                    throw .userDiffers(other)
                }
            }
        }
    }
}

extension Identities {
    fileprivate var disabledUsers: Int { self.users.values.count(where: \.isDisabled) }

    fileprivate func checkReferences() throws(AccessKeysChange.Refusal) {
        let policies = self.allPolicies
        func check(_ attached: [String], of holder: String) throws(AccessKeysChange.Refusal) {
            guard attached.count <= Limit.attachedPolicies else {
                throw .tooManyPolicies(holder: holder)
            }
            for name in attached where policies[name] == nil {
                throw .missing(target: "policy \(name)", holder: holder)
            }
        }
        for (name, user) in self.users.sortedByName { try check(user.policies, of: "user \(name)") }
        for (name, group) in self.groups.sortedByName {
            try check(group.policies, of: "group \(name)")
            for member in group.members where self.users[member] == nil {
                throw .missing(target: "user \(member)", holder: "group \(name)")
            }
        }
        for (name, role) in self.roles.sortedByName {
            try check(role.policies, of: "role \(name)")
            guard self.issuers[role.trust.issuer] != nil else {
                throw .missing(target: "issuer \(role.trust.issuer)", holder: "role \(name)")
            }
        }
    }
}

/// Replaces records by the same ones with newly encrypted secrets, unless they changed.
package struct ReencryptAccessKeysChange: RegisterChange {
    private let keys: [AccessKey: AccessKey]
    private let issuers: [IssuerRecord: IssuerRecord]

    /// Both tables have the new form of each record under the form that was read.
    package init(keys: [AccessKey: AccessKey], issuers: [IssuerRecord: IssuerRecord]) {
        self.keys = keys
        self.issuers = issuers
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Void> {
        guard let body = value?.body else { return .keep(()) }
        var record = try AccessKeysRecord(decoding: body)
        record.keys = record.keys.map { self.keys[$0] ?? $0 }
        record.identities.issuers = record.identities.issuers.mapValues { self.issuers[$0] ?? $0 }
        return .write(body: record.encoded, hasGarbage: false, ())
    }
}
