package import AdminAPI
import AdminCore
import Coordinator
import MetadataClient
package import ObjectStore
import OutgoingHTTP
package import S3Client
package import StoreModel

extension RemotesFeature {
    func remotes() async throws -> RemoteList {
        RemoteList(
            remotes: try await self.store.servers().remotes.sortedByName.map {
                RemoteDocument(name: $0.key, $0.value).withoutSecrets
            }
        )
    }

    /// Tries the access key at the other store, and saves the remote only if the store accepts the key.
    func add(_ document: RemoteDocument) async throws -> RemoteDocument {
        var document = document
        var remote = try RemoteRecord(checking: document)
        if let present = try await self.store.servers().remotes[document.name] {
            try present.checkAddress(of: remote, named: document.name)
        } else if remote.isInTheClear, document.allowHttp != true {
            throw AdminError(
                .invalid,
                "without TLS objects travel readable, also encrypted ones: use https://, or accept that (--allow-http)"
            )
        }
        if let region = try await self.connector.client(of: remote).patient.check() {
            document.region = document.region ?? region
            remote = try RemoteRecord(checking: document)
            guard try await self.connector.client(of: remote).patient.check() == nil else {
                throw RemoteError(.sourceDenied, "it demands the region \(region)")
            }
        }
        try await self.set(remote, named: document.name)
        return RemoteDocument(name: document.name, remote).withoutSecrets
    }

    package func set(_ remote: RemoteRecord, named name: String) async throws {
        let stored = try await self.store.protected(remote)
        try await self.changeRemotes { remotes in
            try remotes[name]?.checkAddress(of: remote, named: name)
            remotes[name] = stored
        }
    }

    /// Describes what the deletion of a remote would do to a bucket that uses the remote; nil if no bucket uses it.
    func use(ofRemote name: String) async throws -> String? {
        guard try await self.store.servers().remotes[name] != nil else { return nil }
        let listing = self.store.metadata.listing()
        for (bucket, record) in try await listing.buckets(keeping: [.upstream, .replication]) {
            if let upstream = record.settings.upstream, upstream.remote == name, upstream.state == .open {
                return "the import of \(bucket) is open, and would go on with any store that gets"
                    + " this name: finish it first"
            }
            if record.settings.replication?.target.remote == name {
                return "\(bucket) would replicate to any store that gets this name: delete that replication first"
            }
        }
        return nil
    }

    func deleteRemote(_ name: String) async throws {
        try await self.changeRemotes {
            guard $0.removeValue(forKey: name) != nil else { throw Self.absent(remote: name) }
        }
        // Removes the list of user and key names that were imported from this remote. This step comes last because its
        // failure does little harm: an import from a later remote of the same name would merely skip those names.
        if try await self.store.accessKeys().imports[name] != nil {
            try await self.access.change { $0.imports[name] = nil }
        }
    }

    private func changeRemotes(_ edit: @escaping @Sendable (inout [String: RemoteRecord]) throws -> Void) async throws {
        try await self.access.changeServers(
            \.remotes,
            kind: "remotes",
            shownAs: RemoteDocument.init(name:_:),
            edit: edit
        )
    }

    func check(remote name: String) async throws {
        guard let region = try await self.client(of: name).check() else { return }
        throw RemoteError(.sourceDenied, "it demands the region \(region)")
    }

    func buckets(ofRemote name: String) async throws -> RemoteBucketList {
        let client = try await self.client(of: name)
        return RemoteBucketList(buckets: try await client.buckets())
    }

    /// Returns a client of a remote.
    ///
    /// The function must not be inlined, or Swift 6.3 crashes in a release build.
    @inline(never)
    package func client(of name: String, importingInto target: ImportTarget? = nil) async throws -> S3Client {
        try self.connector.client(of: try await self.remote(name), importingInto: target).patient
    }

    package func remote(_ name: String) async throws -> RemoteRecord {
        guard let remote = try await self.store.servers().remotes[name] else {
            throw Self.absent(remote: name)
        }
        return remote
    }

    private static func absent(remote name: String) -> AdminError {
        AdminError(.unknown, "no such remote: \(name) (list all with: triolet remote list)")
    }
}

extension RemoteDocument {
    package init(name: String, _ remote: RemoteRecord) {
        self.init(name: name, url: remote.url, accessKey: remote.accessKey)
        self.secretKey = remote.secret.revealed
        self.region = remote.region
        self.caCertificates = remote.caCertificates.unlessEmpty
    }
}

extension RemoteRecord {
    /// Whether requests reach another machine without TLS.
    package var isInTheClear: Bool { ServerURL(self.url) == nil }

    /// Throws if `new`, the record that is to replace this remote's record, has a different URL.
    ///
    /// If the URL could change, an unfinished import from this remote would replace the imported objects by those of
    /// the store at the new URL, and a replication would send all objects to that store.
    package func checkAddress(of new: RemoteRecord, named name: String) throws(AdminError) {
        guard new.url != self.url else { return }
        throw AdminError(.conflict, "\(name) is \(self.url): delete it first if that store has a new address")
    }

    package init(checking document: RemoteDocument) throws(AdminError) {
        func fitsHeader(_ text: String) -> Bool {
            (1...Limit.accessKeyBytes).contains(text.utf8.count) && text.utf8.allSatisfy { (0x21...0x7E).contains($0) }
        }
        self.init(
            url: document.url,
            region: document.region ?? "us-east-1",
            accessKey: document.accessKey,
            secret: SecretText(document.secretKey ?? "")
        )
        self.caCertificates = document.caCertificates ?? ""
        try AdminError.checkServer(named: document.name, caCertificates: self.caCertificates)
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
