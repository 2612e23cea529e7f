import ChunkClient
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
import Runtime
import StoreModel

/// Creates parts of uploads from ranges of objects.
///
/// A part references the source's chunks where possible; otherwise the target's replicas pull the
/// bytes. The bytes pass through the coordinator if checksums must be computed, the content is
/// inline, or the part is empty or has too many runs. Source: docs/protocol/content.md, "Part
/// copies".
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
        /// The epoch of the layout that was in force before anything was stored.
        let epoch: UInt64

        var size: UInt64 { UInt64(self.range.count) }
        var isWhole: Bool { self.size == self.version.size }
        /// The source's checksums over its whole content.
        var sourceChecksums: [Checksum] { self.version.checksums.filter { $0.parts == 0 } }
    }

    /// The content of a part, before its record is stored.
    struct CopiedPart: Sendable {
        var etag: String
        var segments: [SegmentRun] = []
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

    init(writer: PartWriter, table: CopyTable, shortPartBytes: UInt64) {
        self.metadata = writer.metadata
        self.manifests = writer.manifests
        self.shortPartBytes = shortPartBytes
        self.writer = writer
        self.references = UploadReferences(manifests: writer.manifests)
        self.table = table
    }

    func copyPart(_ request: CopyPartRequest) async throws(ClusterError) -> CopyPartResult {
        try await self.table.run(
            request.source,
            to: request.upload.object,
            part: request.number
        ) { progress throws(ClusterError) in
            try await self.copyPart(request, progress: progress)
        }
    }

    private func copyPart(
        _ request: CopyPartRequest,
        progress: CopyProgress
    ) async throws(ClusterError) -> CopyPartResult {
        async let found = outcome { () throws(ClusterError) in
            try await self.manifests.archive.findSource(request.source, request.sourceVersion)
        }
        let (target, upload) = try await self.metadata.openUpload(request.upload)
        let place = target.part(request.number, of: upload.id)
        async let promise = self.metadata.promise(place.key)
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
                epoch: self.metadata.layouts.epoch
            )
            let lender: ManifestID? =
                if case .manifest(let manifest, _, _, _) = version.content { manifest } else { nil }
            let room = try await self.metadata.admitPart(of: plan.size, at: place, from: lender)
            defer { room?.end(isStored: false) }
            if let part = try await self.copy(plan) {
                let result = try await self.store(
                    part,
                    plan: plan,
                    at: place,
                    promised: await promise
                )
                room?.end(isStored: true)
                return result
            }
            if attempt == ObjectCopier.sourceAttempts { break }
            version = try await self.manifests.archive.sourceVersion(
                request.sourceVersion,
                of: source
            )
        }
        throw ClusterError(.busy, facts: ["attempts": "\(ObjectCopier.sourceAttempts)"])
    }

    /// The range of the source that is copied, once the source is checked.
    private static func range(
        _ request: CopyPartRequest,
        version: ObjectSummary
    ) throws(ClusterError) -> Range<UInt64> {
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
        let storageClass = plan.upload.storageClass
        let epoch = try await self.manifests.ensureReplicated(
            own,
            as: storageClass,
            since: plan.epoch
        )
        let isComputed = !part.checksums.isEmpty || !plan.isWhole
        let record = PartRecord(
            of: plan.upload.manifest,
            etag: part.etag,
            size: plan.size,
            modified: self.metadata.ballots.now(),
            checksums: isComputed ? part.checksums : plan.sourceChecksums,
            segments: part.segments,
            source: part.source,
            range: part.range
        )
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

    /// - Returns: nil if the source's content is gone: the source has to be found again.
    private func copy(_ plan: Plan) async throws(ClusterError) -> CopiedPart? {
        guard case .manifest = plan.version.content else { return try await self.stream(plan) }
        guard let content = try await self.manifests.content(of: plan.version) else { return nil }
        if let chunks = self.sharedChunks(of: content, plan) {
            // The reference exists before the part is visible (rule R1).
            guard let lender = try await self.references.add(content, for: plan.upload) else {
                return nil
            }
            return Self.part(sharing: chunks, of: lender, plan)
        }
        try plan.progress.check()
        // A temporary reference keeps the content while it is copied.
        guard let temporary = try await self.manifests.protect(content, for: plan.target) else {
            return nil
        }
        defer { self.manifests.release(temporary) }
        if plan.request.observe != nil { return try await self.stream(plan) }
        if let short = ChunkPiece.ofShortPart(
            content.segments,
            range: plan.range,
            bytesMax: self.shortPartBytes
        ) {
            return try await self.compose(short, plan)
        }
        let pieces = PartPieces(content.segments, plan.range)
        if plan.size == 0 || pieces.whole.count > Limit.partRuns - 2 {
            return try await self.stream(plan)
        }
        return try await self.pull(pieces, of: content, plan)
    }

    /// Reads the bytes through the coordinator and stores them again.
    private func stream(_ plan: Plan) async throws(ClusterError) -> CopiedPart? {
        let chunks = (plan.size + UInt64(Limit.chunkBytes) - 1) / UInt64(Limit.chunkBytes)
        plan.progress.plan(.independent, chunks: Int(chunks), bytes: plan.size)
        let object = ObjectReader(
            manifests: self.manifests,
            target: plan.source,
            version: plan.version
        )
        let bytes = ObjectBody(reader: object.read(plan.range), progress: plan.progress)
        let body = plan.request.observe.map { $0(bytes) } ?? bytes
        do throws(ClusterError) {
            let stored = try await self.writer.store(body, at: self.place(of: plan))
            plan.progress.completed(chunks: Int(chunks), bytes: stored.size)
            return CopiedPart(
                etag: stored.etag,
                segments: stored.segments,
                checksums: await body.checksumsAtEnd(),
                bytesMoved: stored.size
            )
        } catch {
            if error.code == .versionGone { return nil }
            throw error
        }
    }

    func place(of plan: Plan) -> ChunkPlace {
        ChunkPlace(
            newAttemptAt: plan.request.number,
            of: plan.upload,
            self.metadata.environment.random
        )
    }
}
