import ChunkClient
import Encryption
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
import Runtime
import StoreModel

/// Creates parts of uploads from ranges of objects.
///
/// Problem: clients copy large objects in hundreds of parts, and the copy should still move no content. Idea: a part
/// names the source's chunks, and the upload references the source once for all its parts. Where that is not possible,
/// ``CopyMethod`` has the target's replicas pull the bytes. They pass through the coordinator only if the content is
/// inline, the part is empty or has too many runs, a checksum has to be computed, or the part changes between
/// unencrypted and encrypted.
///
/// Invariant: a part names chunks of another manifest only after its upload references that manifest (rule R1).
///
/// Source: docs/protocol/content.md, "Part copies".
final class PartCopier: Sendable {
    /// What a copy of a part has decided before it reads content.
    struct Plan: Sendable {
        let request: CopyPartRequest
        let source: ObjectLocation
        /// The source's version that is copied.
        let version: Version
        let range: Range<UInt64>
        let target: ObjectLocation
        let upload: Upload
        let progress: CopyProgress
        /// The placement epoch before anything was stored.
        let epoch: UInt64
        let keys: Keys

        var size: UInt64 { UInt64(self.range.count) }

        /// The source's checksum over its whole content: the CRC64NVME if it has one.
        var sourceChecksum: Checksum? {
            let checksums = self.version.checksums
            return checksums[ofContent: .crc64nvme] ?? checksums.first { $0.parts == 0 }
        }
    }

    /// The content of a part, before its record is stored.
    struct CopiedPart: Sendable {
        var etag: String
        var segments: [SegmentRun] = []
        var extents: [Extent] = []
        var checksums: [Checksum] = []
        var source: ManifestID?
        var range: SourceRange?
        var chunksPulled = 0
        var bytesMoved: UInt64 = 0
    }

    let metadata: MetadataClient
    let manifests: ManifestStore
    /// See ``CoordinatorSettings/shortPartBytes``.
    let shortPartBytes: UInt64
    let writer: PartWriter
    private let references: UploadReferences
    private let table: CopyTable
    private let upstream: any UpstreamSource

    init(writer: PartWriter, table: CopyTable, shortPartBytes: UInt64, upstream: any UpstreamSource) {
        self.metadata = writer.metadata
        self.manifests = writer.manifests
        self.shortPartBytes = shortPartBytes
        self.writer = writer
        self.references = UploadReferences(manifests: writer.manifests)
        self.table = table
        self.upstream = upstream
    }

    func copyPart(_ request: CopyPartRequest) async throws(ClusterError) -> CopyPartResult {
        try await self.table.run(request.source, to: request.upload.object, part: request.number) {
            progress throws(ClusterError) in
            try await self.copyPart(request, progress: progress)
        }
    }

    private func copyPart(
        _ request: CopyPartRequest,
        progress: CopyProgress
    ) async throws(ClusterError) -> CopyPartResult {
        async let found = outcome { () throws(ClusterError) in
            try await self.manifests.archive.findSource(
                request.source,
                version: request.sourceVersion,
                for: progress,
                upstream: self.upstream,
                check: request.sourceCheck
            )
        }
        let (target, upload) = try await self.metadata.openUpload(request.upload, records: request.records)
        let place = target.part(request.number, of: upload.id)
        // The promise travels while the content is copied.
        let promise = AsyncPromise<SharedBallot?>()
        async let _ = promise.fulfil(self.metadata.promise(place.key))
        var (source, version) = try await found.get()
        for attempt in 1...ObjectCopier.sourceAttempts {
            let plan = Plan(
                request: request,
                source: source,
                version: version,
                range: try Self.range(request, version: version.summary(in: source.bucket)),
                target: target,
                upload: upload,
                progress: progress,
                epoch: self.manifests.chunks.placementEpoch,
                keys: try self.keys(from: version, to: upload, request)
            )
            let lender: ManifestID? =
                if case .manifest(let manifest, _, _, _) = version.content { manifest } else { nil }
            let room = try await self.metadata.admitPart(of: plan.size, at: place, from: lender)
            let copied = try await room.covering { () throws(ClusterError) -> CopyOutcome<CopyPartResult> in
                guard case .copied(let part) = try await self.copy(plan) else { return .sourceGone }
                let result = try await self.store(part, plan: plan, at: place, promised: await promise.value)
                room?.markStored()
                return .copied(result)
            }
            if case .copied(let result) = copied { return result }
            if attempt == ObjectCopier.sourceAttempts { break }
            version = try await self.manifests.archive.sourceVersion(request.sourceVersion, of: source)
        }
        throw ClusterError(.busy, facts: ["attempts": "\(ObjectCopier.sourceAttempts)"])
    }

