import AdminAPI
import Coordinator
import MetadataClient
import ObjectStore
import Runtime
import S3Gateway
import S3Protocol
import StoreModel

/// Other stores, and the runs of moves from them.
extension NodeAccess {
    // MARK: Remotes

    func remotes() async throws -> RemoteList {
        RemoteList(
            remotes: try await self.store.accessKeys().remotes.sortedByName.map {
                RemoteDocument(name: $0.key, $0.value).withoutSecrets
            }
        )
    }

    /// Stores a remote if it accepts the key.
    func add(_ document: RemoteDocument) async throws -> RemoteDocument {
        var document = document
        var remote = try RemoteRecord(checking: document)
        try await self.store.accessKeys().remotes[document.name]?.checkAddress(of: remote, named: document.name)
        if let region = try await self.connector.client(of: remote).check() {
            document.region = document.region ?? region
            remote = try RemoteRecord(checking: document)
            guard try await self.connector.client(of: remote).check() == nil else {
                throw RemoteError(.sourceDenied, "it demands the region \(region)")
            }
        }
        try await self.set(remote, named: document.name)
        return RemoteDocument(name: document.name, remote).withoutSecrets
    }

    func set(_ remote: RemoteRecord, named name: String) async throws {
        let stored = try await self.store.protected(remote)
        try await self.change { editor in
            try editor.remotes[name]?.checkAddress(of: remote, named: name)
            let imported = editor.remotes.updateValue(stored, forKey: name)?.importedNames
            editor.remotes[name]?.importedNames = imported ?? []
        }
    }

    /// What the deletion of a remote would do to a bucket that uses it; nil if none does.
    func use(ofRemote name: String) async throws -> String? {
        guard try await self.store.accessKeys().remotes[name] != nil else { return nil }
        let listing = self.store.metadata.listing()
        for (bucket, record) in try await listing.buckets(keeping: [.upstream, .replication]) {
            if let upstream = record.settings.upstream, upstream.remote == name, upstream.state == .open {
                return "the move of \(bucket) is open, and would go on with any store that gets"
                    + " this name: finish it first"
            }
            if record.settings.replication?.target.remote == name {
                return "\(bucket) would replicate to any store that gets this name: stop that first"
            }
        }
        return nil
    }

    func deleteRemote(_ name: String) async throws {
        try await self.change {
            guard $0.remotes.removeValue(forKey: name) != nil else {
                throw Self.absent(remote: name)
            }
        }
    }

    func buckets(ofRemote name: String) async throws -> RemoteBucketList {
        let client = try await self.client(of: name)
        return RemoteBucketList(buckets: try await client.buckets())
    }

    /// Swift 6.3 crashes in a release build without the attribute.
    @inline(never)
    func client(of name: String, importingInto target: ImportTarget? = nil) async throws -> RemoteClient {
        try self.connector.client(of: try await self.remote(name), importingInto: target)
    }

    func remote(_ name: String) async throws -> RemoteRecord {
        guard let remote = try await self.store.accessKeys().remotes[name] else {
            throw Self.absent(remote: name)
        }
        return remote
    }

    private static func absent(remote name: String) -> AdminError {
        AdminError(.unknown, "no such remote: \(name) (list all with: triolet remote list)")
    }

    // MARK: Runs

    func imports() async throws -> ImportList {
        let jobs = try await self.store.jobs.jobs()
        let buckets = try await self.store.metadata.listing().buckets(keeping: [.upstream])
        return ImportList(imports: self.reports(of: buckets, jobs: jobs))
    }

    /// The moves that have not finished; without any it reads no jobs.
    func openImports() async throws -> [ImportReport] {
        let open = try await self.store.metadata.listing().buckets(keeping: [.upstream]).filter {
            ($1.settings.moveState ?? .finished) != .finished
        }
        guard !open.isEmpty else { return [] }
        return self.reports(of: open, jobs: try await self.store.jobs.jobs())
    }

