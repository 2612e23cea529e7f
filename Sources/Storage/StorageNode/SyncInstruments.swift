import Metrics

/// Metrics of group commit: syncs of a store, and the writes that they serve.
///
/// ``StorageNode`` counts those of chunks; the code that opens the engine counts those of rows. All names:
/// docs/reference/metrics.md.
package struct SyncInstruments: Sendable {
    package enum Store: String, Sendable {
        case rows, chunks
    }

    private let syncs: Counter
    private let writes: Counter

    package init(_ store: Store) {
        let dimensions = [("store", store.rawValue)]
        self.syncs = Counter(label: "node_syncs_total", dimensions: dimensions)
        self.writes = Counter(label: "node_synced_writes_total", dimensions: dimensions)
    }

    /// Counts one sync that made this many waiting writes durable.
    package func synced(writes: Int) {
        self.syncs.increment()
        self.writes.increment(by: writes)
    }
}
