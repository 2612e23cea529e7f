import Logging
import Metrics
import ObjectStore
import Runtime
import StoreModel
import Synchronization

/// Sends this node's events to one receiver.
///
/// Each receiver has its own limits, so a slow receiver delays no other (a bulkhead).
final class WebhookChannel: Sendable {
    /// The most requests that one node sends to one receiver at the same time.
    static let requestsMax = 16
    /// The most events that wait in memory for one receiver; further events stay in their outboxes until a scan finds
    /// them.
    private static let queuedMax = 4_096
    private static let logPause = Duration.seconds(60)

    private struct State {
        var requests = 0
        /// The time since which requests have been in flight without any answer; nil if no request is in flight.
        var silentSince: MonotonicInstant?
        /// An estimate of the receiver's longest recent response time.
        ///
        /// Each answer sets it to the greater of that answer's duration and 90% of the previous estimate.
        var slowest = Duration.zero
        var logged: MonotonicInstant?
    }

    let record: WebhookRecord
    /// Limits the events that wait in memory; each unit of the limiter is one event.
    let queue = MemoryLimiter(bytes: WebhookChannel.queuedMax)
    let slots = AsyncSemaphore(permits: WebhookChannel.requestsMax)
    private let name: String
    private let receiver: (sink: any EventSink, deliveries: Counter, failures: Counter)?
    private let time: any TimeSource
    private let logger: Logger
    private let state = Mutex(State())

    init(_ name: String, record: WebhookRecord, sink: (any EventSink)?, time: any TimeSource, logger: Logger) {
        self.name = name
        self.record = record
        self.receiver = sink.map {
            (
                $0, Counter(label: "events_delivered_total", dimensions: [("webhook", name)]),
                Counter(label: "event_failures_total", dimensions: [("webhook", name)])
            )
        }
        self.time = time
        self.logger = logger
    }

    /// Whether the receiver has answered no request for at least `least`, and for at least twice its usual response
    /// time.
    func isSilent(forAtLeast least: Duration) -> Bool {
        self.state.withLock { state in
            state.silentSince.map {
                self.time.now.elapsed(since: $0) >= max(least, state.slowest * 2)
            } ?? false
        }
    }

    /// Sends one event to the receiver.
    ///
    /// - Precondition: the caller holds one of the ``slots``.
    /// - Returns: nil if the receiver has confirmed the event.
    func send(_ message: EventMessage) async -> DeliveryFailure? {
        guard let receiver = self.receiver, self.record.allows(message.bucket.name) else { return .notAllowed }
        self.state.withLock { state in
            state.requests += 1
            state.silentSince = state.silentSince ?? self.time.now
        }
        let began = self.time.now
        var isAnswered = true
        defer {
            self.state.withLock { state in
                assert(state.requests > 0, "Only a request that has begun ends.")
                state.requests -= 1
                if isAnswered {
                    state.silentSince = self.time.now
                    state.slowest = max(state.slowest * 9 / 10, self.time.now.elapsed(since: began))
                }
                if state.requests == 0 { state.silentSince = nil }
            }
        }
        do throws(DeliveryFailure) {
            try await receiver.sink.deliver(message)
            receiver.deliveries.increment()
            return nil
        } catch {
            isAnswered = error.isRefusal
            receiver.failures.increment()
            self.log(error)
            return error
        }
    }

    private func log(_ failure: DeliveryFailure) {
        let now = self.time.now
        let isDue = self.state.withLock { state in
            if let last = state.logged, now.elapsed(since: last) < Self.logPause { return false }
            state.logged = now
            return true
        }
        guard isDue else { return }
        self.logger.warning(
            "an event was not delivered, and is kept",
            metadata: ["webhook": "\(self.name)", "error": "\(failure)"]
        )
    }
}
