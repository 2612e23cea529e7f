import Logging
import Manifests
import MetadataClient
import PeerProtocol
import Placement
package import Runtime
import StoreModel

/// Orphan search: deletes what crashed operations have left.
///
/// Problem: an operation that crashes leaves references and chunks that no record lists, and a slow operation looks the
/// same. Idea: every node searches its own rows and chunks, and first makes sure, by a higher ballot, that the
/// operation can no longer commit.
///
///     references without a live owner   (released)
///     chunks without a manifest         (deleted)
///     versions without a reference      (reference added again)
///     parts of closed uploads           (removed)
///
/// Invariant: nothing is deleted because of its age; ages and passes only spread the load. That concerns several nodes,
/// so the simulation checks it.
///
/// Source: docs/protocol/content.md, "Orphan search".
package final class OrphanSearch: MaintenancePart, Worker {
    /// Pages after which a list counts as long: an hour's, by default.
    private static let longPages = 60
    /// Most further pages of long lists in one interval.
    private static let extraPagesMax = 1_000
    /// Requests that must time out before an operation counts as abandoned.
    ///
    /// One is no evidence: the local process may have been paused.
    private static let inFlightAttemptsMax = 3

    let context: MaintenanceContext
    let uploads: UploadCleaner
    let compactor: ArchiveCompactor
    let state = OrphanSearchState()
    /// Limits the warnings about missing references.
    let missingLimiter: LogLimiter

    init(_ context: MaintenanceContext, uploads: UploadCleaner, compactor: ArchiveCompactor) {
        self.context = context
        self.uploads = uploads
        self.compactor = compactor
        self.missingLimiter = LogLimiter(context.manifests.metadata.environment.time)
        let stored = context.local.repairRow.record.orphanPositions
        for (number, list) in self.state.lists.enumerated() {
            if let position = stored[UInt8(number)] {
                list.restore(position, pages: Self.longPages)
            }
        }
    }

    package var name: String { "search-orphans" }
    package var firstPause: Duration { self.settings.orphanSearchInterval }

    /// Searches one page of each list, and further pages of long lists.
    package func step() async -> NextStep {
        _ = await self.search()
        await self.searchLongLists()
        await self.local.repairRow.change { record in
            for (number, list) in self.state.lists.enumerated() {
                let isLong = list.pages >= Self.longPages
                record.orphanPositions[UInt8(number)] = isLong ? list.value : nil
            }
        }
        return .after(self.settings.orphanSearchInterval)
    }

    /// Searches further pages of long lists, for a tenth of the interval.
    ///
    /// With one page a minute a pass over 100 million manifests would take 139 days.
    private func searchLongLists() async {
        let end = self.environment.time.now.advanced(by: self.settings.orphanSearchInterval / 10)
        let lists = self.state.lists
        for _ in 0..<Self.extraPagesMax {
            guard lists.contains(where: { $0.pages >= Self.longPages }), !Task.isCancelled,
                self.environment.time.now < end
            else { return }
            _ = await self.search(afterPages: Self.longPages)
        }
    }

    /// Searches the next page of each of the four lists whose pass has read this many pages.
    package func search(afterPages least: Int = 0) async -> OrphanSummary {
        var summary = OrphanSummary()
        if self.state.references.pages >= least { await self.searchReferences(into: &summary) }
        if self.state.chunks.pages >= least { await self.searchChunks(into: &summary) }
        if self.state.contents.pages >= least { await self.searchContents(into: &summary) }
        if self.state.parts.pages >= least { await self.searchParts(into: &summary) }
        self.instruments.record(summary)
        return summary
    }

    /// Checks the keys of a page; those of a long list in batches, since round trips would add up.
    func check<Outcome: Sendable>(
        _ keys: [RegisterKey],
        of list: ScanPosition,
        _ body: @escaping @Sendable (RegisterKey) async -> Outcome
    ) async -> [(key: RegisterKey, outcome: Outcome)] {
        list.pages >= Self.longPages
            ? await self.metadata.inBatches(keys, body) : await self.metadata.inParallel(keys, body)
    }

    /// The next page of a list; nil if the local node cannot read it now.
    func nextPage(of subject: ScanRequest.Subject, _ position: ScanPosition) async -> ScanPage? {
        let scan = ScanRequest(
            subject,
            after: position.value,
            limit: min(self.settings.orphanSearchRows, Limit.scanRows)
        )
        guard let page = await self.ownRows(scan) else { return nil }
        position.move(to: page.next)
        return page
    }

    /// Whether to check something that was begun at `begin`, in microseconds of a wall clock.
    ///
    /// Only the load depends on this.
    func isOldEnough(_ begin: UInt64) -> Bool {
        begin + self.settings.orphanAge.wholeMicroseconds <= self.environment.time.wallMicroseconds
    }

    /// Whether the node that created a ballot has the operation in flight; false if it does not respond.
    ///
    /// Only the load depends on this, and whether a slow operation fails.
    func isInFlight(_ operation: InFlightOperation, by ballot: Ballot) async -> Bool {
        guard let nodes = self.metadata.layouts.layout?.record.nodes, Int(ballot.node) < nodes.count else {
            return false
        }
        for _ in 0..<Self.inFlightAttemptsMax {
            do throws(PeerCallError) {
                return try await self.metadata.caller.isInFlight(
                    operation,
                    on: nodes[Int(ballot.node)].id,
                    within: self.metadata.settings.registerTimeout
                )
            } catch {
                self.logger.debug("no answer whether an operation is in flight", metadata: ["error": "\(error)"])
                guard error == .network(.timedOut) else { break }
            }
        }
        return false
    }
}
