import AdminAPI
import EventsAPI
import HTTPServer
import IdentityAPI
import RemotesAPI
import StoreModel

extension AccessKeysRecord {
    /// A key as the audit log shows it.
    private struct KeyValues: Encodable {
        let user: String
        let name: String
        let expires: UInt64?
        let policy: String?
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
            let before = table(old)
            let after = table(self)
            return Set(before.keys).union(after.keys).sorted().compactMap { name in
                guard before[name] != after[name] else { return nil }
                return AuditEvent.Change(
                    of: "\(kind)/\(name)",
                    before[name] == nil ? .created : after[name] == nil ? .deleted : .changed,
                    values: after[name].map { AuditNote.text(of: values(name, $0)) } ?? ""
                )
            }
        }
        typealias Document = IdentityDocument
        return [
            changes(of: "policies", in: \.identities.policies) { Document.Policy(name: $0, $1) },
            changes(of: "users", in: \.identities.users) { Document.User($1) },
            changes(of: "groups", in: \.identities.groups) { Document.Group(name: $0, $1) },
            changes(of: "issuers", in: \.identities.issuers) { Document.Issuer(name: $0, $1) },
            changes(of: "roles", in: \.rolesWithoutEpochs) { Document.Role(name: $0, $1) },
            changes(of: "keys", in: \.keysByID) { _, key in
                KeyValues(user: key.user.name, name: key.label, expires: key.expiry, policy: key.policy?.text)
            },
            changes(of: "remotes", in: \.remotes) { RemoteDocument(name: $0, $1) },
            changes(of: "webhooks", in: \.webhooks) { WebhookDocument(name: $0, $1) },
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
