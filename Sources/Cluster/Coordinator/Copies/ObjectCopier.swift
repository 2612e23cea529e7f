import ChunkClient
import Content
import Manifests
import MetadataClient
import ObjectStore
import Runtime
import StoreModel

/// Copies objects: by reference to the source's manifest, or with chunks of their own.
///
///     copy ─► find the source ─► copyByReference    (same storage class; no content moves)
///                            ├─► copyIndependently  (target's replicas pull the chunks)
///                            ├─► copyInline         (content in the version itself)
///                            └─► copyRecoded        (to or from plain; through the coordinator)
///
/// Source: docs/protocol/content.md.
final class ObjectCopier: Sendable {
    /// Maximum lookups of the source; a copy retries if the content is deleted concurrently.
    static let sourceAttempts = 5

    /// What a copy has decided before it reads content.
    struct Plan: Sendable {
        let request: CopyRequest
        let source: ObjectLocation
        /// The source's version that is copied; a copy gives it the target's ETag and key.
        var version: Version
        /// The checksums of the target.
        var checksums: [Checksum]
        let target: ObjectLocation
        /// Whether the target's bucket comes from the cache and has not been revalidated.
        let hasCachedBucket: Bool
        /// The target's version.
        let versionID: VersionID
        let progress: CopyProgress
        /// The target's time is not before this one.
        let began: HybridTime
        /// Identifies the tries of the request; nil if it has no token.
        let attempt: RequestTry?

        /// The S3 version id of the source; nil in a bucket that never kept versions.
        var sourceName: VersionName? { self.version.name(in: self.source.bucket) }
    }

    let metadata: MetadataClient
    let manifests: ManifestStore
    let writer: ObjectWriter
    private let table: CopyTable
    private let lifecycleDay: LifecycleDay

    init(writer: ObjectWriter, table: CopyTable, lifecycleDay: LifecycleDay) {
        self.metadata = writer.metadata
        self.manifests = writer.manifests
        self.writer = writer
        self.table = table
        self.lifecycleDay = lifecycleDay
    }

    func copy(_ request: CopyRequest) async throws(ClusterError) -> CopyResult {
        do throws(ClusterError) { return try await self.execute(request) } catch {
            let first = try await self.writer.idempotency.firstTry(
                of: self.attempt(of: request),
                at: request.target,
                after: error
            )
            let mode: CopyRequest.Mode = request.mode == .independent ? .independent : .reference
            return self.result(
                repeating: first.request,
                version: first.version,
                at: first.location,
                mode: mode
            )
        }
    }

    private func attempt(of request: CopyRequest) -> RequestTry? {
        self.writer.idempotency.attempt(request.token, operation: .copy, name: request.target) {
            request.condition.encode(into: &$0)
            $0.write(request.source)
            $0.writeString(request.sourceVersion?.description ?? "")
            $0.writeConditions(of: request.token)
        }
    }

    private func execute(_ request: CopyRequest) async throws(ClusterError) -> CopyResult {
        try await self.table.run(request.source, to: request.target) {
            progress throws(ClusterError) in
            let cached = self.cachedBucket(for: request)
            do throws(ClusterError) {
                return try await self.copy(request, to: cached, progress: progress)
            } catch {
                guard cached != nil, error.code == .bucketNotFound else { throw error }
            }
            // Nothing was written. The cached bucket is gone; another one may have its name.
            return try await self.copy(request, to: nil, progress: progress)
        }
    }

    /// The target's bucket if the copy can be committed without revalidating it.
    ///
    /// As with a short put, a successful accept proves that the bucket exists; otherwise the
    /// reference is discarded. A copy that moves content calls ``revalidateBucket(_:)`` first.
    private func cachedBucket(for request: CopyRequest) -> BucketRecord? {
        guard request.condition == .none, request.mode != .independent, request.lock.isEmpty else {
            return nil
        }
        return self.metadata.freshCachedBucket(of: request.target.bucket)
    }