    private func reports(of buckets: [(BucketName, BucketRecord)], jobs: [JobRecord]) -> [ImportReport] {
        buckets.compactMap { name, bucket in
            bucket.settings.upstream.map {
                ImportReport(of: name, from: $0, job: jobs.importing(bucket.id), at: self.store.metadata.ballots.now())
            }
        }
    }

    func importStatus(of bucket: String, cancels: Bool) async throws -> ImportReport {
        // In this order a job that has finished its move is never shown with an open one.
        let jobs = try await self.store.jobs.jobs()
        let (name, id, upstream) = try await self.move(of: bucket)
        let job = jobs.importing(id)
        if cancels, let job { _ = try await self.store.jobs.cancel(job.id) }
        return ImportReport(of: name, from: upstream, job: job, at: self.store.metadata.ballots.now())
    }

    func name(_ request: NamedKeys, in bucket: String) async throws {
        let keys = request.keys.compactMap {
            PercentEncoding.decode($0.utf8).flatMap { ObjectKey($0) }
        }
        guard keys.count == request.keys.count, keys.count <= NamedKeys.countMax else {
            throw AdminError(.invalid, "invalid keys (valid: \(NamedKeys.countMax), each 1 to 1,024 bytes of UTF-8)")
        }
        let name = try Self.bucketName(bucket, kind: .unknown)
        do { try await self.store.imports.name(keys, in: name) } catch let refusal as ImportRegistry.Refusal {
            throw AdminError(refusal, of: name)
        }
    }

    func start(_ request: RunRequest, into bucket: String) async throws -> ImportReport {
        var run = ImportRun(request.mode.stored)
        run.deletesVanished = request.delete == true
        run.acceptsLoss = request.acceptLoss == true
        run.acceptsOpaqueETags = request.acceptOpaqueEtags == true
        run.bytesPerSecond = request.bytesPerSecond ?? 0
        guard run.mode == .finish || !run.deletesVanished && !run.acceptsLoss else {
            throw AdminError(.invalid, "only a finish deletes keys, or accepts their loss")
        }
        guard request.bytesPerSecond ?? .max >= RunRequest.rateMin else {
            throw AdminError(.invalid, "invalid bandwidth (valid: 64KiB a second, or more)")
        }
        let (name, _, upstream) = try await self.move(of: bucket)
        var warnings: [String] = []
        let compares = run.mode == .check || run.mode == .finish
        if upstream.state == .open, run.mode != .abandon, compares || upstream.isInternal {
            let source = ImportRequest(remote: upstream.remote, source: upstream.bucket)
            let planner = try await ImportPlanner(source, into: bucket, access: self)
            if compares { warnings = try await planner.compareSettings(before: request) }
            if upstream.isInternal {
                try await planner.checkSourceIsHere()
                warnings.append(ImportPlanner.internalWarning)
            }
        }
        let total = request.totalKeys.map { KeyCount(keys: $0, bytes: request.totalBytes ?? 0) }
        do {
            let job = try await self.store.imports.start(run, into: name, total: total)
            var report = ImportReport(of: name, from: upstream, job: job, at: self.store.metadata.ballots.now())
            report.warnings = warnings
            return report
        } catch let refusal as ImportRegistry.Refusal { throw AdminError(refusal, of: name) }
    }

    private func move(of bucket: String) async throws -> (BucketName, BucketID, Upstream) {
        let name = try Self.bucketName(bucket, kind: .unknown)
        let record = try await self.store.metadata.bucketRecord(name)
        guard let upstream = record.settings.upstream else { throw AdminError(.notBegun, of: name) }
        return (name, record.id, upstream)
    }

    // MARK: Users

