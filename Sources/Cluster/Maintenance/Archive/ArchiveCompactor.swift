import Content
import Logging
import Manifests
import MetadataClient
import Metrics
import ObjectStore
import PeerProtocol
import Register
import Runtime
package import StoreModel

/// Compaction of versions: moves the old ones of a key from its record to archive pages.
///
/// Problem: a key may have millions of versions, but each write sends its whole record. Idea: old versions move to
/// pages that never change, and the record only names those. A compaction that fails needs no repair: the next change
/// of the key, or the orphan search, starts another.
///
///     plan ─► confirm references ─► write pages ─► one change of the record
///
/// Invariant: the newest version and the null version stay in the record, so that a write needs no page (rule V3).
///
/// Source: docs/protocol/archive.md, "Compaction".
package final class ArchiveCompactor: MaintenancePart {
    /// Keys that are compacted at the same time, above which changes start no more.
    private static let parallelKeys = 32
    /// Compactions of a key in a row.
    private static let roundsMax = 8

    let context: MaintenanceContext
    private let flights = SingleFlight<RegisterKey>()

    init(_ context: MaintenanceContext) { self.context = context }

    /// Starts a compaction in the background if a record needs one.
    func recordChanged(_ key: RegisterKey, to body: [UInt8], generation: UInt64) {
        guard self.settings.compaction.mayBeExceeded(by: body), !self.flights.isInFlight(key),
            self.flights.count < Self.parallelKeys
        else { return }
        self.environment.background.runLong { await self.compact(key, generation: generation) }
    }

    /// Compacts a key as far as it needs, or waits for the compaction in flight.
    ///
    /// `generation` is the last known one of its bucket. With `isThorough` all pages with deleted versions are
    /// rewritten.
    package func compact(_ key: RegisterKey, generation: UInt64 = 0, isThorough: Bool = false) async {
        await self.flights.run(key) {
            for _ in 0..<Self.roundsMax {
                let plan = await self.logger.attempt("plan a compaction of \(key)") {
                    try await self.plan(key, generation: generation, isThorough: isThorough)
                }
                guard case let plan?? = plan else { return }
                let isCommitted = await self.logger.attempt("compact \(key)") {
                    try await self.execute(plan, of: key, generation: generation)
                }
                guard isCommitted == true else {
                    return self.instruments.abandonedCompactions.increment()
                }
                self.instruments.compactions.increment()
            }
        }
    }

    private func plan(_ key: RegisterKey, generation: UInt64, isThorough: Bool) async throws -> CompactionPlan? {
        let state = try await self.metadata.read(key, generation: generation)
        var record = try ObjectRecord(state.value)
        #if INJECTED_BUGS
        record = self.withBugs(record)
        #endif
        return try await self.manifests.archive.withPages(of: key) {
            CompactionPlan(record, self.settings.compaction, isThorough: isThorough, &$0)
        }
    }

    /// - Returns: false if the record has changed too much.
    private func execute(
        _ plan: CompactionPlan,
        of key: RegisterKey,
        generation: UInt64
    ) async throws(ClusterError) -> Bool {
        assert(!plan.moved.contains(where: \.isNull), "The null version stays in the record.")
        try await self.confirm(plan.moved, of: key)
        let writer = PageWriter(self.context, of: key)
        var named: [PageReference] = []
        defer { writer.finish(keeping: named) }
        let pages = try await writer.write(plan.pages)
        await self.environment.failpoint(.compaction)
        // After an error the orphan search decides whether the record names them.
        named = pages
        let isCommitted = try await self.metadata.changeDespiteFence(
            key,
            change: CompactChange(plan, pages: pages),
            generation: generation,
            reference: writer.referenceGuard(of: pages)
        )
        if !isCommitted { named = [] }
        #if INJECTED_BUGS
        if isCommitted { await self.releaseVersionsOfReplacedPages(plan, pages: pages, of: key) }
        #endif
        return isCommitted
    }

    /// Has the orphan search skip the references of versions: it reads no pages (rule V14).
    private func confirm(_ versions: [Version], of key: RegisterKey) async throws(ClusterError) {
        #if INJECTED_BUGS
        if self.settings.injects(.versionMovedUnconfirmed) { return }
        #endif
        let references = versions.compactMap { ManifestReference(of: $0, at: key, ceiling: .zero) }
        try await self.environment.background.map(references, width: GarbageCollector.parallelReleases) { reference in
            await outcome { () throws(ClusterError) in
                try await self.manifests.confirm(reference.manifest, owners: [reference.owner])
            }
        }.values()
    }
}
