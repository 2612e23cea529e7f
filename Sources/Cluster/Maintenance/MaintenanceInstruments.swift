import ChunkClient
import Metrics
import PeerProtocol

/// Metrics of background work.
///
/// All names: docs/reference/metrics.md.
struct MaintenanceInstruments: Sendable {
    private let referencesReleased = Counter(label: "references_released_total")
    private let orphanReferences = Counter(label: "orphan_references_released_total")
    private let orphanManifests = Counter(label: "orphan_manifests_deleted_total")
    private let orphanChunks = Counter(label: "orphan_chunks_deleted_total")
    private let referencesConfirmed = Counter(label: "references_confirmed_total")
    private let referencesMissing = Counter(label: "references_missing_total")
    private let referencesUnconfirmed = Gauge(label: "references_unconfirmed")
    private let garbageRows = Gauge(label: "garbage_waiting_rows")
    private let garbageSeconds = Gauge(label: "garbage_waiting_seconds")
    private let manifestsDeleted = Counter(label: "manifests_deleted_total")
    private let tombstonesErased = Counter(label: "tombstones_erased_total")
    let tombstonesSettled = Counter(label: "tombstones_settled_total")
    let compactions = Counter(label: "archive_compactions_total", dimensions: [("result", "committed")])
    let abandonedCompactions = Counter(label: "archive_compactions_total", dimensions: [("result", "abandoned")])
    let pagesWritten = Counter(label: "archive_pages_written_total")
    private let rowsFetched = Counter(label: "anti_entropy_rows_total")
    private let completeComparisons = Counter(label: "row_comparisons_total", dimensions: [("result", "complete")])
    private let incompleteComparisons = Counter(label: "row_comparisons_total", dimensions: [("result", "incomplete")])
    private let rowsRepaired = Counter(label: "rows_repaired_total")
    private let corruptRead = Counter(label: "chunks_corrupt_total", dimensions: [("found_by", "read")])
    private let corruptScrub = Counter(label: "chunks_corrupt_total", dimensions: [("found_by", "scrub")])
    private let copiesRepaired = Dictionary(
        uniqueKeysWithValues: RepairQueue.Reason.allCases.map { reason in
            (reason, Counter(label: "chunks_repaired_total", dimensions: [("found_by", "\(reason)")]))
        }
    )
    private let handoffsReturned = Counter(label: "handoffs_returned_total")
    private let repairBytes = Counter(label: "repair_bytes_total")
    private let repairRounds = Counter(label: "repair_rounds_total")
    private let chunksLost = Counter(label: "chunks_lost_total")

    private let scrubBytes = Counter(label: "scrub_bytes_total")
    private let scrubChunks = Counter(label: "scrub_chunks_total")
    private let scrubPasses = Counter(label: "scrub_passes_total")
    private let expiredObjects = Counter(label: "lifecycle_expired_total", dimensions: [("what", "object")])
    private let expiredVersions = Counter(label: "lifecycle_expired_total", dimensions: [("what", "version")])
    private let expiredUploads = Counter(label: "lifecycle_expired_total", dimensions: [("what", "upload")])
    private let expiryFailures = Counter(label: "lifecycle_failures_total")
    private let expiryPasses = Counter(label: "lifecycle_passes_total")
    private let expirySeconds = Gauge(label: "lifecycle_pass_seconds")

    // MARK: Rows

    func record(_ summary: GarbageSummary) {
        self.referencesReleased.increment(by: summary.released)
        self.manifestsDeleted.increment(by: summary.manifestsDeleted)
        self.tombstonesErased.increment(by: summary.erased)
        self.rowsRepaired.increment(by: summary.repaired)
    }

    /// Garbage that is left after a pass, and the age of the oldest.
    func recordWaiting(rows: Int, seconds: Double) {
        self.garbageRows.record(rows)
        self.garbageSeconds.record(seconds)
    }

    func record(_ summary: AntiEntropySummary) {
        self.rowsFetched.increment(by: summary.rows)
        self.rowsRepaired.increment(by: summary.repaired)
    }

    /// A comparison with all other replicas; incomplete if one of them did not respond.
    func recordComparison(isComplete: Bool) {
        (isComplete ? self.completeComparisons : self.incompleteComparisons).increment()
    }

    func record(_ summary: OrphanSummary) {
        self.orphanReferences.increment(by: summary.released)
        self.orphanManifests.increment(by: summary.creationsPrevented)
        self.orphanChunks.increment(by: summary.chunksDeleted)
        self.referencesConfirmed.increment(by: summary.confirmed)
        self.referencesMissing.increment(by: summary.missing)
    }

    /// Unconfirmed references that a whole pass of the orphan search has found.
    func recordUnconfirmed(references: Int) { self.referencesUnconfirmed.record(references) }

    func record(_ summary: LifecycleSummary, seconds: Double) {
        self.expiredObjects.increment(by: summary.objects)
        self.expiredVersions.increment(by: summary.versions)
        self.expiredUploads.increment(by: summary.uploads)
        self.expiryFailures.increment(by: summary.failures)
        self.expiryPasses.increment()
        self.expirySeconds.record(seconds)
    }

    // MARK: Chunks

    func recordCorrupt(_ copies: Int, foundBy reason: RepairQueue.Reason) {
        (reason == .scrub ? self.corruptScrub : self.corruptRead).increment(by: copies)
    }

    func recordRepaired(_ copies: Int, foundBy reason: RepairQueue.Reason) {
        self.copiesRepaired[reason]?.increment(by: copies)
    }

    /// A repair round has ended.
    func recordRound(_ summary: RepairSummary) {
        self.repairRounds.increment()
        self.handoffsReturned.increment(by: summary.handoffsReturned)
        self.recordCopies(summary)
    }

    /// Copies that were made by a repair round or for a new layout.
    func recordCopies(_ summary: RepairSummary) {
        self.repairBytes.increment(by: Int64(summary.bytes))
        self.recordRepaired(summary.repaired, foundBy: .round)
    }

    func recordLost(_ chunks: Int) { self.chunksLost.increment(by: chunks) }

    func record(_ page: ScrubbedPage) {
        self.scrubBytes.increment(by: Int64(page.bytes))
        self.scrubChunks.increment(by: Int64(page.chunks))
        if page.isLast { self.scrubPasses.increment() }
    }
}
