import AdminAPI
import Content
import Coordinator
import MetadataClient
import ObjectStore
import Runtime
import S3Gateway
import S3Protocol
import StoreModel
import Synchronization

/// Policies, users, groups, issuers and roles.
extension NodeAccess {
    /// How long a change waits for the other nodes to drop their caches.
    private static let noticeTimeout = Duration.seconds(1)

    /// Changes keys and identities atomically; all nodes that answer apply the change at once.
    ///
    /// - Returns: the record before the change.
    @discardableResult
    func change(_ edit: @escaping @Sendable (inout IdentityEditor) throws -> Void) async throws -> AccessKeysRecord {
        let old: AccessKeysRecord
        // The edit runs again after a conflict. This has the last one that has changed something.
        let proposed = LastEdit()
        do {
            old = try await self.store.changeAccessKeys { record in
                let before = record
                var editor = IdentityEditor(record, settings: self.settings)
                try edit(&editor)
                record.keys = editor.keys
                record.identities = editor.identities
                record.remotes = editor.remotes
                record.webhooks = editor.webhooks
                if record != before { proposed.records.withLock { $0 = (before, record) } }
            }
        } catch let refusal as AccessKeysChange.Refusal {
            throw AdminError(refusal)
        } catch let error as ClusterError where error.code == .outcomeUnknown {
            self.audit(proposed)
            throw error
        }
        self.audit(proposed)
        self.tokens.keys.invalidate()
        await withDiscardingTaskGroup { group in
            for node in self.store.layout?.nodes ?? [] where node.capacityBytes > 0 {
                // A node that misses this learns of the change when its cache expires.
                group.addTask {
                    _ =
                        try? await NodeRelay.send(
                            .accessChanged,
                            to: node,
                            by: self.store.metadata.caller,
                            within: Self.noticeTimeout
                        ) as Bool
                }
            }
        }
        return old
    }

    private final class LastEdit: Sendable {
        let records = Mutex<(old: AccessKeysRecord, new: AccessKeysRecord)?>(nil)
    }

    private func audit(_ edit: LastEdit) {
        guard let (old, new) = edit.records.withLock({ $0 }) else { return }
        AuditNote.current?.record(new.changes(since: old))
    }

    /// All identities without secrets, also built-in policies and users that have only keys.
    func identities() async throws -> IdentityDocument {
        let record = try await self.store.accessKeys()
        var identities = record.identities
        identities.policies = identities.allPolicies
        for user in KeyRoster(self.settings, record).users
        where user.name != KeyUser.root.name && identities.users[user.name] == nil {
            identities.users[user.name] = KeyUser(checking: user).map(UserRecord.init)
        }
        var document = IdentityDocument(identities)
        for index in (document.issuers ?? []).indices {
            document.issuers?[index].clientSecret = nil
        }
        for (index, policy) in (document.policies ?? []).enumerated() {
            document.policies?[index].builtIn = record.identities.policies[policy.name] == nil
        }
        return document
    }

    /// Creates or replaces all entries of a document, or none, and adds keys in the same change.
    func set(_ document: IdentityDocument, adding keys: [AccessKey] = [], onlyIfNew: Bool = false) async throws {
        let policies = try await self.store.metadata.environment.threads.run {
            Result {
                try (document.policies ?? []).map {
                    ($0.name, try StoredPolicy(checking: $0.document, isWidened: $0.minio == true))
                }
            }
        }.get()
        var issuers: [(String, IssuerRecord)] = []
        for issuer in document.issuers ?? [] {
            issuers.append((issuer.name, try await self.store.protected(IssuerRecord(checking: issuer))))
        }
        var stored: [AccessKey] = []
        for key in keys { stored.append(try await self.store.protected(key)) }
        try await self.change { [issuers, stored] editor in
            if onlyIfNew { try editor.checkAreNew(document) }
            editor.keys += stored
            for (name, policy) in policies { try editor.set(policy, named: name) }
            for user in document.users ?? [] { try editor.set(user) }
            for group in document.groups ?? [] { try editor.set(group) }
            for (name, issuer) in issuers { try editor.set(issuer, named: name) }
            for role in document.roles ?? [] { try editor.set(role) }
        }
    }

    func checkIssuer(_ name: String) async throws -> IssuerReport {
        guard let issuer = try await self.store.accessKeys().identities.issuers[name] else {
            throw AdminError.absent(name, of: .issuers)
        }
        do throws(STSError) { return IssuerReport(keys: try await self.tokens.check(issuer)) } catch {
            throw AdminError(.conflict, error.message)
        }
    }

    func explain(_ query: RequestTarget) async throws -> ExplanationReport {
        let values = query.query.filter { $0.name.contains(":") }.map { ($0.name, $0.value) }
        let question: AccessQuestion
        do {
            question = try AccessQuestion(
                action: query["action"] ?? "",
                bucket: try Self.bucketName(query["bucket"] ?? "", kind: .invalid),
                path: query["key"] ?? "",
                values: Dictionary(values) { _, last in last }
            )
        } catch let error as S3Error { throw AdminError(.invalid, error.message) }
        let user = query["user"] ?? ""
        guard let answer = try await question.answer(for: user, keys: self.tokens.keys, store: self.store) else {
            throw AdminError.absent(user, of: user.hasPrefix("role/") ? .roles : .users)
        }
        return ExplanationReport(allowed: answer.isAllowed, reason: answer.reason)
    }
}

extension AdminError {
    fileprivate init(_ refusal: AccessKeysChange.Refusal) {
        let message =
            switch refusal {
            case .idTaken(let id):
                "the access key \(id) already exists: delete it first or choose another"
            case .userDiffers(let user):
                "the user \(user.name) exists with another name, id or account: check that the"
                    + " users file is the same on every node"
            case .missing(let target, let holder):
                "the \(holder) needs the \(target), which would not exist; nothing was changed"
            case .tooManyKeys: "too many keys (at most \(Limit.accessKeys)): delete some"
            case .tooManyPolicies(let holder):
                "the \(holder) would have more than \(Limit.attachedPolicies) policies"
            case .tooLarge:
                "keys and identities have at most \(Limit.identityBytes >> 20) MiB: delete some"
            case .olderRelease: "a node runs release 0.2.0: upgrade all nodes first"
            }
        self.init(.conflict, message)
    }
}
