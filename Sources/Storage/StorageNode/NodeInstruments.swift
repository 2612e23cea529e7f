import Metrics
import PeerProtocol
import Wire

/// Metrics of a storage node.
///
/// All names: docs/reference/metrics.md.
final class NodeInstruments: Sendable {
    private let messages: [MessageKind: Counter]
    private let failures: [PeerFailure.Code: Counter]
    private let served = Counter(label: "node_chunk_bytes_served_total")
    private let written = Counter(label: "node_chunk_bytes_written_total")
    private let pulledBytes = Counter(label: "node_chunk_bytes_pulled_total")
    private let listedRows = Counter(label: "node_list_rows_read_total")
    private let pulls = Counter(label: "node_pulls_total")
    private let rebuiltBytes = Counter(label: "rebuilt_bytes_total")
    private let emptiedVolumes = Counter(label: "node_volumes_emptied_total")
    private let refusedStarts = Counter(label: "node_starts_refused_total")

    init() {
        self.messages = Dictionary(
            uniqueKeysWithValues: MessageKind.allCases.map { kind in
                (kind, Counter(label: "node_messages_total", dimensions: [("kind", "\(kind)")]))
            }
        )
        self.failures = Dictionary(
            uniqueKeysWithValues: PeerFailure.Code.allCases.map { code in
                (code, Counter(label: "node_failures_total", dimensions: [("code", "\(code)")]))
            }
        )
    }

    func received(_ kind: MessageKind) { self.messages[kind]?.increment() }

    func failed(_ code: PeerFailure.Code) { self.failures[code]?.increment() }

    /// Another node refused this node's incarnation: the directory was restored to an earlier state.
    func refusedStart() { self.refusedStarts.increment() }

    func scanned(rows: Int) { self.listedRows.increment(by: rows) }

    func served(storedBytes: Int) { self.served.increment(by: storedBytes) }

    func compacted(volumes: Int) { self.emptiedVolumes.increment(by: volumes) }

    func written(storedBytes: Int) { self.written.increment(by: storedBytes) }

    func rebuilt(storedBytes: Int) { self.rebuiltBytes.increment(by: storedBytes) }

    func pulled(storedBytes: Int) {
        self.pulls.increment()
        self.pulledBytes.increment(by: storedBytes)
    }
}
