package import ChunkClient
import Content
package import MetadataClient
package import ObjectStore
package import PeerProtocol
import Placement
import Register
import Runtime
package import StoreModel

extension ManifestStore {
    /// A new manifest for a version of the target, in the partition of its key.
    package func manifestWriter(
        of versionID: VersionID,
        as storageClass: StorageClass,
        at target: ObjectLocation,
        ceiling: Ballot
    ) -> ManifestWriter {
        ManifestWriter(
            manifest: self.metadata.ballots.manifest(in: target.key.partition),
            storageClass: storageClass,
            reference: Reference(owner: .version(target.key, versionID), ceiling: ceiling),
            target: target
        )
    }

    /// The names and the code of the chunks of a new manifest.
    package func place(of writer: ManifestWriter) -> ChunkPlace {
        ChunkPlace(
            manifest: writer.manifest,
            storageClass: writer.storageClass,
            code: self.chunks.code(in: writer.target.bucket, as: writer.storageClass)
        )
    }

    /// Registers operations as in flight, so that orphan searches skip them until ``end(_:)``.
    package func begin(_ operations: [InFlightOperation]) {
        for operation in operations { self.inFlightOperations.begin(operation) }
    }

    package func end(_ operations: [InFlightOperation]) {
        for operation in operations { self.inFlightOperations.end(operation) }
    }

    /// Creates the manifest before its segments are known, so that its chunks have an owner.
    package func open(_ writer: ManifestWriter) async throws(ClusterError) {
        try await self.create(writer.manifest, as: writer.storageClass, segments: nil, for: writer.reference)
    }

    /// The creation of a manifest, to be sent with its only chunk.
    ///
    /// - Returns: nil unless the replicas of the manifest are those of the chunk.
    package func creation(_ writer: ManifestWriter, segments: [SegmentRun]) -> ManifestCreation? {
        guard let layout = self.metadata.layouts.layout, !layout.isJoint, let chunk = segments.first?.chunk(0),
            layout.replicaSet(of: writer.manifest.partition).allSatisfy(
                layout.primaryReplicas(of: chunk, as: writer.storageClass).contains
            )
        else { return nil }
        let record = ManifestRecord(writer.storageClass, segments: segments, for: writer.reference)
        // If the record is invalid, its separate creation reports that.
        return (try? self.firstValue(record, of: writer.manifest)).map {
            ManifestCreation($0, under: layout.epoch)
        }
    }

    /// Gives the manifest its segments: creates it, or seals it if it was opened before.
    ///
    /// No version may name it before it has references to its `lenders` (rule R1).
    ///
    /// - Returns: the reference of the new version.
    package func finish(
        _ writer: ManifestWriter,
        _ segments: [SegmentRun],
        _ progress: ManifestProgress,
        parts: PartList? = nil,
        lenders: Lenders = .none
    ) async throws(ClusterError) -> ManifestReference {
        switch progress {
        case .open:
            let outcome = try await self.seal(
                writer.manifest,
                segments,
                parts: parts,
                lenders: lenders,
                for: writer.reference
            )
            guard outcome == .added else {
                throw ClusterError(.busy, facts: ["seal": "\(outcome)"])
            }
        case .absent:
            var record = ManifestRecord(writer.storageClass, segments: segments, for: writer.reference)
            record.parts = parts
            record.borrow(from: lenders)
            try await self.create(writer.manifest, record)
        case .proposed(let creation, let stored):
            assert(lenders == .none, "A manifest that travels with its chunk borrows nothing.")
            let isChosen = self.metadata.proposer.isChosen(
                .manifest(writer.manifest),
                by: stored.acceptors,
                under: creation.epoch
            )
            if isChosen, !stored.hasSkippedPrimary { break }
            // Replicas that have the value accept it again, without a write.
            let record = ManifestRecord(writer.storageClass, segments: segments, for: writer.reference)
            try await self.create(writer.manifest, record, creation.value)
        }
        return ManifestReference(writer, to: segments)
    }

    /// The times that one upload verifies its chunks, at most.
    private static let verificationsMax = 20

