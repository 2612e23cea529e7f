import Content
import MetadataClient
package import ObjectStore
import PeerProtocol
import Register
import Runtime
package import StoreModel

/// Children of full manifests.
///
/// A manifest holds a limited number of references. A child has the same segments and accepts further references; it
/// references its parent as long as it is referenced itself. Source: docs/protocol/content.md, "Children".
extension ManifestStore {
    /// Maximum depth of the search for a child manifest that is not full.
    ///
    /// Each level holds 32 times as many references as the level above it.
    private static let levelsMax = 8

    /// References content: its manifest, or a child if that is full.
    ///
    /// - Returns: the reference; nil if the content is gone, or the manifest has other segments.
    /// - Throws: `busy` if all levels are full.
    package func addReference(
        to content: SharedContent,
        for request: ReferenceRequest
    ) async throws(ClusterError) -> ManifestReference? {
        var manifest = content.manifest
        for _ in 0..<Self.levelsMax {
            let reference = request.reference(to: content, at: manifest)
            switch try await self.addReference(reference) {
            case .added: return reference
            case .gone, .otherSegments: return nil
            case .full(let borrowers):
                let child = try await self.addReference(to: content, below: manifest, borrowers, for: request)
                switch child {
                case .added(let reference): return reference
                case .gone: return nil
                case .full(let child): manifest = child
                }
            }
        }
        throw ClusterError(.busy, "reference manifest \(content.manifest)")
    }

    /// The outcome of a reference to a child.
    package enum ChildOutcome: Sendable {
        case added(ManifestReference)
        case gone
        /// The parent cannot take another child, and `child`, its newest one, is full.
        case full(child: ManifestID)
    }

    /// References the newest child, or creates one.
    ///
    /// `borrowers` are the manifests that reference the parent, newest first. A deleted one is no child any more.
    private func addReference(
        to content: SharedContent,
        below parent: ManifestID,
        _ borrowers: [ManifestID],
        for request: ReferenceRequest
    ) async throws(ClusterError) -> ChildOutcome {
        var newest: ManifestID?
        search: for borrower in borrowers {
            let reference = request.reference(to: content, at: borrower)
            switch try await self.addReference(reference) {
            case .added: return .added(reference)
            case .gone, .otherSegments: continue
            case .full:
                newest = borrower
                break search
            }
        }
        switch try await self.createChild(of: parent, content, for: request) {
        case .added(let reference): return .added(reference)
        case .gone: return .gone
        case .full:
            guard let newest else { throw ClusterError(.busy, "reference manifest \(parent)") }
            return .full(child: newest)
        }
    }

    /// Creates a child with its first reference, and adds the child's reference to the parent at the same time.
    ///
    /// Either step may safely fail or arrive late. No version names a child until both have succeeded, and a reference
    /// whose child does not exist is removed as an orphan.
    package func createChild(
        of parent: ManifestID,
        _ content: SharedContent,
        for request: ReferenceRequest
    ) async throws(ClusterError) -> ChildOutcome {
        let child = self.metadata.ballots.manifest(in: request.partition)
        self.inFlightOperations.begin(.manifest(child))
        defer { self.inFlightOperations.end(.manifest(child)) }
        guard let lists = try await self.lists(of: content, at: parent) else { return .gone }
        let record = ManifestRecord(
            state: .sealed,
            storageClass: content.storageClass,
            segments: lists.segments,
            parts: lists.parts,
            borrows: [parent],
            references: [request.reference]
        )
        async let creation = outcome { () throws(ClusterError) in
            try await self.create(child, record)
        }
        let link = await outcome { () throws(ClusterError) in
            try await self.addReference(
                ManifestReference(
                    manifest: parent,
                    owner: .manifest(child),
                    digest: content.digest,
                    ceiling: Reference.childCeiling
                )
            )
        }
        let created = await creation
        if case .success = created, case .success(.added) = link {
            return .added(request.reference(to: content, at: child))
        }
        self.environment.background.run {
            await self.discard(child, of: parent, content: content, request: request)
        }
        switch link {
        case .success(.gone), .success(.otherSegments): return .gone
        case .success(.full): return .full(child: child)
        case .success(.added): break
        case .failure(let error): throw error
        }
        if case .failure(let error) = created { throw error }
        preconditionFailure("Both have succeeded.")
    }

    /// All segments of content, and its parts; nil if it is gone.
    ///
    /// A version omits the parts and a long segment list, which are then read from `parent`.
    private func lists(of content: SharedContent, at parent: ManifestID) async throws(ClusterError) -> ManifestLists? {
        guard content.segments.isEmpty || content.hasParts else {
            return ManifestLists(segments: content.segments, parts: nil)
        }
        let state: RegisterState
        do throws(RegisterError) {
            state = try await self.metadata.writer.proposer.read(.manifest(parent), generation: 0)
        } catch { throw ClusterError(error) }
        return try Self.record(in: state).map {
            ManifestLists(segments: $0.segments, parts: $0.parts)
        }
    }

    /// Deletes a child that no version will name.
    private func discard(
        _ child: ManifestID,
        of parent: ManifestID,
        content: SharedContent,
        request: ReferenceRequest
    ) async {
        let found = await self.bestEffort("prevent creation", manifest: child) { () throws(ClusterError) in
            try await self.preventCreation(child)
        }
        switch found {
        case nil: return
        case .alive?:
            // Another part of the upload may have found the child and rely on it (rule R8): the orphan search releases
            // it once the upload is closed.
            if case .manifest = request.reference.owner { return }
            await self.abandon(request.reference(to: content, at: child), generation: request.generation)
        case .deleted?, .tombstoned?:
            await self.bestEffort("release parent", manifest: parent) { () throws(ClusterError) in
                try await self.release(parent, .manifest(child), fence: child.creationBallot)
            }
            await self.deleteUncreated(child)
        }
    }
}