    /// The range of the source that is copied, once the source is checked.
    private static func range(_ request: CopyPartRequest, version: ObjectSummary) throws(ClusterError) -> Range<UInt64>
    {
        try request.sourceCheck(version)
        let range = request.range ?? 0..<version.size
        guard range.upperBound <= version.size else {
            throw ClusterError(.internalError, facts: ["size": "\(version.size)"])
        }
        guard range.count <= Limit.partBytesMax else {
            throw ClusterError(.entityTooLarge, facts: ["bytes": "\(range.count)"])
        }
        return range
    }

    private func store(
        _ part: CopiedPart,
        plan: Plan,
        at place: ObjectLocation,
        promised: SharedBallot?
    ) async throws(ClusterError) -> CopyPartResult {
        let own = part.segments.filter { $0.manifest == plan.upload.manifest }
        assert(own.count == part.segments.count || part.source != nil, "Foreign chunks have a lender.")
        let storageClass = plan.upload.storageClass
        let epoch = try await self.manifests.ensureReplicated(own, as: storageClass, since: plan.epoch)

        var record = PartRecord(
            of: plan.upload.manifest,
            etag: part.etag,
            size: plan.size,
            modified: self.metadata.ballots.now(),
            checksums: part.checksums,
            segments: part.segments,
            source: part.source,
            range: part.range
        )
        record.extents = part.extents
        if plan.target.bucket.settings[.replication] != nil, let copySource = plan.source.copySource(of: plan.version) {
            record.copySource = copySource
            record.copySourceOffset = plan.range.lowerBound
        }
        let stored = try await self.writer.commit(
            record,
            at: place,
            of: plan.upload,
            plan.target,
            WriteTerms(promised: promised)
        )
        do throws(ClusterError) {
            try await self.manifests.ensureReplicated(own, as: storageClass, since: epoch)
        } catch { throw error.afterWrite }
        return CopyPartResult(
            part: PartSummary(plan.request.number, stored),
            source: plan.version.summary(in: plan.source.bucket),
            mode: part.source == nil ? .independent : .reference,
            chunksPulled: part.chunksPulled,
            bytesMoved: part.bytesMoved
        )
    }

    /// Gets the content of the part by the method that applies.
    private func copy(_ plan: Plan) async throws(ClusterError) -> CopyOutcome<CopiedPart> {
        let wanted = plan.request.checksums
        guard var digests = try await self.manifests.digests(of: plan.range, in: plan.version, by: wanted) else {
            return .sourceGone
        }
        guard case .manifest = plan.version.content else {
            return try await self.rewrite(plan, known: digests)
        }
        guard let content = try await self.manifests.content(of: plan.version) else { return .sourceGone }
        let (covering, extents) = try await self.chunks(of: content, plan: plan)
        digests.etag = digests.etag.map { plan.keys.etag(ofSource: $0, isOfPart: plan.version.isMultipart) }
        let keepsChunks =
            extents != nil && plan.size > 0 && covering.runs.count <= self.metadata.clusterFormat.sharedPartRuns
        if keepsChunks { try await self.checkRoom(forRuns: covering.runs.count, plan: plan) }

        let method = CopyMethod(
            partOf: plan.version,
            to: plan.upload.storageClass,
            mode: plan.request.mode,
            keepsChunks: keepsChunks,
            lacksChecksum: digests.lacks(wanted)
        )
        if method == .reference {
            return try await self.share(covering, of: content, extents: extents ?? [], known: digests, plan: plan)
        }
        assert(method.movesContent, "A part is never inline.")
        try plan.progress.check()
        // A temporary reference keeps the content while it is copied.
        guard let temporary = try await self.manifests.protect(content, for: plan.target) else { return .sourceGone }
        defer { self.manifests.release(temporary) }
        if method == .rewrite { return try await self.rewrite(plan, known: digests) }
        guard let extents, !extents.isEmpty else {
            return .copied(try await self.pull(content, digests: digests, plan: plan))
        }
        return .copied(try await self.pull(covering, extents: extents, digests: digests, plan: plan))
    }

