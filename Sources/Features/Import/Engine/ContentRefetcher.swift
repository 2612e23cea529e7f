import ChunkClient
import Coordinator
import Jobs
import Manifests
import MetadataClient
import ObjectStore
import Runtime
import StoreModel

/// Finds the versions of one key whose content this cluster has lost, and fetches them from the source again.
///
/// The metadata of such a version equals the source's, so ``KeyImporter`` does not notice the loss. Content counts as
/// lost if no responding node has it in its index. Source: docs/protocol/imports.md, rule UP-10.
struct ContentRefetcher: KeyVisitor {
    private let page: ImportPage
    private let target: ObjectLocation
    private let nodes: [NodeID]
    var result = KeyResult()

    /// Creates the visitor that looks for lost content of one key.
    ///
    /// `nodes` are the cluster's nodes that are currently up; content counts as lost if none of them has it.
    init(of key: ObjectKey, on nodes: [NodeID], page: ImportPage) {
        self.page = page
        self.nodes = nodes
        self.target = ObjectLocation(name: ObjectName(page.step.name, key), bucket: page.bucket)
    }

    private var step: ImportStep { self.page.step }
    private var manifests: ManifestStore { self.step.registry.operations.versions.manifests }

    private var transfer: VersionTransfer {
        VersionTransfer(
            source: self.page.source,
            target: self.target,
            importState: .untouched,
            versions: self.step.registry.operations.versions,
            page: self.page
        )
    }

    mutating func attempt() async throws {
        let refetched = self.result.counts[.refetched]
        self.result = KeyResult()
        self.result.counts[.refetched] = refetched
        let (stored, count) = try await self.storedVersions()
        var lost = try await self.lost(among: stored)
        let wanted = self.step.imports.settings.refetchesAllContent ? stored : lost
        guard !wanted.isEmpty else { return }
        self.result.counts[.lost] = UInt64(lost.count)

        if self.step.run.mode != .check {
            let ids = try await self.sourceIDs(about: count)
            var failure: (any Error)?
            for version in wanted {
                guard let id = ids(version) else { continue }
                do {
                    guard try await self.transfer.refetch(version, from: id) else { continue }
                    lost.removeAll { $0.id == version.id }
                    self.result.counts[.refetched] += 1
                    self.result.counts[.lost] = UInt64(lost.count)
                } catch {
                    let problem = JobProblem(ofImport: error)
                    // If there is no disk space for this version, and the operator has allowed the import to finish
                    // with losses, skip the version and leave it counted as lost. Throwing the error would end the
                    // whole run.
                    if problem == .storageFull, self.step.run.acceptsLoss { continue }
                    // If the source refuses one version, the other versions are still fetched.
                    guard [.sourceDamaged, .sourceDenied, .archived].contains(problem) else { throw error }
                    failure = error
                }
            }
            if let failure { throw failure }
        }
        // The versions are read again: if a client has deleted a version meanwhile, its missing chunks are no loss.
        let left = lost.isEmpty ? [] : Set(try await self.storedVersions().withChunks.map(\.manifest))
        self.result.counts[.lost] = UInt64(lost.count { left.contains($0.manifest) })
        if self.result.counts[.lost] > 0 { self.result.note(.contentLost) }
    }

    /// Returns the key's versions that have chunks, including archived versions and those that only snapshots show, and
    /// the number of all its versions.
    private func storedVersions() async throws(ClusterError) -> (withChunks: [Version], count: Int) {
        let record = try await self.step.metadata.record(self.target)
        let versions =
            record.archive == nil
            ? record.versions
            : try await self.manifests.archive.versions(
                of: self.target,
                after: nil,
                limit: 2 * RemoteKey.versionsMax,
                as: \.self
            )
        var ids: Set<VersionID> = []
        let withChunks = (versions + record.revisions.map(\.version)).filter {
            $0.manifest != nil && ids.insert($0.id).inserted
        }
        return (withChunks, versions.count)
    }

    private func lost(among versions: [Version]) async throws(ClusterError) -> [Version] {
        var contents: [[SegmentRun]] = []
        for version in versions { contents.append(try await self.manifests.segments(of: version)) }
        // The chunks of a node that stops responding count as lost, so they are fetched again.
        let found = await self.manifests.chunks.lost(among: contents, on: self.nodes)
        guard !Task.isCancelled else { throw ClusterError(.cancelled) }
        return found.indexes.map { versions[$0] }
    }

    /// Returns a function that maps an imported version to its version id at the source.
    ///
    /// That function returns nil if the version has no counterpart at the source, for example because a client has
    /// written it here. It returns `.some(nil)` if the source's current object is to be fetched without a version id.
    /// `count` is roughly how many versions the key has.
    private func sourceIDs(about count: Int) async throws -> (Version) -> String?? {
        let transfer = self.transfer
        guard self.step.job.definition.includesVersions else {
            return { $0.id.low >> 40 == transfer.keyHash ? .some(nil) : nil }
        }
        let key = self.target.name.key
        var listed = try await self.page.versions(of: key, about: count)?.versions ?? []
        // The source's list may omit the key, so the key is requested directly.
        if listed.isEmpty,
            let object = try await self.page.request({
                try await $0.describe(key, version: nil, copy: nil)
            })
        {
            listed = [RemoteVersion(id: object.versionID, size: object.size, modified: object.modified)]
        }
        let ids = Dictionary(listed.map { (transfer.mark(of: $0), $0.id) }) { first, _ in first }
        return { ids[$0.id.low] }
    }
}

extension Version {
    fileprivate var manifest: ManifestID? { SharedContent(of: self)?.manifest }
}
