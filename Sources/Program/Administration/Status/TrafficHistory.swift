import AdminAPI
import Foundation
import Runtime
import Synchronization

/// The S3 requests that have ended on this node in the last 15 minutes, in intervals of 5 seconds.
final class TrafficHistory: Worker {
    /// Length of an interval, in seconds.
    static let interval = 5
    static let intervalsMax = 180

    /// Counts of one interval, or since the node's start.
    struct Counts: Codable, Hashable, Sendable {
        /// The end of the interval, in seconds since 1970: a multiple of its length.
        var time = 0
        /// Responses with a status from 500 on.
        var errors: Int64 = 0
        var bytesIn: Int64 = 0
        var bytesOut: Int64 = 0
        /// Requests by their duration, in the buckets of ``MetricsRegistry/timerBounds``.
        var durations = Array(repeating: Int64(0), count: MetricsRegistry.timerBounds.count + 1)

        /// Combines each count with that of `other`, and keeps the time.
        func combined(with other: Counts, by operation: (Int64, Int64) -> Int64) -> Counts {
            Counts(
                time: self.time,
                errors: operation(self.errors, other.errors),
                bytesIn: operation(self.bytesIn, other.bytesIn),
                bytesOut: operation(self.bytesOut, other.bytesOut),
                durations: zip(self.durations, other.durations).map(operation)
            )
        }
    }

    let name = "record-traffic"
    private let registry: MetricsRegistry
    private let state = Mutex((total: Counts(), intervals: [Counts]()))

    init(registry: MetricsRegistry) { self.registry = registry }

    /// Oldest first.
    var intervals: [Counts] { self.state.withLock { $0.intervals } }

    /// Runs at multiples of the interval, so that the intervals of all nodes coincide.
    func step() -> NextStep {
        let now = Date().timeIntervalSince1970
        let length = Double(Self.interval)
        let total = Counts(
            time: Int((now / length).rounded()) * Self.interval,
            errors: self.registry.total("s3_requests_total", where: ("code", "5")),
            bytesIn: self.registry.total("s3_received_bytes_total"),
            bytesOut: self.registry.total("s3_sent_bytes_total"),
            durations: self.registry.buckets(ofTimer: "s3_request_duration_seconds")
        )
        self.state.withLock { state in
            state.intervals.append(total.combined(with: state.total, by: &-))
            state.intervals = state.intervals.suffix(Self.intervalsMax)
            state.total = total
        }
        return .after(.seconds(Double(total.time) + length - now))
    }
}

/// The S3 requests of all nodes that respond: `GET /v1/traffic`.
struct TrafficReport: Codable, Sendable {
    /// Rates are per second; a request and its bytes count when it ends.
    struct Sample: Codable, Hashable, Sendable {
        /// The end of the interval, in seconds since 1970.
        let time: Int
        let requests: Double
        /// Responses with a status from 500 on.
        let errors: Double
        let bytesIn: Double
        let bytesOut: Double
        /// The median and the 99th percentile of the durations, in seconds; null without requests.
        let median: Double?
        let percentile: Double?
    }

    /// Oldest first, one for each 5 seconds in which a node ran.
    let samples: [Sample]

    /// Sums the intervals of several nodes; `now` is in seconds since 1970.
    init(_ intervals: [TrafficHistory.Counts], now: Int) {
        let length = TrafficHistory.interval
        // Not all nodes have recorded the interval that has just ended.
        let times = (now - length * TrafficHistory.intervalsMax)...(now - 1)
        let sums = Dictionary(intervals.filter { times.contains($0.time) }.map { ($0.time, $0) }) {
            $0.combined(with: $1, by: &+)
        }
        func rate(_ count: Int64) -> Double { Double(count) / Double(length) }
        self.samples = sums.values.sorted { $0.time < $1.time }.map { counts in
            Sample(
                time: counts.time,
                requests: rate(counts.durations.reduce(0, &+)),
                errors: rate(counts.errors),
                bytesIn: rate(counts.bytesIn),
                bytesOut: rate(counts.bytesOut),
                median: Self.quantile(0.5, of: counts.durations),
                percentile: Self.quantile(0.99, of: counts.durations)
            )
        }
    }

    /// Interpolates linearly within a bucket, as `histogram_quantile` of Prometheus does.
    private static func quantile(_ share: Double, of buckets: [Int64]) -> Double? {
        let bounds = MetricsRegistry.timerBounds
        var rank = share * Double(buckets.reduce(0, &+))
        guard rank > 0 else { return nil }
        for ((lower, upper), count) in zip(zip([0] + bounds, bounds), buckets.map(Double.init)) {
            if rank <= count { return lower + (upper - lower) * rank / count }
            rank -= count
        }
        return bounds.last
    }
}
