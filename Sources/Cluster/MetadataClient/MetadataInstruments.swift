import Logging
import Metrics
import PeerProtocol
import Register
import StoreModel

/// Metrics and log of the metadata client.
///
/// Metrics: docs/reference/metrics.md. All log lines have level `debug`. A class, since each round keeps a copy of the
/// client's parts.
package final class MetadataInstruments: Sendable {
    /// Operations on registers that take longer are logged.
    private static let slowOperation = Duration.seconds(1)

    private let prepares = Counter(label: "meta_rounds_total", dimensions: [("phase", "prepare")])
    private let accepts = Counter(label: "meta_rounds_total", dimensions: [("phase", "accept")])
    private let reads = Counter(label: "meta_rounds_total", dimensions: [("phase", "read")])
    private let scans = Counter(label: "meta_rounds_total", dimensions: [("phase", "scan")])
    private let proposals = Counter(label: "meta_proposals_total")
    private let changes = Counter(label: "meta_changes_total")
    private let received = Counter(label: "meta_changes_received_total")
    let lockRefusals = Counter(label: "object_lock_refusals_total")
    let unconfirmedTimes = Counter(label: "object_lock_unconfirmed_time_total")
    let writes = WriteCounter()
    let logger: Logger

    init(logger: Logger) { self.logger = logger }

    func sentScans() { self.scans.increment() }

    /// Counts a round of requests to the replicas of a register.
    func sent(_ request: RegisterRequest) {
        switch request {
        case .prepare: self.prepares.increment()
        case .accept: self.accepts.increment()
        case .read, .readIfChanged: self.reads.increment()
        case .erase, .repair: break
        }
    }

    /// Logs that a replica has no reply: a timeout, for example.
    func failed(_ key: RegisterKey, on node: NodeID, _ error: PeerCallError) {
        self.logger.debug(
            "register request failed",
            metadata: ["peer.id": "\(node)", "key": "\(key)", "error": "\(error)"]
        )
    }

    /// Logs a read or a change that was slow.
    func finished(_ operation: StaticString, _ key: RegisterKey, in duration: Duration) {
        guard duration >= Self.slowOperation else { return }
        self.logger.debug(
            "slow register operation",
            metadata: ["operation": "\(operation)", "key": "\(key)", "duration": "\(duration)"]
        )
    }

    /// Counts the changes that one proposal has finished, successfully or not.
    func proposed(_ changes: Int) {
        self.proposals.increment()
        self.changes.increment(by: changes)
        self.writes.count {
            $0.proposals += 1
            if changes > 1 { $0.combined += changes }
        }
    }

    /// The result of a change that was forwarded to another node.
    enum ForwardingResult: String {
        case done, failed, refused, unknown
    }

    func forwarded(_ key: RegisterKey, to node: NodeID, result: ForwardingResult) {
        Counter(label: "meta_changes_forwarded_total", dimensions: [("result", result.rawValue)]).increment()
        self.writes.count { $0.forwarded += 1 }
        self.logger.debug(
            "change of a contended key forwarded",
            metadata: ["peer.id": "\(node)", "key": "\(key)", "result": "\(result)"]
        )
    }

    /// Counts a change that this node executes for another one.
    package func receivedChange() {
        self.received.increment()
        self.writes.count { $0.received += 1 }
    }
}