    /// Adds what MinIO has and this cluster lacks, in one change.
    func importUsers(of name: String, by request: UserImportRequest) async throws -> UserImportReport {
        let remote = try await self.remote(name)
        let archive: [UInt8]
        do throws(RemoteError) {
            archive = try await self.connector.client(of: remote).identityExport()
        } catch {
            throw RemoteError(error.problem, "users need a MinIO and its root key: \(error)")
        }
        let record = try await self.store.accessKeys()
        let buckets = try await self.store.bucketsWithDocuments()
        let found = try await self.store.metadata.environment.threads.run {
            Result {
                UserImport(
                    try MinIOExport(archive),
                    from: (name, remote),
                    into: record,
                    settings: self.settings,
                    buckets: buckets
                )
            }
        }.get()
        guard !request.dryRun else { return found.report }
        var keys: [AccessKey] = []
        for key in found.keys { keys.append(try await self.store.protected(key)) }
        try await self.change { [keys] editor in
            let now = editor.identities
            let before = record.identities
            guard (now.policies, now.users, now.groups) == (before.policies, before.users, before.groups),
                editor.keys.map(\.id) == record.keys.map(\.id)
            else { throw AdminError(.conflict, "keys or users have changed meanwhile: repeat the command") }
            editor.keys += keys
            editor.remotes[name]?.importedNames = Set(remote.importedNames + found.report.users + found.report.keys)
                .sorted()
            editor.identities.policies = found.identities.policies
            editor.identities.users = found.identities.users
            editor.identities.groups = found.identities.groups
        }
        return found.report
    }
}

extension RemoteDocument {
    init(name: String, _ remote: RemoteRecord) {
        self.init(name: name, url: remote.url, accessKey: remote.accessKey)
        self.secretKey = remote.secret.revealed
        self.region = remote.region
        self.authorities = remote.authorities.unlessEmpty
    }
}

extension RemoteRecord {
    /// Refuses a replacement with another URL: the next run of an open move would replace its objects by those of the
    /// other store, and a replication would send it all objects.
    func checkAddress(of new: RemoteRecord, named name: String) throws(AdminError) {
        guard new.url != self.url else { return }
        throw AdminError(.conflict, "\(name) is \(self.url): delete it first if that store has a new address")
    }

    init(checking document: RemoteDocument) throws(AdminError) {
        func fitsHeader(_ text: String) -> Bool {
            (1...Limit.accessKeyBytes).contains(text.utf8.count) && text.utf8.allSatisfy { (0x21...0x7E).contains($0) }
        }
        self.init(
            url: document.url,
            region: document.region ?? "us-east-1",
            accessKey: document.accessKey,
            secret: SecretText(document.secretKey ?? "")
        )
        self.authorities = document.authorities ?? ""
        try AdminError.checkServer(named: document.name, authorities: self.authorities)
        try AdminError.require(
            ServerURL(self.url, allowsPlain: true)?.target == "/",
            "URL (valid: https://HOST:PORT or http://HOST:PORT, without a bucket)"
        )
        try AdminError.require(
            fitsHeader(self.accessKey) && fitsHeader(self.region),
            "access key or region (valid: 1 to 128 printable characters)"
        )
        try AdminError.require(
            AccessKey.isSecret(self.secret.revealed),
            "secret key (valid: 8 to 128 printable characters)"
        )
    }
}

extension AdminError {
    static func require(_ isValid: Bool, _ field: String) throws(AdminError) {
        if !isValid { throw AdminError(.invalid, "invalid \(field)") }
    }

    /// Checks the fields that remotes and webhooks have in common.
    static func checkServer(named name: String, authorities: String) throws(AdminError) {
        try require(KeyRoster.isNewName(name), "name (valid: 1 to 64 letters, digits and +=,.@_-)")
        try require(
            authorities.utf8.count <= 32 << 10 && !authorities.contains("PRIVATE KEY"),
            "authorities (valid: 32 KiB of certificates as PEM, and no private key)"
        )
    }

    init(_ error: RemoteError) {
        self.init(error.problem == .sourceUnavailable ? .unavailable : .conflict, "the other store: \(error)")
    }

    fileprivate init(_ refusal: ImportRegistry.Refusal, of name: BucketName) {
        switch refusal {
        case .notBegun:
            self.init(.unknown, "\(name) has no move (list all with: triolet import status)")
        case .finished:
            self.init(.conflict, "the move of \(name) has ended, and no run follows that")
        case .running:
            self.init(.conflict, "\(name) has a run (see: triolet import status \(name) --watch)")
        case .tooManyJobs: self.init(.unavailable, "too many jobs are active")
        }
    }
}
