import Metrics
import StoreModel
import Synchronization

/// Metrics of the gateway.
///
/// Source: docs/reference/metrics.md.
final class S3Instruments: Sendable {
    private let running = Atomic<Int>(0)
    private let inFlight = Meter(label: "s3_requests_in_flight")
    /// Cached, since finding an instrument by name costs more than incrementing it.
    private let series = Mutex<[Kind: Series]>([:])

    /// Most cached kinds of requests.
    private static let kindsMax = 1_024

    private struct Kind: Hashable {
        let operation: String
        let status: Int
    }

    private struct Series {
        let requests: Counter
        let duration: Timer
        let received: Counter
        let sent: Counter

        init(_ kind: Kind) {
            let operation = [("op", kind.operation)]
            self.requests = Counter(
                label: "s3_requests_total",
                dimensions: operation + [("code", "\(kind.status)")]
            )
            self.duration = Timer(label: "s3_request_duration_seconds", dimensions: operation)
            self.received = Counter(label: "s3_received_bytes_total", dimensions: operation)
            self.sent = Counter(label: "s3_sent_bytes_total", dimensions: operation)
        }
    }

    /// A request begins.
    ///
    /// - Returns: the number of requests in progress, including this one.
    func begin() -> Int {
        let count = self.running.wrappingAdd(1, ordering: .relaxed).newValue
        self.inFlight.set(count)
        return count
    }

    func end() {
        self.inFlight.set(self.running.wrappingSubtract(1, ordering: .relaxed).newValue)
    }

    func count(_ fields: RequestRecord.Fields, duration: Duration) {
        let series = self.series(Kind(operation: fields.operation, status: fields.status))
        series.requests.increment()
        series.duration.record(duration: duration)
        series.received.increment(by: Int64(clamping: fields.bytesIn))
        series.sent.increment(by: Int64(clamping: fields.bytesOut))
        switch fields.operation {
        case S3Operation.copyObject.rawValue:
            self.countCopy("object", fields, duration: duration)
        case S3Operation.uploadPartCopy.rawValue:
            self.countCopy("part", fields, duration: duration)
        default: break
        }
    }

    private func series(_ kind: Kind) -> Series {
        self.series.withLock { all in
            if let series = all[kind] { return series }
            let series = Series(kind)
            if all.count < Self.kindsMax { all[kind] = series }
            return series
        }
    }

    private func countCopy(
        _ kind: String,
        _ fields: RequestRecord.Fields,
        duration: Duration
    ) {
        let isDone = fields.status == 200 && fields.error == nil
        let result = fields.isCancelled ? "cancelled" : isDone ? "ok" : "error"
        Counter(
            label: "copy_requests_total",
            dimensions: [
                ("kind", kind), ("mode", fields.copyMode ?? "none"), ("result", result),
            ]
        ).increment()
        Timer(label: "copy_duration_seconds", dimensions: [("kind", kind)])
            .record(duration: duration)
        if let moved = fields.bytesMoved {
            Counter(label: "copy_bytes_total", dimensions: [("how", "pulled")])
                .increment(by: Int64(clamping: moved))
        }
        if let pulled = fields.chunksPulled {
            Counter(label: "copy_chunks_total", dimensions: [("how", "pulled")])
                .increment(by: pulled)
        }
        if let referenced = fields.bytesReferenced {
            Counter(label: "copy_bytes_total", dimensions: [("how", "referenced")])
                .increment(by: Int64(clamping: referenced))
            // The referenced bytes in chunks, rounded up.
            let chunk = UInt64(Limit.chunkBytes)
            Counter(label: "copy_chunks_total", dimensions: [("how", "referenced")])
                .increment(by: Int64(clamping: (referenced + chunk - 1) / chunk))
        }
    }
}