    /// - Throws: `bucketNotFound` if the target's bucket is not the cached one any more.
    func revalidateBucket(_ plan: Plan) async throws(ClusterError) {
        guard plan.hasCachedBucket else { return }
        let bucket = try await self.metadata.writableBucket(plan.target.name.bucket)
        guard bucket.isSameGeneration(as: plan.target.bucket) else {
            throw ClusterError(.bucketNotFound)
        }
    }

    /// Reads the source and, unless it is cached, the target's bucket at the same time.
    private func findBucketAndSource(
        of request: CopyRequest,
        cached: BucketRecord?
    ) async throws(ClusterError) -> (BucketRecord, (ObjectLocation, Version)) {
        let archive = self.manifests.archive
        if let cached {
            return (cached, try await archive.findSource(request.source, request.sourceVersion))
        }
        async let found = outcome { () throws(ClusterError) in
            try await archive.findSource(request.source, request.sourceVersion)
        }
        let bucket = try await self.metadata.writableBucket(request.target.bucket)
        return (bucket, try await found.get())
    }

    /// Copies into the cached bucket; reads the bucket if that is nil.
    private func copy(
        _ request: CopyRequest,
        to cached: BucketRecord?,
        progress: CopyProgress
    ) async throws(ClusterError) -> CopyResult {
        let (bucket, found) = try await self.findBucketAndSource(of: request, cached: cached)
        let target = ObjectLocation(name: request.target, bucket: bucket)
        try bucket.checkAccepts(request.lock)
        var (source, version) = found
        var versionID = self.metadata.newVersion()
        for attempt in 1...Self.sourceAttempts {
            try request.sourceCheck(version.summary(in: source.bucket))
            guard version.size <= request.sizeMax else {
                throw ClusterError(
                    .entityTooLarge,
                    facts: ["bytes": "\(version.size)", "max": "\(request.sizeMax)"]
                )
            }
            let room = try await self.metadata.admitVersion(of: version.size, at: target)
            defer { room?.end(isStored: false) }
            var plan = Plan(
                request: request,
                source: source,
                version: version,
                checksums: version.checksums,
                target: target,
                hasCachedBucket: cached != nil,
                versionID: versionID,
                progress: progress,
                began: self.metadata.ballots.now(),
                attempt: self.attempt(of: request)
            )
            if let checksums = try await self.checksums(plan) {
                plan.checksums = checksums
                if let result = try await self.copy(plan) {
                    room?.end(isStored: true)
                    return result
                }
            }
            if attempt == Self.sourceAttempts { break }
            versionID = self.metadata.newVersion()
            #if INJECTED_BUGS
            if self.metadata.settings.injects(.orphanSearchIgnoresManifest) {
                versionID = plan.versionID
            }
            #endif
            version = try await self.manifests.archive.sourceVersion(
                request.sourceVersion,
                of: source
            )
        }
        throw ClusterError(.busy, facts: ["attempts": "\(Self.sourceAttempts)"])
    }

    /// Gives the target the source's stored bytes, plain or encrypted.
    ///
    /// - Returns: nil if the source's content is gone: the source has to be found again.
    func copyAsStored(_ plan: Plan) async throws(ClusterError) -> CopyResult? {
        switch plan.version.content {
        case .inline(let bytes):
            plan.progress.plan(.independent, chunks: 0, bytes: plan.version.size)
            if bytes.count > plan.target.bucket.inlineBytes {
                try await self.revalidateBucket(plan)
                return try await self.copyInline(bytes, plan: plan)
            }
            let stored = try await self.commit(plan, .inline(bytes), nil, from: nil)
            return self.result(plan, stored: stored, mode: .independent)
        case .manifest:
            let isSameClass = plan.version.storageClass == plan.request.storageClass
            if plan.request.mode != .independent, isSameClass,
                let content = SharedContent(of: plan.version)
            {
                return try await self.copyByReference(content, plan: plan)
            }
            try await self.revalidateBucket(plan)
            guard let content = try await self.manifests.content(of: plan.version) else {
                return nil
            }
            return try await self.copyIndependently(content, plan: plan)
        }
    }

