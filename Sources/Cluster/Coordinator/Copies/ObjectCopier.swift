import ChunkClient
import Content
import Encryption
import Manifests
package import MetadataClient
import ObjectStore
import StoreModel

/// Copies objects on the server.
///
/// Problem: a copy should cost the same at any size, and still outlive its source. Idea: chunks belong to a manifest,
/// and versions only reference it. So most copies add a reference and a version, and move no content. ``CopyMethod``
/// takes the first of these methods that applies:
///
///     method      when                                          what moves
///     rewrite     content is to be encrypted, or content        all bytes, through this node
///                 under a customer's key is to be decrypted
///     inline      the source is so short that its version       those bytes, in the new version
///                 holds the bytes
///     reference   the storage class stays the same, and the     nothing
///                 client asks for no independent copy
///     pullChunks  otherwise                                     the chunks as they are stored,
///                                                               from node to node
///
/// Content that is encrypted as a whole changes its key without moving: only its content key is wrapped again. With any
/// method this node reads the source once if the request requires a checksum that is not stored.
///
/// Invariant: the target becomes visible by one atomic change of its key's register, and only after a reference of its
/// own keeps all its chunks on a quorum. That is why a crash is safe. Before that change the key has its old version,
/// and a background job, the orphan search, removes the references and chunks that no version names. After it the copy
/// is complete, whatever happens to the source. The same change records the request's token, so that a retry gets the
/// first answer.
///
/// Clients enter through ObjectCopier+Requests.swift, and jobs through ObjectCopier+Jobs.swift. Source:
/// docs/protocol/content.md.
package final class ObjectCopier: Sendable {
    /// Maximum lookups of the source; a copy retries if the content is deleted concurrently.
    static let sourceAttempts = 5

    /// What a copy has read and decided before it touches content.
    struct Plan: Sendable {
        let request: CopyRequest
        let source: ObjectLocation
        /// The source's version that is copied.
        let version: Version
        let target: ObjectLocation
        /// Whether the target's bucket comes from the cache and has not been revalidated.
        let hasCachedBucket: Bool
        let admission: VersionWriter.Admission
        let progress: CopyProgress
        /// The target's time is not before this one.
        let began: HybridTime
        /// Identifies the tries of the request; nil if it has no token.
        let attempt: RequestTry?

        /// The S3 version id of the source; nil in a bucket that never kept versions.
        var sourceName: VersionName? { self.version.name(in: self.source.bucket) }
    }

    package let metadata: MetadataClient
    let manifests: ManifestStore
    let versions: VersionWriter
    package let table: CopyTable
    let lifecycleDay: LifecycleDay
    let upstream: any UpstreamSource

    init(versions: VersionWriter, table: CopyTable, lifecycleDay: LifecycleDay, upstream: any UpstreamSource) {
        self.metadata = versions.metadata
        self.manifests = versions.manifests
        self.versions = versions
        self.table = table
        self.lifecycleDay = lifecycleDay
        self.upstream = upstream
    }

    // MARK: - One copy, from top to bottom

    /// Finds the source, and copies it; again if its content is deleted in between.
    ///
    /// `cached` is the target's bucket; it is read if that is nil.
    func copyLatestSource(
        of request: CopyRequest,
        to cached: BucketRecord?,
        progress: CopyProgress
    ) async throws(ClusterError) -> CopyResult {
        let (bucket, found) = try await self.findBucketAndSource(of: request, cached: cached, progress: progress)
        try bucket.checkAccepts(request.lock)
        var (source, version) = found
        var id = self.metadata.newVersion()
        for attempt in 1...Self.sourceAttempts {
            try request.check(version, at: source)
            let plan = Plan(
                request: request,
                source: source,
                version: version,
                target: ObjectLocation(name: request.target, bucket: bucket),
                hasCachedBucket: cached != nil,
                admission: .quota(bytes: version.size),
                progress: progress,
                began: self.metadata.ballots.now(),
                attempt: self.attempt(of: request)
            )
            if case .copied(let result) = try await self.execute(plan, as: id) { return result }
            if attempt == Self.sourceAttempts { break }
            id = self.newVersion(after: id)
            version = try await self.manifests.archive.sourceVersion(request.sourceVersion, of: source)
        }
        throw ClusterError(.busy, facts: ["attempts": "\(Self.sourceAttempts)"])
    }

    /// Gives a draft the source's content by the method that applies, and commits it.
    ///
    /// The ``VersionDraft`` is the target's new version. Unless that is committed, it releases all that was referenced
    /// or stored for it.
    func execute(_ plan: Plan, as id: VersionID) async throws(ClusterError) -> CopyOutcome<CopyResult> {
        try await self.versions.withDraft(at: plan.target, admission: plan.admission, id: id) {
            draft throws(ClusterError) -> CopyOutcome<CopyResult> in
            let wanted = self.metadata.keyring.encryption(plan.request.encryption, in: plan.target.bucket)
            guard let content = try await self.describeCopy(plan, encryption: wanted) else { return .sourceGone }
            let method = CopyMethod(source: plan.version, request: plan.request, encryption: wanted)
            let outcome =
                switch method {
                case .rewrite: try await self.rewrite(content, plan: plan, into: draft)
                case .inline: try await self.copyInline(content, plan: plan, into: draft)
                case .reference: try await self.copyByReference(content, plan: plan, into: draft)
                case .pullChunks: try await self.pullChunks(content, plan: plan, into: draft)
                }
            guard case .copied(let copied) = outcome else { return .sourceGone }
            assert(copied.content.size == plan.version.size, "A copy has the size of its source.")

            let committed = try await self.commit(copied.content, plan: plan, in: draft)
            #if INJECTED_BUGS
            if method == .reference { await self.addReferenceLate(in: draft) }
            #endif
            let mode: CopyRequest.Mode = method == .reference ? .reference : .independent
            return .copied(self.result(of: committed, copied: copied, mode: mode, plan: plan))
        }
    }

    // MARK: - The four methods

    // A method that stores chunks first revalidates a cached bucket, since it would move them in vain if the bucket is
    // gone. For the others the commit finds that out.

    /// Reads the source through this node, and stores it again: under a new key, or unencrypted.
    private func rewrite(
        _ content: DraftContent,
        plan: Plan,
        into draft: VersionDraft
    ) async throws(ClusterError) -> CopyOutcome<CopiedContent> {
        let keyring = self.metadata.keyring
        var old: ContentKey?
        if let source = plan.version.encryption, !source.isPartial {
            // A wrong customer's key is refused before anything is written.
            old = try keyring.unwrap(source.key, with: plan.request.sourceKey)
        }
        let key = try await keyring.newKey(plan.request.encryption, in: plan.target.bucket)
        try await self.revalidateBucket(plan)
        try plan.progress.check()
        if case .manifest = plan.version.content {
            guard let source = try await self.manifests.content(of: plan.version), try await draft.protect(source)
            else { return .sourceGone }
        }
        var parts = try await self.manifests.parts(of: plan.version)
        // The target keeps the source's parts, but the extents describe the old stored bytes.
        parts?.extents = []
        let changesETags = [old, key].contains { $0?.wrapped.hidesPartETags == true }
        if changesETags {
            let keys = PartCopier.Keys(source: old, target: key)
            parts = parts?.mappingETags { keys.etag(ofSource: $0, isOfPart: true) }
        }

        let size = content.size
        let chunks = Int((size + UInt64(Limit.chunkBytes) - 1) / UInt64(Limit.chunkBytes))
        plan.progress.plan(.independent, chunks: chunks, bytes: size)
        var stored = try await draft.store(
            self.body(of: plan),
            announced: size,
            as: plan.request.storageClass,
            bytesMax: size,
            key: key,
            parts: parts.map { list in { @Sendable in list } }
        )
        plan.progress.completed(chunks: chunks, bytes: size)
        stored.checksums = content.checksums
        stored.parts = content.parts
        // The ETag of an object with parts is not the MD5 that was just computed.
        if plan.version.isMultipart {
            stored.etag = changesETags ? Self.etag(of: plan.version, parts: parts) : content.etag
        }
        return .copied(CopiedContent(content: stored, bytesMoved: size))
    }

    /// Takes the bytes from the source's version.
    ///
    /// They become a chunk if the target's bucket has a lower limit for inline content, as buckets with versions or
    /// snapshots have.
    private func copyInline(
        _ content: DraftContent,
        plan: Plan,
        into draft: VersionDraft
    ) async throws(ClusterError) -> CopyOutcome<CopiedContent> {
        plan.progress.plan(.independent, chunks: 0, bytes: content.size)
        guard draft.needsChunk(for: content) else {
            return .copied(CopiedContent(content: content))
        }
        try await self.revalidateBucket(plan)
        let stored = try await draft.store(inline: content, as: plan.request.storageClass)
        return .copied(CopiedContent(content: stored, bytesMoved: content.size))
    }

    /// Adds a reference for the target to the source's manifest.
    private func copyByReference(
        _ content: DraftContent,
        plan: Plan,
        into draft: VersionDraft
    ) async throws(ClusterError) -> CopyOutcome<CopiedContent> {
        guard let source = SharedContent(of: plan.version) else {
            preconditionFailure("Version \(plan.version.id) has inline content.")
        }
        plan.progress.plan(.reference, chunks: 0, bytes: content.size)
        #if INJECTED_BUGS
        if let shared = await self.shareWithoutReference(source, as: content, in: draft) {
            return .copied(CopiedContent(content: shared))
        }
        #endif
        guard let shared = try await draft.share(source, as: content) else { return .sourceGone }
        return .copied(CopiedContent(content: shared))
    }

    /// Makes the target's replicas pull all chunks, while a temporary reference keeps the source.
    private func pullChunks(
        _ content: DraftContent,
        plan: Plan,
        into draft: VersionDraft
    ) async throws(ClusterError) -> CopyOutcome<CopiedContent> {
        try await self.revalidateBucket(plan)
        try plan.progress.check()
        guard let source = try await self.manifests.content(of: plan.version), try await draft.protect(source) else {
            return .sourceGone
        }
        let copied = try await draft.pull(
            source,
            as: content,
            storageClass: plan.request.storageClass,
            parts: try await self.manifests.parts(of: plan.version),
            progress: plan.progress
        )
        return .copied(copied)
    }

    // MARK: - The commit

    /// Makes the target visible, if its condition holds inside the change of its register.
    private func commit(
        _ content: DraftContent,
        plan: Plan,
        in draft: VersionDraft
    ) async throws(ClusterError) -> CommittedVersion {
        let request = plan.request
        var metadata = request.metadata ?? plan.version.metadata
        if request.metadata == nil { metadata.websiteRedirect = request.websiteRedirect }
        let attributes = ObjectAttributes(
            metadata: metadata,
            storageClass: request.storageClass,
            tags: request.tags ?? plan.version.tags,
            access: request.access,
            lock: request.lock
        )
        let modified = max(plan.began, self.metadata.ballots.now())
        var version = try draft.version(
            of: content,
            attributes: attributes,
            modified: modified,
            replica: request.replica
        )
        if let time = request.keptTime {
            version.keptTime = time
            version.listsMilliseconds = plan.version.listsMilliseconds
        }
        draft.recordCopySource(plan.source.copySource(of: plan.version))
        return try await draft.commit(
            version,
            if: request.condition,
            request: plan.attempt.map {
                PutChange.Request(.copy(source: plan.sourceName), $0, began: plan.began)
            },
            isCopy: true
        )
    }
}
