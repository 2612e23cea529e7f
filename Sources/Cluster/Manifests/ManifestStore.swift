package import ChunkClient
package import Content
package import Logging
package import MetadataClient
package import ObjectStore
package import PeerProtocol
package import Register
import Runtime
package import StoreModel

/// Creates manifests, adds references to them, and releases these.
///
///     create, open ─► finish ─► referenceGuard ─► release ─► (last reference) finish deletion
///
/// Source: docs/protocol/content.md.
package final class ManifestStore: Sendable {
    package let metadata: MetadataClient
    package let chunks: ChunkReplicas
    package let archive: VersionArchive
    /// Operations of this node that orphan searches of all nodes skip.
    let inFlightOperations: InFlightOperations
    let environment: Environment
    let settings: ManifestSettings
    let segmentLists = SegmentListCache()
    let longReads: LongReads
    let leaves = LeafCache()
    private let logger: Logger

    /// Without a logger nothing is logged.
    package init(
        metadata: MetadataClient,
        chunks: ChunkReplicas,
        inFlightOperations: InFlightOperations,
        settings: ManifestSettings,
        logger: Logger = Logger(label: "triolet.manifests") { _ in SwiftLogNoOpLogHandler() }
    ) {
        self.metadata = metadata
        self.chunks = chunks
        self.archive = VersionArchive(metadata: metadata, chunks: chunks, cacheBytes: settings.pageCacheBytes)
        self.inFlightOperations = inFlightOperations
        self.environment = metadata.environment
        self.settings = settings
        self.longReads = LongReads(time: metadata.environment.time)
        self.logger = logger
    }

    /// Executes one step of a cleanup, and logs its failure.
    ///
    /// What fails is left to garbage collection and the orphan search.
    ///
    /// - Returns: nil if it has failed.
    @discardableResult
    func bestEffort<Value: Sendable>(
        _ step: String,
        manifest: ManifestID,
        _ work: () async throws(ClusterError) -> Value
    ) async -> Value? {
        do throws(ClusterError) { return try await work() } catch {
            self.logger.debug(
                "cleanup postponed",
                metadata: ["step": "\(step)", "manifest": "\(manifest)", "error": "\(error)"]
            )
            return nil
        }
    }
}

// MARK: - Creation

extension ManifestStore {
    /// Creates a manifest with its first reference.
    ///
    /// Only an accept at the creation ballot can create a manifest. If its outcome is unknown, ``preventCreation(_:)``
    /// either completes a creation that a minority has accepted, or prevents it.
    ///
    /// - Throws: `quorumUnavailable` or `busy`: the manifest cannot be used.
    package func create(_ manifest: ManifestID, _ record: ManifestRecord) async throws(ClusterError) {
        try await self.create(manifest, record, self.firstValue(record, of: manifest))
    }

    /// The register value that creates a manifest; a creation ballot is used with one value only.
    func firstValue(_ record: ManifestRecord, of manifest: ManifestID) throws(ClusterError) -> RegisterValue {
        precondition(record.references.count == 1, "A manifest is created for one owner.")
        let body = record.encoded
        guard body.count <= Limit.registerValueBytes else { throw ClusterError(.tooFragmented) }
        try decoding { try RegisterKey.manifest(manifest).checkRecord(body) }
        return .first(body: body, operation: self.metadata.writer.newOperation())
    }

    /// Like ``create(_:_:)``; `value` is the record's first value, and may have been sent before.
    func create(_ manifest: ManifestID, _ record: ManifestRecord, _ value: RegisterValue) async throws(ClusterError) {
        var layoutsMax = ChunkReplicas.layoutsMax
        #if INJECTED_BUGS
        if self.settings.injects(.creationNotRepeated) { layoutsMax = 1 }
        #endif
        let outcome: CreateOutcome
        do throws(RegisterError) {
            outcome = try await self.metadata.writer.proposer.create(
                .manifest(manifest),
                at: manifest.creationBallot,
                value,
                layoutsMax: layoutsMax
            )
        } catch { throw ClusterError(error) }
        #if INJECTED_BUGS
        if await self.isTakenForCreated(manifest, record: record, outcome: outcome) { return }
        #endif
        switch outcome {
        case .created: return
        case .refused: throw ClusterError(.busy)
        case .unknown:
            guard case .alive(let found) = try await self.preventCreation(manifest),
                found.references.contains(where: { $0.owner == record.references[0].owner })
            else { throw ClusterError(.quorumUnavailable) }
        }
    }

