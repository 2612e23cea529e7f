import ChunkClient
import Content
import Logging
import Manifests
import MetadataClient
import Metrics
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel
import Synchronization

/// Writes the pages of one compaction, each as content with a reference of its own id (rule V4).
///
/// The orphan search removes what a failure leaves.
final class PageWriter: MaintenancePart {
    /// Pages below one index page that are written at the same time.
    private static let parallelPages = 16

    let context: MaintenanceContext
    private let key: RegisterKey
    private let begun = Mutex<[PageReference]>([])

    init(_ context: MaintenanceContext, of key: RegisterKey) {
        self.context = context
        self.key = key
    }

    /// Writes the new pages of a tree from the bottom up, durably.
    func write(_ pages: [PlannedPage]) async throws(ClusterError) -> [PageReference] {
        try await self.environment.background.map(pages, width: Self.parallelPages) { page in
            await outcome { () throws(ClusterError) in
                switch page {
                case .existing(let reference): reference
                case .versions(let versions): try await self.write(.versions(versions))
                case .index(let below): try await self.write(.pages(try await self.write(below)))
                }
            }
        }.values()
    }

    /// Keeps the references of the new ones among these pages above the ballots of their change.
    func referenceGuard(of pages: [PageReference]) -> ReferenceGuard? {
        #if INJECTED_BUGS
        if self.settings.injects(.pageNamedAboveItsCeiling) { return nil }
        #endif
        let new = self.begun.withLock { $0 }.filter { pages.contains($0) }
        return ReferenceGuard(
            all: new.map { page in
                self.manifests.referenceGuard(page.reference(of: .version(self.key, page.id), page.ceiling))
            }
        )
    }

    /// Releases, in the background, the new pages that the record will never name.
    ///
    /// Those below an index page live on by its references.
    func finish(keeping named: [PageReference]) {
        for page in self.begun.withLock({ $0 }) {
            self.manifests.end(page.inFlightOperations)
            guard !named.contains(page) else { continue }
            self.environment.background.run {
                let fence = Ballot(round: Ballot.highestRound, node: 0, incarnation: 0, sequence: 0)
                _ = await self.logger.attempt("release page \(page.id)") {
                    try await self.manifests.release(page.segment.manifest, .version(self.key, page.id), fence: fence)
                }
            }
        }
    }

    private func write(_ entries: ArchivePage.Entries) async throws(ClusterError) -> PageReference {
        let page = ArchivePage(of: self.key, entries)
        let bytes = page.encoded
        // The versions leave their record, so a page that cannot be decoded would lose them.
        _ = try decoding { try ArchivePage(decoding: bytes) }
        let manifest = self.metadata.ballots.manifest(in: self.key.partition)
        let segment = SegmentRun(manifest: manifest, length: UInt64(bytes.count))
        let reference = PageReference(
            page,
            id: self.metadata.newVersion(),
            segment: segment,
            ceiling: self.metadata.ceiling(for: self.key)
        )
        self.manifests.begin(reference.inFlightOperations)
        self.begun.withLock { $0.append(reference) }

        let record = ManifestRecord(
            state: .sealed,
            storageClass: .standard,
            segments: [segment],
            borrows: page.children.map(\.segment.manifest).sorted(),
            references: [Reference(owner: .version(self.key, reference.id), ceiling: reference.ceiling)]
        )
        async let borrowed = outcome { () throws(ClusterError) in
            try await self.reference(page.children, from: manifest)
        }
        let epoch = self.manifests.chunks.placementEpoch
        try await self.store(bytes, as: segment)
        try await self.manifests.create(manifest, record)
        try await borrowed.get()
        try await self.manifests.ensureReplicated([segment], as: .standard, since: epoch)
        self.instruments.pagesWritten.increment()
        return reference
    }

    private func store(_ bytes: [UInt8], as segment: SegmentRun) async throws(ClusterError) {
        #if INJECTED_BUGS
        if self.settings.injects(.pageNamedBeforeDurable) {
            self.environment.background.run {
                await self.environment.time.sleep(for: .milliseconds(500))
                try? await self.manifests.chunks.storePage(bytes, as: segment)
            }
            return
        }
        #endif
        try await self.manifests.chunks.storePage(bytes, as: segment)
    }

    /// Adds the references of an index page to the pages below it (rule V9).
    private func reference(_ pages: [PageReference], from index: ManifestID) async throws(ClusterError) {
        #if INJECTED_BUGS
        if self.settings.injects(.pageBelowWithoutReference) { return }
        #endif
        let outcomes = try await self.environment.background.map(pages, width: Self.parallelPages) { page in
            await outcome { () throws(ClusterError) in
                try await self.manifests.addReference(page.reference(of: .manifest(index), Reference.childCeiling))
            }
        }.values()
        guard outcomes.allSatisfy({ $0 == .added }) else {
            throw ClusterError(.busy, "a page was replaced, or has too many references")
        }
    }
}

extension PageReference {
    fileprivate var inFlightOperations: [InFlightOperation] {
        [.version(self.id), .manifest(self.segment.manifest)]
    }

    fileprivate func reference(of owner: ReferenceOwner, _ ceiling: Ballot) -> ManifestReference {
        ManifestReference(manifest: self.segment.manifest, owner: owner, digest: self.digest, ceiling: ceiling)
    }
}
