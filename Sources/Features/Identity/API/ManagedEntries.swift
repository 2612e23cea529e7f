import AccessPolicy
package import AdminAPI
import AdminCore
package import StoreModel

/// The entries that a tool such as the Helm chart provides, and that lose their access once it no longer does.
///
/// The cluster remembers their names, such as `user/alice`. A user, group or role that is withdrawn is disabled and not
/// deleted, since it may own buckets or have denials. Source: docs/operate/kubernetes.md, "Identities".
package struct ManagedEntries: Sendable {
    /// Marks an entry that its withdrawal has disabled, so that its return enables it.
    private static let withdrawn = "withdrawn/"

    private static let sourcePrefix = "file:"

    private let source: String
    private let names: Set<String>

    /// `names` are all entries that the manager provides now.
    package init(_ names: [String], of manager: String) {
        self.source = Self.sourcePrefix + manager
        self.names = Set(names)
    }

    /// Refuses an entry that another manager provides, since each would undo what the other does.
    package func checkAreOwn(in imports: [String: ImportedNames]) throws(AdminError) {
        for (source, other) in imports.sortedByName where source.hasPrefix(Self.sourcePrefix) && source != self.source {
            guard let name = other.names.first(where: self.names.contains) else { continue }
            let manager = source.dropFirst(Self.sourcePrefix.count)
            throw AdminError(.conflict, "\(name) is managed as \(manager): remove it from that file first")
        }
    }

    /// The entries that the manager provided last time, and now lacks.
    package func vanished(from imports: [String: ImportedNames]) -> [String] {
        (imports[self.source]?.names ?? []).filter { !$0.hasPrefix(Self.withdrawn) && !self.names.contains($0) }
    }

    /// The names of the vanished entries of a kind.
    package func vanished(_ kind: String, from imports: [String: ImportedNames]) -> [String] {
        self.vanished(from: imports).filter { $0.hasPrefix(kind + "/") }.map { String($0.dropFirst(kind.count + 1)) }
    }

    /// Withdraws what has vanished and enables what has returned, after the editor has applied `document`.
    func apply(to editor: inout IdentityEditor, after document: IdentityDocument) {
        let imports = editor.imports
        var marks = Set((imports[self.source]?.names ?? []).filter { $0.hasPrefix(Self.withdrawn) })
        func follow<Record>(
            _ kind: String,
            _ table: inout [String: Record],
            _ isDisabled: WritableKeyPath<Record, Bool>,
            given: [(name: String, isDisabled: Bool?)]?
        ) {
            for (name, wanted) in given ?? [] where marks.remove("\(Self.withdrawn)\(kind)/\(name)") != nil {
                table[name]?[keyPath: isDisabled] = wanted ?? false
            }
            for name in self.vanished(kind, from: imports) where table[name]?[keyPath: isDisabled] == false {
                table[name]?[keyPath: isDisabled] = true
                marks.insert("\(Self.withdrawn)\(kind)/\(name)")
            }
        }
        follow("user", &editor.identities.users, \.isDisabled, given: document.users?.map { ($0.name, $0.disabled) })
        follow("group", &editor.identities.groups, \.isDisabled, given: document.groups?.map { ($0.name, $0.disabled) })
        follow("role", &editor.identities.roles, \.isDisabled, given: document.roles?.map { ($0.name, $0.disabled) })
        for name in self.vanished("issuer", from: imports) { editor.identities.withdraw(issuer: name) }
        for name in self.vanished("policy", from: imports) { editor.identities.withdraw(policy: name) }
        let all = self.names.union(marks).sorted()
        editor.imports[self.source] = all.isEmpty ? nil : ImportedNames(all)
    }
}

extension Identities {
    /// Disables the roles of an issuer, without which it gives no access.
    fileprivate mutating func withdraw(issuer: String) {
        for (name, role) in self.roles where role.trust.issuer == issuer { self.roles[name]?.isDisabled = true }
    }

    /// Deletes a policy; but if it is still attached, its denials stay.
    fileprivate mutating func withdraw(policy name: String) {
        guard let stored = self.policies.removeValue(forKey: name) else { return }
        let lists =
            self.users.values.map(\.policies) + self.groups.values.map(\.policies) + self.roles.values.map(\.policies)
        var text = PolicyText(Array(stored.text.utf8))
        let denials = text?.denials ?? []
        text?.statements = denials
        if lists.contains(where: { $0.contains(name) }), let rest = text?.encoded {
            self.policies[name] = StoredPolicy(String(decoding: rest, as: UTF8.self), isOfMinIO: stored.isOfMinIO)
            return
        }
        for user in self.users.keys { self.users[user]?.policies.removeAll { $0 == name } }
        for group in self.groups.keys { self.groups[group]?.policies.removeAll { $0 == name } }
        for role in self.roles.keys { self.roles[role]?.policies.removeAll { $0 == name } }
    }
}