    /// References the source for the upload, before the part is visible (rule R1).
    private func share(
        _ chunks: CoveringRuns,
        of content: SharedContent,
        extents: [Extent],
        known: RangeDigests,
        plan: Plan
    ) async throws(ClusterError) -> CopyOutcome<CopiedPart> {
        guard let lender = try await self.references.add(content, for: plan.upload) else { return .sourceGone }
        let wanted = plan.request.checksums
        var digests = known
        if known.lacks(wanted) {
            guard let read = try await RangeDigests(reading: self.body(plan), by: wanted, needsETag: true) else {
                return .sourceGone
            }
            digests = read
            digests.etag = read.etag.map { plan.keys.target?.partETag(forMD5: $0) ?? $0 }
        }
        var part = Self.part(sharing: chunks, of: lender, digests: digests, plan: plan)
        part.extents = extents
        do throws(ClusterError) { try await self.mergeTail(of: &part, plan: plan) } catch {
            if error.code == .versionGone { return .sourceGone }
            throw error
        }
        return .copied(part)
    }

    /// Stores the small runs at the end of a part again as one, if they end the source and a merge is due.
    ///
    /// Clients append by a copy of the whole object and one further part, which adds a run each time.
    private func mergeTail(of part: inout CopiedPart, plan: Plan) async throws(ClusterError) {
        guard plan.request.mode == .automatic, plan.range.upperBound == plan.version.size else { return }
        let merge = TailMerge(part.segments, extents: part.extents, skippedBytes: UInt64(part.range?.skippedBytes ?? 0))
        guard merge.keptBytes < plan.size else { return }
        let tail = try await self.writer.store(
            self.body(plan, from: merge.keptBytes),
            announced: plan.size - merge.keptBytes,
            at: self.place(of: plan),
            key: plan.keys.target
        )
        part.bytesMoved = tail.size
        if merge.keptBytes > 0 {
            (part.segments, part.extents) = merge.followed(by: tail.segments, extents: tail.extents)
        } else {
            // The part keeps the source's reference, which the upload has to release.
            part.segments = tail.segments
            part.extents = tail.extents
            part.range?.skippedBytes = 0
        }
    }

    /// Refuses a part with which the upload would have more runs than an object can.
    ///
    /// Parts with few runs cannot exceed the limit alone, so the other parts are not read for them.
    private func checkRoom(forRuns runs: Int, plan: Plan) async throws(ClusterError) {
        let runsMax = self.metadata.clusterFormat.segmentRuns
        guard runs > runsMax / Limit.parts else { return }
        var total = runs
        try await self.metadata.forEachPart(of: plan.upload.id, key: plan.target.key, bucket: plan.target.bucket) {
            number,
            part throws(ClusterError) in
            if number != plan.request.number { total += part.segments.count }
            guard total <= runsMax else { throw ClusterError(.tooFragmented) }
        }
    }

    /// The bytes of the part, from an offset in it on.
    private func body(_ plan: Plan, from offset: UInt64 = 0) -> ObjectBody {
        ObjectReader(manifests: self.manifests, target: plan.source, version: plan.version).body(
            plan.range.lowerBound + offset..<plan.range.upperBound,
            key: plan.request.sourceKey,
            progress: plan.progress
        )
    }

    /// Reads the bytes through the coordinator and stores them again.
    private func rewrite(_ plan: Plan, known: RangeDigests) async throws(ClusterError) -> CopyOutcome<CopiedPart> {
        let chunks = (plan.size + UInt64(Limit.chunkBytes) - 1) / UInt64(Limit.chunkBytes)
        plan.progress.plan(.independent, chunks: Int(chunks), bytes: plan.size)
        let body = plan.request.checksums.observe(self.body(plan))
        do throws(ClusterError) {
            let stored = try await self.writer.store(
                body,
                announced: plan.size,
                at: self.place(of: plan),
                key: plan.keys.target
            )
            plan.progress.completed(chunks: Int(chunks), bytes: stored.size)
            let computed = await body.checksumsAtEnd()
            let part = CopiedPart(
                etag: stored.etag,
                segments: stored.segments,
                extents: stored.extents,
                checksums: computed + known.checksums.filter { computed[ofContent: $0.algorithm] == nil },
                bytesMoved: stored.size
            )
            return .copied(part)
        } catch {
            if error.code == .versionGone { return .sourceGone }
            throw error
        }
    }

    func place(of plan: Plan) -> ChunkPlace {
        self.manifests.place(ofNewAttemptAt: plan.request.number, of: plan.upload, in: plan.target.bucket)
    }
}
