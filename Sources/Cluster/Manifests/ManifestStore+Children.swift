import Content
import MetadataClient
package import ObjectStore
import PeerProtocol
import Register
import Runtime
package import StoreModel

/// Children of full manifests.
///
/// Problem: a manifest holds a limited number of references, and an object may have any number of copies. Idea: a child
/// has the same segments, accepts further references, and references its parent as long as it is referenced itself.
/// Each node fills children of its own, one at a time, so that nodes do not compete for a register. It places them by
/// a random descent from the root, which keeps the tree shallow whatever shape it has.
///
/// Invariant: a child gets further references only after its parent has chosen the child's reference. Source:
/// docs/protocol/content.md, "Children".
extension ManifestStore {
    /// How often a request waits for another one's search, before it searches beside that.
    private static let waitsMax = 8
    /// Searches of one request; one fails only if other nodes fill or delete manifests meanwhile.
    private static let searchesMax = 8
    /// Manifests that a search visits on its way up, and again on its way down.
    ///
    /// A descent passes d full manifests with a probability of at most n / 32^d, in a tree of n manifests.
    private static let visitsMax = 64

    /// A sealed manifest, as it was read.
    private struct Member {
        let id: ManifestID
        let record: ManifestRecord
    }

    /// References content: its manifest, or another one of its tree if that is full.
    ///
    /// - Returns: the reference; nil if the content is gone, or the manifest has other segments.
    /// - Throws: `busy` if other nodes have taken each place that was found.
    package func addReference(
        to content: SharedContent,
        for request: ReferenceRequest
    ) async throws(ClusterError) -> ManifestReference? {
        let source = content.manifest
        for turn in 0..<(Self.waitsMax + Self.searchesMax) {
            let manifest = self.leaves.leaf(for: source) ?? source
            let reference = request.reference(to: content, at: manifest)
            switch try await self.addReference(reference, within: self.settings.references) {
            case .added: return reference
            case .gone, .otherSegments:
                guard manifest != source else { return nil }
                self.leaves.forget(manifest, for: source)
            case .full:
                let found = try await self.leaves.replace(manifest, for: source, waits: turn < Self.waitsMax) {
                    () throws(ClusterError) in try await self.searchTree(of: content, for: request)
                }
                if let found { return request.reference(to: content, at: found) }
            }
        }
        throw ClusterError(.busy, "reference manifest \(source)")
    }

    /// Adds the reference to a child in the tree of a full manifest: a randomized depth-first search.
    ///
    /// - Returns: that child; nil if other nodes were faster, or the content is gone.
    private func searchTree(
        of content: SharedContent,
        for request: ReferenceRequest
    ) async throws(ClusterError) -> ManifestID? {
        var next = try await self.root(of: content.manifest)
        var unvisited: [ManifestID] = []
        for _ in 0..<Self.visitsMax {
            if let parent = next {
                if let child = try await self.addReference(to: content, below: parent, for: request) { return child }
                let children = parent.record.children
                let first = Int(self.environment.random.next() % UInt64(max(1, children.count)))
                unvisited += children[first...] + children[..<first]
            }
            guard let child = unvisited.popLast() else { break }
            next = try await self.member(child).flatMap { $0.record.list.digest == content.digest ? $0 : nil }
        }
        return nil
    }

    /// The ancestor that is no child itself, so that copies of copies form no chain; nil if the manifest is gone.
    private func root(of manifest: ManifestID) async throws(ClusterError) -> Member? {
        guard var root = try await self.member(manifest) else { return nil }
        for _ in 0..<Self.visitsMax {
            guard root.record.borrows.count == 1, let parent = try await self.member(root.record.borrows[0]),
                parent.record.children.contains(root.id)
            else { break }
            root = parent
        }
        return root
    }

    private func member(_ manifest: ManifestID) async throws(ClusterError) -> Member? {
        guard let record = try Self.record(in: await self.metadata.read(.manifest(manifest))), record.state == .sealed
        else { return nil }
        return Member(id: manifest, record: record)
    }

    /// Adds the reference to this node's newest child of a manifest, or else to a new one.
    ///
    /// - Returns: that child; nil if neither has room.
    private func addReference(
        to content: SharedContent,
        below parent: Member,
        for request: ReferenceRequest
    ) async throws(ClusterError) -> ManifestID? {
        let node = self.metadata.ballots.node
        if let own = parent.record.children.first(where: { $0.creationBallot.node == node }),
            try await self.addReference(request.reference(to: content, at: own), within: self.settings.references)
                == .added
        {
            return own
        }
        guard parent.record.hasRoomForChild(within: self.settings.references) else { return nil }
        return try await self.createChild(of: parent.id, parent.record, for: request)
    }

    /// Creates a child with its first reference, and then adds the child's reference to the parent.
    ///
    /// Either step may safely fail or arrive late: no version names a child until both have succeeded. In this order no
    /// request finds a child that is still being created, whose creation its ballot would prevent.
    ///
    /// - Returns: the child; nil if the parent is full or gone by now.
    package func createChild(
        of parent: ManifestID,
        _ parentRecord: ManifestRecord,
        for request: ReferenceRequest
    ) async throws(ClusterError) -> ManifestID? {
        let child = self.metadata.ballots.manifest(in: request.partition)
        self.inFlightOperations.begin(.manifest(child))
        defer { self.inFlightOperations.end(.manifest(child)) }
        var record = parentRecord
        record.borrow(from: Lenders([parent]))
        record.references = [request.reference]
        let digest = record.list.digest
        let link = ManifestReference(
            manifest: parent,
            owner: .manifest(child),
            digest: digest,
            ceiling: Reference.childCeiling
        )
        var isLinked = false
        defer {
            if !isLinked { self.environment.background.run { await self.discard(child, link: link, request: request) } }
        }
        try await self.create(child, record)
        isLinked = try await self.addReference(link, within: self.settings.references) == .added
        return isLinked ? child : nil
    }

    /// Deletes a child that no version will name; `link` is its reference to its parent.
    private func discard(_ child: ManifestID, link: ManifestReference, request: ReferenceRequest) async {
        let found = await self.bestEffort("prevent creation", manifest: child) { () throws(ClusterError) in
            try await self.preventCreation(child)
        }
        switch found {
        case nil: return
        case .alive?:
            // Another part of the upload may have found the child and rely on it (rule R8): the orphan search releases
            // it once the upload is closed.
            if case .manifest = request.reference.owner { return }
            let reference = ManifestReference(
                manifest: child,
                owner: request.reference.owner,
                digest: link.digest,
                ceiling: request.ceiling
            )
            await self.abandon(reference, generation: request.generation)
        case .deleted?, .tombstoned?: await self.deleteUncreated(child)
        }
    }
}
