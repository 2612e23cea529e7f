import ChunkClient
import Content
import Maintenance
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel

/// Completes multipart uploads: creates an object of their parts.
///
/// Problem: parts arrive through any node and can be replaced at any time, while completions and aborts race. Idea: the
/// upload's manifest is sealed with one list of parts, and one change of the key both adds the version and closes the
/// upload.
///
///     read the parts ─► copy what the object cannot share ─► seal the manifest ─► commit
///
/// Invariant: an upload creates at most one object, and that consists of exactly the sealed list.
///
/// Source: docs/protocol/content.md, "Multipart uploads"; docs/protocol/uploads.md.
final class UploadCompleter: Sendable {
    /// What a completion has read before it writes anything.
    private struct Plan: Sendable {
        let condition: WriteCondition
        let target: ObjectLocation
        let promised: SharedBallot?
        let record: ObjectRecord
        /// Nil unless it is open.
        let upload: Upload?
        let parts: [PartNumber: PartRecord]
        /// The sources of the parts; at first only those that a hint has named.
        var lineage: Lineage
        /// The layout in force before any of it was read, if no layout change was in progress.
        var stableEpoch: UInt64?
        /// Identifies the tries of the request; nil if it has no token.
        var attempt: RequestTry?
        var replica: RemoteCopyAttributes?
        var needsSameTags = false
        /// The change number that the upload's manifest had before the parts were read.
        var manifestChange: UInt64 = 1
        /// The present settings of the bucket, if ``target`` has a cached record.
        var revalidated: BucketSettings?
    }

    /// The open manifest has changed since the parts were read: some may have been freed.
    private struct PartsOutdated: Error {
        let manifestChange: UInt64
    }

    /// Attempts of one completion: one to copy what the object cannot share, one to create it, and some for parts that
    /// are replaced meanwhile.
    private static let attemptsMax = 8

    let metadata: MetadataClient
    let manifests: ManifestStore
    private let materializer: PartMaterializer
    private let versions: VersionWriter
    private let idempotency: Idempotency
    private let hints: UploadHints
    private let redundancy: RedundancyMonitor
    private let partBytesMin: UInt64
    private let lifecycleDay: LifecycleDay
    private let upstream: any UpstreamSource

    /// `partBytesMin`: see ``CoordinatorSettings/partBytesMin``.
    init(
        materializer: PartMaterializer,
        versions: VersionWriter,
        hints: UploadHints,
        redundancy: RedundancyMonitor,
        partBytesMin: UInt64,
        lifecycleDay: LifecycleDay,
        upstream: any UpstreamSource
    ) {
        self.metadata = materializer.metadata
        self.manifests = materializer.manifests
        self.materializer = materializer
        self.versions = versions
        self.idempotency = versions.idempotency
        self.hints = hints
        self.redundancy = redundancy
        self.partBytesMin = partBytesMin
        self.lifecycleDay = lifecycleDay
        self.upstream = upstream
    }

    func completeUpload(_ request: CompleteUploadRequest) async throws(ClusterError) -> CompleteUploadOutcome {
        let name = request.upload.object
        let attempt = self.idempotency.attempt(request.token, operation: .completeUpload, name: name) {
            request.condition.encode(into: &$0)
            request.upload.id.encode(into: &$0)
            $0.writeList(request.parts) { $0.writeString($1.etag) }
        }
        do throws(ClusterError) {
            // Nothing changes the manifest of most uploads between its creation and its seal.
            var manifestChange: UInt64 = 1
            for _ in 0..<Self.attemptsMax {
                if let outcome = try await self.completeOnce(request, attempt: attempt, manifestChange: &manifestChange)
                {
                    return outcome
                }
            }
        } catch {
            let first = try await self.idempotency.firstTry(of: attempt, at: name, after: error)
            self.idempotency.countRepetition(.completeUpload)
            return .completed(first.version.summary(asCurrentOf: first.location, self.lifecycleDay))
        }
        throw ClusterError(.busy, facts: ["attempts": "\(Self.attemptsMax)"])
    }