    /// Creates a manifest that borrows nothing: sealed, or open if `segments` is nil.
    package func create(
        _ manifest: ManifestID,
        as storageClass: StorageClass,
        segments: [SegmentRun]?,
        for reference: Reference
    ) async throws(ClusterError) {
        try await self.create(manifest, ManifestRecord(storageClass, segments: segments, for: reference))
    }

    /// Prevents the creation of a manifest that does not exist; leaves an existing one unchanged.
    package func preventCreation(_ manifest: ManifestID) async throws(ClusterError) -> PreventCreationChange.Outcome {
        try await self.change(manifest, PreventCreationChange()).outcome
    }
}

extension ManifestRecord {
    /// A new manifest that borrows nothing: sealed, or open if `segments` is nil.
    init(_ storageClass: StorageClass, segments: [SegmentRun]?, for reference: Reference) {
        self.init(
            state: segments == nil ? .open : .sealed,
            storageClass: storageClass,
            segments: segments ?? [],
            borrows: [],
            references: [reference]
        )
    }
}

// MARK: - References

extension ManifestStore {
    /// Attempts to add one reference whose outcome is unknown, because other nodes have changed the manifest meanwhile.
    private static let additionsMax = 4

    /// Adds a reference, or raises its ceiling.
    package func addReference(
        _ reference: ManifestReference,
        within limits: ReferenceLimits = ReferenceLimits()
    ) async throws(ClusterError) -> ManifestRecord.ReferenceOutcome {
        let change = AddReferenceChange(
            Reference(owner: reference.owner, ceiling: reference.ceiling),
            .segments(digest: reference.digest),
            within: limits
        )
        await self.environment.failpoint(.reference)
        for _ in 1..<Self.additionsMax {
            do throws(ClusterError) { return try await self.change(reference.manifest, change).outcome } catch {
                // The change is idempotent.
                guard case .unknownOutcome? = error.cause as? RegisterError else { throw error }
            }
        }
        return try await self.change(reference.manifest, change).outcome
    }

    /// The precondition of a change that names the manifest: raises the reference's ceiling before an accept above it
    /// is sent (rule R2).
    package func referenceGuard(_ reference: ManifestReference) -> ReferenceGuard {
        ReferenceGuard(ceiling: reference.ceiling) { ballot in
            #if INJECTED_BUGS
            if self.settings.injects(.ceilingNotRaised) { return }
            #endif
            let higher = ManifestReference(
                manifest: reference.manifest,
                owner: reference.owner,
                digest: reference.digest,
                ceiling: ballot.ceiling
            )
            let outcome = try await self.addReference(higher)
            guard outcome == .added else {
                throw ClusterError(
                    .busy,
                    "raise the ceiling of a reference to manifest \(reference.manifest)",
                    facts: ["reference": "\(outcome)"]
                )
            }
        }
    }

    /// Seals an open manifest with its segments, and adds a reference.
    ///
    /// `changeNumber`: see ``AddReferenceChange/openAt``.
    package func seal(
        _ manifest: ManifestID,
        _ segments: [SegmentRun],
        parts: PartList? = nil,
        lenders: Lenders = .none,
        ifOpenAt changeNumber: UInt64? = nil,
        for reference: Reference
    ) async throws(ClusterError) -> ManifestRecord.ReferenceOutcome {
        await self.environment.failpoint(.reference)
        var change = AddReferenceChange(reference, .seal(segments, parts: parts, lenders: lenders))
        change.openAt = changeNumber
        #if INJECTED_BUGS
        if self.settings.injects(.sealIgnoresFreedParts) { change.openAt = nil }
        #endif
        return try await self.change(manifest, change).outcome
    }

    /// Marks references as confirmed, after their owners were found in a chosen record.
    package func confirm(_ manifest: ManifestID, owners: [ReferenceOwner]) async throws(ClusterError) {
        _ = try await self.change(manifest, ConfirmChange(owners))
    }

    package func change<Change: RegisterChange>(
        _ manifest: ManifestID,
        _ change: Change
    ) async throws(ClusterError) -> Changed<Change.Outcome> {
        try await self.metadata.writer.change(.manifest(manifest), change)
    }
}
