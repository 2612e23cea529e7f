import MetadataStore
import PeerProtocol
import Runtime
import StoreModel

/// The one pass over all rows of a node, which counts their sizes and finds those that are damaged.
struct RowCounter: Sendable {
    let rows: MetadataStore
    let time: any TimeSource

    /// Counts the next page of rows if a count is due; a complete count is also a complete scrub.
    func countPage() async throws(MetadataError) {
        guard self.rows.sizes.needsCount else { return }
        try await self.rows.sizes.countPage()
        guard !self.rows.sizes.needsCount else { return }
        self.rows.scrubbed = HybridTime(microseconds: self.time.wallMicroseconds)
    }

    /// One step of a scrub of all rows.
    ///
    /// A scrub joins a count in progress, so that a start after a crash reads the rows once.
    ///
    /// - Returns: a page without rows, whose marker is empty, while the count goes on; then nil, and the caller lists
    ///   the damaged rows.
    func scrubPage(after marker: [UInt8]?) async throws(MetadataError) -> ScanPage? {
        guard marker?.isEmpty != false else { return nil }
        if marker == nil, !self.rows.sizes.needsCount { self.rows.sizes.requestRecount() }
        try await self.countPage()
        return self.rows.sizes.needsCount ? ScanPage(rows: [], next: []) : nil
    }
}
