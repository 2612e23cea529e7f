import AdminAPI
import AdminCore
import HTTPServer
import IdentityAPI
import StoreModel

extension AccessKeysRecord {
    /// A key as the audit log shows it.
    private struct KeyValues: Encodable {
        let user: String
        let name: String
        let expires: UInt64?
        let policy: String?
        let disabled: Bool?
    }

    /// The entries in which the record differs from an earlier one, for the audit log; pure.
    ///
    /// An entry whose secret is stored anew counts as changed.
    func changes(since old: AccessKeysRecord) -> [AuditEvent.Change] {
        func changes<Entry: Equatable>(
            of kind: String,
            in table: (AccessKeysRecord) -> [String: Entry],
            shownAs values: (String, Entry) -> some Encodable
        ) -> [AuditEvent.Change] {
            AuditEvent.Change.all(of: kind, from: table(old), to: table(self), shownAs: values)
        }
        typealias Document = IdentityDocument
        return [
            changes(of: "policies", in: \.identities.policies) { Document.Policy(name: $0, $1) },
            changes(of: "users", in: \.identities.users) { Document.User($1) },
            changes(of: "groups", in: \.identities.groups) { Document.Group(name: $0, $1) },
            changes(of: "issuers", in: \.identities.issuers) { Document.Issuer(name: $0, $1) },
            changes(of: "roles", in: \.rolesWithoutEpochs) { Document.Role(name: $0, $1) },
            changes(of: "keys", in: \.keysByID) { _, key in
                KeyValues(
                    user: key.user.name,
                    name: key.label,
                    expires: key.expiry,
                    policy: key.policy?.text,
                    disabled: key.isDisabled ? true : nil
                )
            },

        ].flatMap(\.self)
    }

    /// The change sets the epochs only after the edit.
    private var rolesWithoutEpochs: [String: RoleRecord] {
        self.identities.roles.mapValues { role in
            var role = role
            role.epoch = 0
            return role
        }
    }

    private var keysByID: [String: AccessKey] {
        Dictionary(self.keys.map { ($0.id, $0) }) { first, _ in first }
    }
}