    /// - Returns: nil if the upload has to be read again: content was copied, or another request has preempted this
    ///   one.
    private func completeOnce(
        _ request: CompleteUploadRequest,
        attempt: RequestTry?,
        manifestChange: inout UInt64
    ) async throws(ClusterError) -> CompleteUploadOutcome? {
        let layout = self.metadata.layouts.layout
        var plan = try await self.plan(request)
        if plan.upload != nil, try await self.upstream.prepare(for: request.condition, at: plan.target) {
            plan = try await self.plan(request)
        }
        plan.attempt = attempt
        plan.replica = request.replica
        plan.needsSameTags = request.tagsCheck != nil
        plan.manifestChange = manifestChange
        if let layout, !layout.isJoint { plan.stableEpoch = layout.epoch }
        guard let upload = plan.upload else {
            let object = try self.completedObject(request, plan: plan)
            self.idempotency.countRepetition(.completeUpload)
            return .completed(object)
        }
        let settings = plan.revalidated ?? plan.target.bucket.settings
        try request.accessCheck(upload.attributes.access, settings)
        let keptBytes = try await self.keptBytes(bySourcesOf: &plan)
        let assembly: UploadAssembly
        do throws(PartRefusal) {
            assembly = try UploadAssembly(request, of: plan.parts, least: self.partBytesMin, keptBytes: keptBytes)
        } catch {
            // An earlier try may have closed the upload between the reads of record and parts.
            if try await self.metadata.uploads.find(upload.id, of: plan.target) == nil {
                return nil
            }
            return .refused(error)
        }
        guard assembly.fits(self.metadata.clusterFormat) else {
            throw ClusterError(.tooFragmented, facts: ["runs": "\(assembly.segments.count)"])
        }
        // A sealed list is final, so a false condition is found before. It is evaluated again inside the change.
        if let refusal = request.condition.refusal(on: plan.record.current) {
            throw ClusterError(refusal)
        }
        if request.condition != .none, upload.base.isOutdated(by: plan.record) {
            throw ClusterError(.keyChanged)
        }
        if let current = plan.record.current { try request.tagsCheck?(current.summary(in: plan.target.bucket)) }
        if let claim = try await self.firstLostPart(of: request, plan: plan) {
            // Chunks are also gone if their part was replaced, or their upload closed, meanwhile.
            let now = try await self.plan(request)
            let isSame = now.upload != nil && now.parts[claim.number] == plan.parts[claim.number]
            return isSame ? .refused(.lost(claim)) : nil
        }
        guard let parts = try await self.checksummedParts(of: assembly, upload, at: plan.target, for: request) else {
            return nil
        }
        let checksums = try request.checksums(UploadSummary(upload), parts)
        do throws(ClusterError) {
            // The parts have taken the room of the bytes.
            return try await self.versions.withDraft(
                at: plan.target,
                admission: .quota(bytes: 0),
                promised: plan.promised
            ) { draft throws(ClusterError) -> CompleteUploadOutcome? in
                guard assembly.plan.isEmpty else {
                    try await self.materializer.materialize(assembly, of: upload, target: plan.target)
                    return nil
                }
                let content = DraftContent(
                    size: assembly.size,
                    etag: UploadAssembly.etag(of: assembly.parts.map(\.etag)) ?? "",
                    checksums: checksums.stored(under: self.metadata.clusterFormat),
                    parts: [PartRun](sizes: assembly.parts.map(\.size)),
                    stored: .inline([]),
                    encryption: assembly.encryption(of: upload)
                )
                let stored = try await self.commit(content, of: upload, assembly: assembly, plan: plan, in: draft)
                return .completed(stored.summary(asCurrentOf: plan.target, self.lifecycleDay))
            }
        } catch {
            if let outdated = error.cause as? PartsOutdated {
                manifestChange = outdated.manifestChange
                return nil
            }
            guard error.code == .uploadNotFound || error.cause is UploadRegisters.Preempted else { throw error }
            return nil
        }
    }

