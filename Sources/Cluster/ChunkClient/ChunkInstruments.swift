import Metrics

/// Metrics of the chunk client.
///
/// All names: docs/reference/metrics.md.
package struct ChunkInstruments: Sendable {
    /// Stored bytes of content that passed through this coordinator.
    private let written = Counter(label: "coordinator_chunk_bytes_total", dimensions: [("direction", "written")])
    private let fetched = Counter(label: "coordinator_chunk_bytes_total", dimensions: [("direction", "read")])
    private let pulled = Counter(label: "copy_chunk_bytes_pulled_total")
    private let pullRetries = Counter(label: "copy_chunk_retries_total")
    private let relayed = Counter(label: "relayed_chunk_bytes_total")
    private let bypassedRelays = Counter(label: "relay_failures_total")
    private let degradedReads = Counter(label: "degraded_reads_total")

    /// A chunk was sent to one replica.
    func sent(storedBytes: Int) { self.written.increment(by: storedBytes) }

    /// One replica, maybe the local node, returned blocks.
    func received(storedBytes: Int) { self.fetched.increment(by: storedBytes) }

    /// Replicas pulled chunks from one another.
    package func pulled(storedBytes: UInt64) { self.pulled.increment(by: Int64(storedBytes)) }

    /// A replica has got a chunk of an upload from a relay.
    func relayed(storedBytes: UInt64) { self.relayed.increment(by: Int64(storedBytes)) }

    /// A relay has failed or was late, so the coordinator has sent the chunk again.
    func bypassedRelay() { self.bypassedRelays.increment() }

    /// Blocks of a coded chunk are read without its primary location.
    func degradedRead() { self.degradedReads.increment() }

    /// A chunk of a copy is pulled again after a failure.
    func retriedPull() { self.pullRetries.increment() }
}
