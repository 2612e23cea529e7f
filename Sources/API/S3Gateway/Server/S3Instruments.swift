import Metrics
import ObjectStore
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

    private let copySeries = Mutex<[CopyKind: CopySeries]>([:])
    /// Created by the first copy that succeeds.
    private let copied = Mutex<(pulled: CopiedSeries, referenced: CopiedSeries)?>(nil)

    /// Maximum number of cached kinds of requests.
    private static let kindsMax = 1_024

    private struct Kind: Hashable {
        let operation: S3Operation?
        let status: Int
    }

    private final class Series: Sendable {
        let requests: Counter
        let duration: Timer
        let received: Counter
        let sent: Counter

        init(_ kind: Kind) {
            let operation = [("op", S3Operation.name(of: kind.operation))]
            self.requests = Counter(label: "s3_requests_total", dimensions: operation + [("code", "\(kind.status)")])
            self.duration = Timer(label: "s3_request_duration_seconds", dimensions: operation)
            self.received = Counter(label: "s3_received_bytes_total", dimensions: operation)
            self.sent = Counter(label: "s3_sent_bytes_total", dimensions: operation)
        }
    }

    /// The labels of a copy: each has a few fixed values.
    private struct CopyKind: Hashable {
        let kind: String
        let mode: String
        let result: String
    }

    private struct CopySeries {
        let requests: Counter
        let duration: Timer

        init(_ copy: CopyKind) {
            self.requests = Counter(
                label: "copy_requests_total",
                dimensions: [("kind", copy.kind), ("mode", copy.mode), ("result", copy.result)]
            )
            self.duration = Timer(label: "copy_duration_seconds", dimensions: [("kind", copy.kind)])
        }
    }

    /// Bytes and chunks that were copied in one way.
    private struct CopiedSeries {
        let bytes: Counter
        let chunks: Counter

        init(how: String) {
            self.bytes = Counter(label: "copy_bytes_total", dimensions: [("how", how)])
            self.chunks = Counter(label: "copy_chunks_total", dimensions: [("how", how)])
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
        if fields.bytesIn > 0 { series.received.increment(by: Int64(clamping: fields.bytesIn)) }
        if fields.bytesOut > 0 { series.sent.increment(by: Int64(clamping: fields.bytesOut)) }
        if fields.status == 403 || fields.status == 503, let code = fields.error {
            Counter(label: "s3_refused_total", dimensions: [("error", code)]).increment()
        }
        if let operation = fields.operation, operation.route.variant == .copy {
            self.countCopy(operation == .copyObject ? "object" : "part", fields: fields, duration: duration)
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

    private func countCopy(_ kind: String, fields: RequestRecord.Fields, duration: Duration) {
        let isDone = fields.status == 200 && fields.error == nil
        let result = fields.isCancelled ? "cancelled" : isDone ? "ok" : "error"
        let copy = CopyKind(kind: kind, mode: fields.copyMode?.rawValue ?? "none", result: result)
        let series = self.copySeries.withLock { all in
            if let series = all[copy] { return series }
            let series = CopySeries(copy)
            all[copy] = series
            return series
        }
        series.requests.increment()
        series.duration.record(duration: duration)
        if fields.copyMode != nil { self.countCopied(fields) }
    }

    private func countCopied(_ fields: RequestRecord.Fields) {
        let series = self.copied.withLock { known in
            let series = known ?? (pulled: CopiedSeries(how: "pulled"), referenced: CopiedSeries(how: "referenced"))
            known = series
            return series
        }
        series.pulled.bytes.increment(by: Int64(clamping: fields.bytesMoved ?? 0))
        series.pulled.chunks.increment(by: fields.chunksPulled ?? 0)
        let referenced = fields.bytesReferenced ?? 0
        series.referenced.bytes.increment(by: Int64(clamping: referenced))
        // The referenced bytes in chunks, rounded up.
        let chunk = UInt64(Limit.chunkBytes)
        series.referenced.chunks.increment(by: Int64(clamping: (referenced + chunk - 1) / chunk))
    }
}
