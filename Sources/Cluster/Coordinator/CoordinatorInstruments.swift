import Metrics

/// Metrics of a coordinator's copies.
///
/// All metrics: docs/reference/metrics.md.
struct CoordinatorInstruments: Sendable {
    private let copies = Gauge(label: "copy_in_progress")

    func copies(inFlight count: Int) { self.copies.record(count) }
}
