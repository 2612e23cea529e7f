import AdminAPI
import AdminCore
import Coordinator
import IdentityAPI
import MetadataClient
import ObjectStore
import RemotesAPI
import Runtime
import S3Client
import S3Gateway
import S3Protocol
import StoreModel

/// Imports the users of a MinIO.
extension ImportFeature {
    /// Adds the users, keys, groups and policies of a MinIO that this cluster lacks, in one atomic change.
    func importUsers(of name: String, by request: UserImportRequest) async throws -> UserImportReport {
        let remote = try await self.remotes.remote(name)
        guard !remote.isInTheClear || request.allowHttp == true else {
            throw AdminError(
                .invalid,
                "without TLS all secret keys travel readable, also for a plan:"
                    + " use https://, or accept that (--allow-http)"
            )
        }
        let record = try await self.store.accessKeys()
        let targets = Set(request.targets ?? [])
        let others = try await self.store.metadata.listing().buckets(keeping: [.upstream]).filter {
            $1.settings.upstream?.remote != name && !targets.contains($0.text)
        }
        let found = try await self.users(of: (name, remote), for: record, besides: others.map(\.0))
        guard !request.dryRun else { return found.report }
        if request.acceptWiderRights != true { try found.report.checkRights() }
        var keys: [AccessKey] = []
        for key in found.keys { keys.append(try await self.store.protected(key)) }
        try await self.access.change { [keys] editor in
            let now = editor.identities
            let before = record.identities
            guard (now.policies, now.users, now.groups) == (before.policies, before.users, before.groups),
                editor.keys.map(\.id) == record.keys.map(\.id), now.issuers.keys == before.issuers.keys
            else { throw AdminError(.conflict, "keys or users have changed meanwhile: repeat the command") }
            editor.keys += keys
            let earlier = editor.imports[name]?.names ?? []
            editor.imports[name] = ImportedNames(Set(earlier + found.report.users + found.report.keys).sorted())
            editor.identities.policies = found.identities.policies
            editor.identities.users = found.identities.users
            editor.identities.groups = found.identities.groups
        }
        return found.report
    }

    /// Throws if users or keys that were imported from a remote have been revoked or restricted there since.
    func checkUsers(of name: String) async throws {
        let record = try await self.store.accessKeys()
        guard record.imports[name] != nil else { return }
        let remote = try await self.remotes.remote(name)
        do {
            try await self.users(of: (name, remote), for: record, besides: []).report.checkRights()
        } catch let error as RemoteError {
            throw RemoteError(error.problem, "imported users cannot be compared (--accept-wider-rights): \(error)")
        }
    }

    private func users(
        of remote: (name: String, record: RemoteRecord),
        for record: AccessKeysRecord,
        besides otherBuckets: [BucketName]
    ) async throws -> UserImport {
        let export = try await self.export(of: remote.record, skipping: Set(record.imports[remote.name]?.names ?? []))
        return await self.store.metadata.environment.threads.run {
            UserImport(
                export,
                from: remote,
                into: record,
                settings: self.access.settings,
                otherBuckets: otherBuckets,
                hasTLS: self.access.hasTLS
            )
        }
    }

    /// Downloads the export of a MinIO, and asks for what that of an older one lacks, except about the `known` keys.
    ///
    /// Each answer costs both sides a key derivation, so the questions end after two minutes. A later import goes on
    /// with the remaining keys.
    private func export(of remote: RemoteRecord, skipping known: Set<String>) async throws -> MinIOExport {
        let environment = self.store.metadata.environment
        let client: S3Client
        let archive: [UInt8]
        do throws(RemoteError) {
            client = try self.remotes.connector.client(of: remote).patient
            archive = try await client.identityExport()
        } catch {
            throw RemoteError(error.problem, "users need a MinIO and its root key: \(error)")
        }
        var export = try await environment.threads.run { Result { try MinIOExport(archive) } }.get()
        let deadline = environment.time.now.advanced(by: .seconds(120))
        for id in export.incompleteAccounts where !known.contains(id) && environment.time.now < deadline {
            // The accounts of users of LDAP and OpenID are never imported.
            let parent = export.serviceAccounts[id]?["parent"]?.text ?? ""
            guard parent == remote.accessKey || export.users[parent] != nil else { continue }
            let sealed = try await client.serviceAccount(id)
            let info = await environment.threads.run {
                sealed.flatMap { MinIOEnvelope.open($0, secret: Array(remote.secret.revealed.utf8)) }.flatMap(
                    JSONValue.init(object:)
                )
            }
            export.complete(id, with: info)
        }
        return export
    }
}

extension UserImportReport {
    fileprivate func checkRights() throws(AdminError) {
        guard !self.widerRights.isEmpty else { return }
        let more = self.widerRights.count > 10 ? " There are \(self.widerRights.count - 10) more." : ""
        throw AdminError(
            .conflict,
            self.widerRights.prefix(10).map(RemoteError.printable).joined(separator: " ") + more
                + " Correct that, or accept it (--accept-wider-rights)."
        )
    }
}
