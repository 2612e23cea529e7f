package import ChunkClient
package import Coordinator
package import Logging
import Manifests
package import MetadataClient
package import ObjectStore
import Runtime
package import StoreModel
import Synchronization

/// Reads a key from the source of a live import, as long as neither the import nor a client has written the key here
/// (it is untouched).
///
/// Problem: clients use a bucket before its objects have arrived, and must not notice that. Idea: the source has no
/// writers, and a key never becomes untouched again while the import is open. So a request that depends on a key's past
/// first imports the key, or learns that the source lacks it, and is then an ordinary request. Lists are merged
/// (``MergedListing``).
///
/// Invariant: the source answers only for a key that was untouched while the import was open, at some instant during
/// the request. Such a key is absent only if the source answers "no such key".
///
/// Source: docs/protocol/imports.md, "Live imports".
package final class ReadThrough: UpstreamSource {
    /// How long a read waits for a small object to be imported, before it reads the object from the source instead.
    private static let readPatience = Duration.seconds(5)
    /// How long a copy waits for its source object to be imported; the gateway keeps the client's connection alive
    /// meanwhile.
    private static let copyPatience = Duration.seconds(15 * 60)

    /// Whether this cluster or the source has the current state of a key.
    enum Lookup {
        /// The key's record in this cluster has the current state, so the import's source need not be asked about the
        /// key, now or later.
        case here
        case nowhere
        case atSource(SourceObject)
    }

    let versions: VersionWriter
    private let connector: (any RemoteConnector)?
    private let logger: Logger
    /// The links to the sources, by the names of their remotes.
    private let links = Mutex(BoundedCache<String, UpstreamLink>(countMax: 100))
    /// The cached clients of the sources; a changed access key of a remote takes effect when its entry expires.
    private let sources = Mutex(BoundedCache<BucketID, any RemoteStore>(countMax: 1_000, ageMax: .seconds(1)))

    package init(versions: VersionWriter, connector: (any RemoteConnector)?, logger: Logger) {
        self.versions = versions
        self.connector = connector
        self.logger = logger
    }

    private var metadata: MetadataClient { self.versions.metadata }

    // MARK: - What requests need

    package func open(_ name: ObjectName, version: VersionName?) async throws(ClusterError) -> (any ObjectHandle)? {
        guard let object = try await self.object(name, version: version) else { return nil }
        // If the source sends no ETag, the object is imported first, because only the import can compute an ETag.
        guard object.remote.etag != nil else {
            try await object.bringHere(within: UpstreamLink.timeout)
            return nil
        }
        guard !object.isLong else { return object }
        do throws(ClusterError) { try await object.bringHere(within: Self.readPatience) } catch {
            // If the import fails because of this cluster, for example on a full disk or quota, the client still reads
            // the object from the source.
            guard error.code == .needsUpstream else { return object }
            throw error
        }
        return nil
    }

    package func fetch(
        _ name: ObjectName,
        version: VersionName?,
        for copy: CopyProgress,
        check: (ObjectSummary) throws(ClusterError) -> Void
    ) async throws(ClusterError) {
        guard let object = try await self.object(name, version: version) else { return }
        if object.remote.etag != nil { try check(object.summary) }
        try await object.bringHere(within: Self.copyPatience, for: copy)
    }

    package func fetch(toDecide condition: WriteCondition, at target: ObjectLocation) async throws(ClusterError) -> Bool
    {
        precondition(target.bucket.settings.readsThrough, "The store asks only during a live import.")
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.conditionIgnoresSource) { return false }
        #endif
        guard case .atSource(let object) = try await self.lookUp(target) else { return true }
        let remote = object.remote
        if let etag = remote.etag,
            let refusal = condition.refusal(onETag: etag, size: remote.size, modified: remote.modified)
        {
            throw ClusterError(refusal)
        }
        try await object.bringHere(within: UpstreamLink.timeout)
        return true
    }

    package func lacks(_ target: ObjectLocation) async throws(ClusterError) -> Bool {
        if case .nowhere = try await self.lookUp(target) { true } else { false }
    }

    package func mergedPage(
        _ request: ListRequest,
        of bucket: BucketRecord,
        lister: ObjectLister
    ) async throws(ClusterError) -> (entries: [(name: [UInt8], version: Version?)], next: [UInt8]?)? {
        var listing = try await MergedListing(of: bucket, named: request.bucket.name, lister: lister, readThrough: self)
        let page = try await listing.page(request)
        assert(page.entries.count <= request.limit, "A merged page keeps the limit of its request.")
        return try await self.isStillLive(bucket, name: request.bucket) ? page : nil
    }

    // MARK: - Asking the source

    /// Finds out whether a read of a key is answered from this cluster, from the import's source, or with "not found"
    /// (rule UP-4).
    ///
    /// It reads the key's record, and then the bucket's record. It asks the source only if nothing has changed the key
    /// here and the import is still open. In a bucket that does not serve reads from a source, it returns `.here`
    /// without reading anything.
    func lookUp(_ target: ObjectLocation) async throws(ClusterError) -> Lookup {
        guard target.bucket.settings.readsThrough else { return .here }
        await self.metadata.environment.failpoint(.readThrough)
        guard try await self.metadata.record(target).effectiveImportState == .untouched,
            try await self.isStillLive(target.bucket, name: target.name.bucket)
        else { return .here }
        let (source, link) = try await self.connect(target.bucket, named: target.name.bucket.name)
        let key = target.name.key
        let remote = try await link.ask { () -> RemoteObject? in
            #if INJECTED_BUGS
            if self.metadata.settings.injects(.outageCountsAsAbsence) {
                return try? await source.find(key)
            }
            #endif
            return try await source.find(key)
        }
        guard let remote else { return .nowhere }
        let transfer = VersionTransfer(source: source, target: target, importState: .untouched, versions: self.versions)
        return .atSource(await SourceObject(remote, transfer: transfer, link: link))
    }

    /// Reads the bucket's record again, and returns whether its live import is still open.
    ///
    /// Callers check this after they have read the records of keys. Closing an import removes the records that remember
    /// clients' deletions, so after that a deleted key would look untouched, and would wrongly be served from the
    /// source.
    func isStillLive(_ bucket: BucketRecord, name: BucketReference) async throws(ClusterError) -> Bool {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.missTrustsOldBucket) { return true }
        #endif
        let now = try await self.metadata.bucketRecord(name)
        return now.id == bucket.id && now.settings.readsThrough
    }

    /// Returns the source of a bucket's import, and the link that limits the requests to that source.
    func connect(
        _ bucket: BucketRecord,
        named name: BucketName
    ) async throws(ClusterError) -> (any RemoteStore, UpstreamLink) {
        guard let upstream = bucket.settings.upstream else {
            preconditionFailure("The bucket has an import.")
        }
        let link = self.links.withLock { links in
            let link =
                links.value(for: upstream.remote)
                ?? UpstreamLink(to: upstream.remote, environment: self.metadata.environment, logger: self.logger)
            links.insert(link, for: upstream.remote)
            return link
        }
        let now = self.metadata.environment.time.now
        if let source = self.sources.withLock({ $0.value(for: bucket.id, at: now) }) {
            return (source, link)
        }
        do {
            let source = try await self.metadata.source(
                of: upstream,
                for: ImportTarget(name, id: bucket.id),
                through: self.connector
            )
            self.sources.withLock { $0.insert(source, for: bucket.id, at: now) }
            return (source, link)
        } catch { throw link.failure(error) }
    }

    /// Looks up an object that has not been imported yet, and so has to be read from the import's source.
    ///
    /// - Returns: nil if the request has to be answered from the key's record in this cluster instead.
    private func object(_ name: ObjectName, version: VersionName?) async throws(ClusterError) -> SourceObject? {
        let bucket =
            if let cached = self.metadata.freshCachedBucket(of: name.bucket), cached.settings.readsThrough {
                cached
            } else {
                try await self.metadata.bucketRecord(name.bucket)
            }
        switch try await self.lookUp(ObjectLocation(name: name, bucket: bucket)) {
        case .here: return nil
        case .nowhere: throw ClusterError(version == nil ? .objectNotFound : .versionNotFound)
        case .atSource(let object): return object
        }
    }
}