    /// Restores the write quorum of chunks if the layout changed or a disk was lost while they were being stored, since
    /// copies that counted toward the quorum may be gone.
    ///
    /// Call it once the chunks are durable and the record that lists them is chosen: from then on migration and repair
    /// rounds find them. It sends no message unless the epoch has changed. Source: docs/protocol/layout.md, "Migrating
    /// content"; docs/protocol/redundancy.md, rule F4.
    ///
    /// - Parameters:
    ///   - segments: runs of the operation's own manifest.
    ///   - storageClass: that of the manifest.
    ///   - epoch: ``ChunkReplicas/placementEpoch`` before the first chunk was stored.
    /// - Returns: the placement epoch under which enough nodes have the chunks.
    /// - Throws: as a write of chunks; `busy` if the layout keeps changing.
    @discardableResult
    package func ensureReplicated(
        _ segments: [SegmentRun],
        as storageClass: StorageClass,
        since epoch: UInt64
    ) async throws(ClusterError) -> UInt64 {
        #if INJECTED_BUGS
        if self.settings.injects(.contentNotReplicated) { return epoch }
        if self.settings.injects(.writeAcrossLossTrusted) { return epoch }
        #endif
        var ensured = epoch
        for _ in 0..<Self.verificationsMax where ensured != self.chunks.placementEpoch {
            ensured = self.chunks.placementEpoch
            for run in segments { try await self.chunks.ensureReplicated(run, as: storageClass) }
        }
        guard ensured == self.chunks.placementEpoch else {
            throw ClusterError(.busy, "ensure that chunks are replicated")
        }
        return ensured
    }

    /// Deletes what a failed operation has stored under a manifest that no version will name.
    ///
    /// The cleanup runs in the background after `stragglers` returns, because only the orphan search would find chunks
    /// that arrive later. If the manifest exists, its reference is released; otherwise its creation is prevented first
    /// (rule R7).
    package func discard(_ writer: ManifestWriter, after stragglers: @escaping @Sendable () async -> Void = {}) {
        self.environment.background.run {
            await stragglers()
            let manifest = writer.manifest
            let found = await self.bestEffort("prevent creation", manifest: manifest) { () throws(ClusterError) in
                try await self.preventCreation(manifest)
            }
            if case .alive? = found {
                await self.abandon(ManifestReference(writer, to: []), target: writer.target)
            } else {
                await self.deleteUncreated(manifest)
            }
        }
    }
}

/// Pieces: manifests that list only the chunks of one append, and borrow what precedes these.
///
/// Source: docs/protocol/appends.md.
extension ManifestStore {
    /// A new piece, which the manifest of `version` references.
    package func pieceWriter(for version: ManifestWriter) -> ManifestWriter {
        ManifestWriter(
            manifest: self.metadata.ballots.manifest(in: version.manifest.partition),
            storageClass: version.storageClass,
            reference: ReferenceRequest(borrower: version.manifest).reference,
            target: version.target
        )
    }

    /// Deletes the piece of an append that has failed before its commit, and releases the piece's `lenders`.
    ///
    /// The cleanup runs in the background, after `stragglers` has returned.
    package func discard(
        piece: ManifestWriter,
        lenders: Lenders,
        after stragglers: @escaping @Sendable () async -> Void
    ) {
        guard case .manifest(let owner) = piece.reference.owner else { preconditionFailure("The writer is no piece.") }
        let manifest = piece.manifest
        self.environment.background.run {
            await stragglers()
            await self.bestEffort("delete piece", manifest: manifest) { () throws(ClusterError) in
                if case .alive = try await self.preventCreation(manifest) {
                    // The deletion of an owner that exists releases the piece (rule R8).
                    if case .alive = try await self.preventCreation(owner) { return }
                    try await self.release(manifest, .manifest(owner), fence: owner.creationBallot)
                }
                guard case .alive = try await self.preventCreation(manifest) else {
                    return try await self.finishDeletion(of: manifest, borrows: lenders.manifests)
                }
            }
        }
    }
}