    /// The bytes that each source of the parts keeps on disk; reads the sources that the plan lacks.
    private func keptBytes(bySourcesOf plan: inout Plan) async throws(ClusterError) -> [ManifestID: UInt64] {
        var sources = Set(plan.parts.values.compactMap(\.range?.manifest))
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.completionTrustsHint) { sources = sources.filter(plan.lineage.contains) }
        #endif
        try await self.manifests.read(sources, into: &plan.lineage)
        return Dictionary(uniqueKeysWithValues: sources.map { ($0, plan.lineage.keptBytes(by: [$0]).bytes) })
    }

    /// The first part of which all members together lack a chunk (rule F6).
    ///
    /// It sends no message unless a loss is known that may concern the upload.
    ///
    /// - Throws: `quorumUnavailable` if a node that does not respond, or a disk that is being scanned, may have such a
    ///   chunk.
    private func firstLostPart(of request: CompleteUploadRequest, plan: Plan) async throws(ClusterError) -> PartClaim? {
        let contents = request.parts.map { plan.parts[$0.number]?.segments ?? [] }
        guard self.redundancy.mayHaveLost(contents.lazy.joined().map(\.manifest)),
            let members = self.metadata.layouts.layout?.members
        else { return nil }
        let chunks = self.manifests.chunks
        guard await !chunks.lost(among: contents, on: members).indexes.isEmpty else { return nil }
        // Only a search that begins after the end of all scans proves a loss.
        let isScanning = await self.redundancy.check()?.isScanning ?? true
        let (lost, isCertain) = await chunks.lost(among: contents, on: members)
        guard isCertain && !isScanning || lost.isEmpty else {
            throw ClusterError(.quorumUnavailable, "find the content of all parts")
        }
        return lost.first.map { request.parts[$0] }
    }

    /// Reads the upload and its parts while a ballot is promised: in one round trip if the bucket is cached.
    private func plan(_ request: CompleteUploadRequest) async throws(ClusterError) -> Plan {
        let name = request.upload.object
        let found = try await self.metadata.withCachedBucket(in: name.bucket, revalidate: self.metadata.writableBucket)
        { bucket in
            await outcome { () throws(ClusterError) in try await self.plan(request, in: bucket) }
        }
        guard var plan = try found.result?.get() else {
            return try await self.plan(request, in: found.bucket)
        }
        plan.revalidated = found.bucket.settings
        return plan
    }

    private func plan(_ request: CompleteUploadRequest, in bucket: BucketRecord) async throws(ClusterError) -> Plan {
        let target = ObjectLocation(name: request.upload.object, bucket: bucket)
        async let promise = self.metadata.promise(target.key)
        async let lineage = self.prefetch(request.upload.id, at: target)
        async let read = outcome { () throws(ClusterError) in
            try await self.read(request.upload.id, of: target)
        }
        let parts = await outcome { () throws(ClusterError) in
            try await self.metadata.parts(request.parts.map(\.number), of: request.upload.id, target.key, bucket)
        }
        let (promised, (record, upload)) = (await promise, try await read.get())
        return Plan(
            condition: request.condition,
            target: target,
            promised: promised,
            record: record,
            upload: upload,
            parts: try parts.get().filter { $0.value.manifest == upload?.manifest },
            lineage: await lineage
        )
    }

    /// Prepares the ballots of the seal and the entry, and reads the sources, if there is a hint.
    ///
    /// The two changes find their ballots in the cache, where these count as no read. So a fence of replaced parts that
    /// follows the prepare still stops the seal (trap H6).
    ///
    /// - Returns: the hinted sources; after an error some are missing.
    private func prefetch(_ id: UploadID, at target: ObjectLocation) async -> Lineage {
        var lineage = Lineage()
        guard let hint = self.hints.take(id, at: target) else { return lineage }
        async let seal = self.metadata.promise(.manifest(hint.manifest))
        async let entry = self.metadata.promise(target.upload(id).key)
        try? await self.manifests.read(hint.sources, into: &lineage)
        _ = await (seal, entry)
        return lineage
    }

    /// The key's record, and the upload if it is open; otherwise the record is from a later time.
    private func read(_ id: UploadID, of target: ObjectLocation) async throws(ClusterError) -> (ObjectRecord, Upload?) {
        async let registered = outcome { () throws(ClusterError) in
            try await self.metadata.uploads.find(id, of: target)
        }
        let record = try await self.metadata.record(target)
        guard !record.hasClosed(id) else { return (record, nil) }
        guard let upload = try await registered.get() else {
            return (try await self.metadata.record(target), nil)
        }
        return (record, upload)
    }

    /// The object that an earlier attempt of the same completion has created.
    private func completedObject(_ request: CompleteUploadRequest, plan: Plan) throws(ClusterError) -> ObjectSummary {
        let etag = UploadAssembly.etag(of: request.parts.map(\.etag))
        let object = plan.record.versions.first {
            $0.upload == request.upload.id && $0.etag == etag
        }
        guard let object else { throw ClusterError(.uploadNotFound) }
        return object.summary(asCurrentOf: plan.target, self.lifecycleDay)
    }

    /// Seals the list of parts with a reference for the version, and makes that the newest one.
    private func commit(
        _ content: DraftContent,
        of upload: Upload,
        assembly: UploadAssembly,
        plan: Plan,
        in draft: VersionDraft
    ) async throws(ClusterError) -> Version {
        precondition(assembly.plan.isEmpty, "No part changes after its list is sealed.")
        // The seal is final, so it counts as a change.
        try await plan.target.name.bucket.confirmPermissions()
        let id = draft.id
        let now = self.metadata.ballots.now()
        async let entered = outcome { () throws(ClusterError) in
            try await self.enter(id, in: upload, plan: plan)
        }
        var content = content
        if assembly.size > 0 {
            let algorithm = content.checksums.first?.algorithm
            let parts = assembly.list(with: algorithm, format: self.metadata.clusterFormat)
            let reference = try await self.seal(upload, for: id, parts: parts, assembly: assembly, plan: plan)
            content = draft.keep(content, in: assembly.segments, by: reference)
        }
        try await self.ensureReplacedPartsAreReplicated(assembly, of: upload, plan: plan)

        let version = try draft.version(
            of: content,
            attributes: upload.attributes,
            modified: now,
            replica: plan.replica
        )
        draft.recordCopySource(CopiedObject(ofParts: assembly.parts.compactMap { plan.parts[$0.number] }))
        let result = try await draft.complete(
            upload,
            with: version,
            if: plan.condition,
            needsSameTags: plan.needsSameTags,
            attempt: plan.attempt,
            entry: try await entered.get()
        )
        switch result {
        case .completed(let stored):
            if stored.id == id { self.close(upload, of: plan.target) }
            return stored
        case .repeated(let first):
            self.idempotency.countRepetition(.completeUpload)
            return Version(answering: first, like: version)
        case .notOpen: throw ClusterError(.uploadNotFound)
        case .keyChanged: throw ClusterError(.keyChanged)
        case .refused(let refusal): throw ClusterError(refusal)
        }
    }

    /// Enters the completion in the upload's register (rule U2).
    private func enter(_ version: VersionID, in upload: Upload, plan: Plan) async throws(ClusterError) -> ReferenceGuard
    {
        let ceiling = self.metadata.ceiling(for: plan.target.key, promised: plan.promised?.ballot)
        let completion = UploadRecord.Completion(version: version, ceiling: ceiling)
        guard let entry = try await self.metadata.uploads.enter(completion, upload.id, of: plan.target) else {
            throw ClusterError(.uploadNotFound)
        }
        return entry
    }

    /// Closes the register of a completed upload in the background, so that listings skip it.
    private func close(_ upload: Upload, of target: ObjectLocation) {
        self.metadata.environment.background.run {
            // Best effort: garbage collection closes it otherwise.
            try? await self.metadata.uploads.close(upload.id, of: target.key, generation: target.bucket.generation)
        }
    }

    private func seal(
        _ upload: Upload,
        for version: VersionID,
        parts: PartList?,
        assembly: UploadAssembly,
        plan: Plan
    ) async throws(ClusterError) -> ManifestReference {
        let reference = ManifestReference(
            manifest: upload.manifest,
            owner: .version(plan.target.key, version),
            digest: ManifestRecord.digest(of: assembly.segments),
            ceiling: self.metadata.ceiling(for: plan.target.key, promised: plan.promised?.ballot)
        )
        // The upload keeps its sources until the manifest is final, also those that are no lenders (rule R8).
        let lenders = try await self.manifests.borrow(
            assembly.segments,
            from: assembly.sources,
            referenced: assembly.sources,
            for: upload.manifest,
            known: plan.lineage
        )
        // A source is gone only if the upload is closed; the caller then reads it again.
        guard let lenders else { throw ClusterError(.uploadNotFound) }
        let outcome = try await self.manifests.seal(
            upload.manifest,
            assembly.segments,
            parts: parts,
            lenders: lenders,
            ifOpenAt: plan.manifestChange,
            for: Reference(owner: reference.owner, ceiling: reference.ceiling)
        )
        #if INJECTED_BUGS
        if let reference = try await self.sealWithBugs(
            outcome,
            reference: reference,
            upload: upload,
            target: plan.target
        ) {
            return reference
        }
        #endif
        if outcome == .added { return reference }
        // Another request has closed the upload, or completes it with other parts.
        guard try await self.metadata.uploads.find(upload.id, of: plan.target) != nil else {
            throw ClusterError(.uploadNotFound)
        }
        if outcome == .otherSegments {
            let state = try await self.metadata.read(.manifest(upload.manifest))
            let record = try decoding { try state.body.map(ManifestRecord.init(decoding:)) }
            let isSame = record?.list.digest == reference.digest
            guard record?.state == .open || isSame, let change = state.value?.changeNumber,
                change != plan.manifestChange
            else { throw ClusterError(.uploadConflict) }
            throw ClusterError(.busy, cause: PartsOutdated(manifestChange: change))
        }
        throw ClusterError(.busy, facts: ["seal": "\(outcome)"])
    }

    /// Replicates parts again that were replaced since they were read, if the layout has changed.
    ///
    /// The layout change may have seen neither the records that named their chunks before, nor the sealed list that
    /// names them now.
    private func ensureReplacedPartsAreReplicated(
        _ assembly: UploadAssembly,
        of upload: Upload,
        plan: Plan
    ) async throws(ClusterError) {
        guard plan.stableEpoch != self.metadata.layouts.epoch else { return }
        let numbers = assembly.parts.map(\.number)
        let now = try await self.metadata.parts(numbers, of: upload.id, plan.target.key, plan.target.bucket)
        let replaced = numbers.filter { plan.parts[$0] != now[$0] }
        let segments = replaced.flatMap { plan.parts[$0]?.segments ?? [] }
        guard !segments.isEmpty else { return }
        try await self.manifests.ensureReplicated(
            segments.filter { $0.manifest == upload.manifest },
            as: upload.storageClass,
            since: 0
        )
    }
}
