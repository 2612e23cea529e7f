import AdminAPI
import AdminCore
import Content
import Coordinator
import MetadataClient
import ObjectStore
import Runtime
import S3Gateway
import S3Protocol
package import StoreModel
import Synchronization

/// Reads and changes policies, users, groups, issuers and roles for the admin endpoints.
extension IdentityFeature {
    /// Reads the identities, including the built-in policies and the users that exist only through their keys.
    func allIdentities() async throws -> (identities: Identities, record: AccessKeysRecord) {
        let record = try await self.store.accessKeys()
        var identities = record.identities
        identities.policies = identities.allPolicies
        for user in KeyRoster(self.access.settings, record).users
        where user.name != KeyUser.root.name && identities.users[user.name] == nil {
            identities.users[user.name] = KeyUser(checking: user).map(UserRecord.init)
        }
        return (identities, record)
    }

    /// Lists ``allIdentities()`` without their secrets.
    func identities() async throws -> IdentityDocument {
        let (identities, record) = try await self.allIdentities()
        var document = IdentityDocument(identities)
        for index in (document.issuers ?? []).indices {
            document.issuers?[index].clientSecret = nil
        }
        for (index, policy) in (document.policies ?? []).enumerated() {
            document.policies?[index].builtIn = record.identities.policies[policy.name] == nil
        }
        return document
    }

    /// Creates or replaces all entries of a document and adds `keys`, in one atomic change.
    ///
    /// `isRestore` is as in `NodeAccess.change`. With `manager` the document is all that this manager provides now.
    package func set(
        _ document: IdentityDocument,
        adding keys: [AccessKey] = [],
        onlyIfNew: Bool = false,
        isRestore: Bool = false,
        managedBy manager: ManagedEntries? = nil
    ) async throws {
        let policies = try await self.store.metadata.environment.threads.run {
            Result {
                try (document.policies ?? []).map {
                    ($0.name, try StoredPolicy(checking: $0.document, isOfMinIO: $0.minio == true))
                }
            }
        }.get()
        var issuers: [(String, IssuerRecord)] = []
        for issuer in document.issuers ?? [] {
            issuers.append((issuer.name, try await self.store.protected(IssuerRecord(checking: issuer))))
        }
        var stored: [AccessKey] = []
        for key in keys { stored.append(try await self.store.protected(key)) }
        try await self.access.change(isRestore: isRestore) { [issuers, stored] editor in
            if onlyIfNew { try editor.checkAreNew(document) }
            editor.keys += stored
            for (name, policy) in policies { try editor.set(policy, named: name) }
            for user in document.users ?? [] { try editor.set(user) }
            for group in document.groups ?? [] { try editor.set(group) }
            for (name, issuer) in issuers { try editor.set(issuer, named: name) }
            for role in document.roles ?? [] { try editor.set(role) }
            manager?.apply(to: &editor, after: document)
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
                bucket: try NodeAccess.bucketName(query["bucket"] ?? "", kind: .invalid),
                path: query["key"] ?? "",
                values: Dictionary(values) { _, last in last },
                operations: self.explained
            )
        } catch let error as S3Error { throw AdminError(.invalid, error.message) }
        let user = query["user"] ?? ""
        guard let answer = try await question.answer(for: user, keys: self.tokens.keys, store: self.store) else {
            throw AdminError.absent(user, of: user.hasPrefix("role/") ? .roles : .users)
        }
        return ExplanationReport(allowed: answer.isAllowed, reason: answer.reason)
    }
}