    /// The target's checksums: the source's, or the one that the request requires.
    ///
    /// - Returns: nil if the source's content is gone: the source has to be found again.
    private func checksums(_ plan: Plan) async throws(ClusterError) -> [Checksum]? {
        let (wanted, whole) = (plan.request.checksums, 0..<plan.version.size)
        guard let algorithm = wanted.required else { return plan.checksums }
        var known = try await self.manifests.digests(of: whole, in: plan.version, by: wanted)
        if known?.lacks(wanted) == true {
            let object = ObjectReader(
                manifests: self.manifests,
                target: plan.source,
                version: plan.version
            )
            let bytes = ObjectBody(
                reader: object.read(whole, key: plan.request.sourceKey),
                progress: plan.progress
            )
            known = try await RangeDigests(reading: bytes, by: wanted, needsETag: false)
        }
        guard let known else { return nil }
        let algorithms = algorithm == .crc64nvme ? [algorithm] : [algorithm, .crc64nvme]
        return algorithms.compactMap { known.checksums[ofContent: $0] }.stored(
            under: self.metadata.clusterFormat
        )
    }

    /// Commits the target's version with this content and the reference that keeps it.
    func commit(
        _ plan: Plan,
        _ content: VersionContent,
        _ reference: ManifestReference?,
        from promised: SharedBallot?
    ) async throws(ClusterError) -> CommittedVersion {
        var metadata = plan.request.metadata ?? plan.version.metadata
        if plan.request.metadata == nil { metadata.websiteRedirect = plan.request.websiteRedirect }
        var version = Version(
            id: plan.versionID,
            etag: plan.version.etag,
            size: plan.version.size,
            modified: plan.request.keepsTime
                ? plan.version.modified : max(plan.began, self.metadata.ballots.now()),
            checksums: plan.checksums,
            content: content,
            parts: plan.version.parts,
            attributes: ObjectAttributes(
                metadata: metadata,
                storageClass: plan.request.storageClass,
                tags: plan.request.tags ?? plan.version.tags,
                access: plan.request.access,
                lock: plan.request.lock
            )
        )
        version.encryption = plan.version.encryption
        let request = plan.attempt.map {
            PutChange.Request(.copy(source: plan.sourceName), $0, began: plan.began)
        }
        return try await self.manifests.commit(
            PutChange(version, condition: plan.request.condition, request: request),
            at: plan.target,
            reference: reference,
            from: promised
        )
    }

    func result(
        _ plan: Plan,
        stored: CommittedVersion,
        mode: CopyRequest.Mode,
        chunksPulled: Int = 0,
        bytesMoved: UInt64 = 0
    ) -> CopyResult {
        if let first = stored.firstTry {
            return self.result(
                repeating: first,
                version: stored.version,
                at: plan.target,
                mode: mode
            )
        }
        var result = CopyResult(
            summary: stored.version.summary(asCurrentOf: plan.target, self.lifecycleDay),
            mode: mode,
            chunksPulled: chunksPulled,
            bytesMoved: bytesMoved
        )
        result.source = plan.sourceName
        return result
    }

    /// Builds the result of a retry from its first try, and reports no bytes as moved.
    private func result(
        repeating first: RecentRequest,
        version: Version,
        at target: ObjectLocation,
        mode: CopyRequest.Mode
    ) -> CopyResult {
        self.writer.idempotency.countRepetition(.copy)
        let summary = version.summary(asCurrentOf: target, self.lifecycleDay)
        var result = CopyResult(summary: summary, mode: mode, chunksPulled: 0, bytesMoved: 0)
        if case .stored(let source) = first.effect { result.source = source }
        return result
    }
}
