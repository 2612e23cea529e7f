import ChunkClient
import Coordinator
import Jobs
import Manifests
import MetadataClient
import ObjectStore
import Runtime
import StoreModel

/// Finds the versions of one key whose content this cluster has lost, and fetches them again.
///
/// The record of such a version equals that of the source, so ``KeyImporter`` passes it. Content is lost if the indexes
/// of the responding nodes lack it.
/// Source: docs/protocol/imports.md, rule UP-10.
struct ContentRefetcher: KeyVisitor {
    private let page: ImportPage
    private let target: ObjectLocation
    private let nodes: [NodeID]
    var result = KeyResult()

    /// `nodes` are the members that respond.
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
            origin: .untouched,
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
                    // A full disk would end the run, which has been told to do without the content.
                    if problem == .storageFull, self.step.run.acceptsLoss { continue }
                    // One version that the source refuses does not hold up the others.
                    guard [.sourceDamaged, .sourceDenied, .archived].contains(problem) else { throw error }
                    failure = error
                }
            }
            if let failure { throw failure }
        }
        // The chunks of a version that a client has deleted meanwhile are gone, too.
        let left = lost.isEmpty ? [] : Set(try await self.storedVersions().withChunks.map(\.manifest))
        self.result.counts[.lost] = UInt64(lost.count { left.contains($0.manifest) })
        if self.result.counts[.lost] > 0 { self.result.note(.contentLost) }
    }

    /// The key's versions that have chunks, with archived ones and those that only snapshots show; and the number of
    /// all its versions.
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
        // A node that stops responding counts as having nothing.
        let found = await self.manifests.chunks.lost(among: contents, on: self.nodes)
        guard !Task.isCancelled else { throw ClusterError(.cancelled) }
        return found.indexes.map { versions[$0] }
    }

    /// Returns a function that finds the source's version of which a version is the copy.
    ///
    /// Its result is nil for the write of a client, and has no id for the source's current object.
    private func sourceIDs(about count: Int) async throws -> (Version) -> String?? {
        let transfer = self.transfer
        guard self.step.job.definition.includesVersions else {
            return { $0.id.low >> 40 == transfer.keyHash ? .some(nil) : nil }
        }
        let key = self.target.name.key
        var listed = try await self.page.versions(of: key, about: count)?.versions ?? []
        // A list may omit the key.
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
