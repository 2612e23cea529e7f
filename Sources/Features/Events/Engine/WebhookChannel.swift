import Logging
import Metrics
import ObjectStore
import Runtime
import StoreModel
import Synchronization

/// The way from this node to one receiver, with bounds of its own (a bulkhead).
final class WebhookChannel: Sendable {
    /// Requests of one node that a receiver has at the same time.
    static let requestsMax = 16
    /// Events that wait in memory; further ones wait in their outboxes for a survey.
    private static let queuedMax = 4_096
    private static let logPause = Duration.seconds(60)

    private struct State {
        var requests = 0
        /// Since then requests are in flight, and none was answered.
        var silentSince: MonotonicInstant?
        /// The time of a slow answer, which each faster one shortens by a tenth.
        var slowest = Duration.zero
        var logged: MonotonicInstant?
    }

    let record: WebhookRecord
    /// Each unit of the limiter stands for one event.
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

    /// Whether the receiver answers nothing for so long, and for twice its usual time.
    func isSilent(forAtLeast least: Duration) -> Bool {
        self.state.withLock { state in
            state.silentSince.map {
                self.time.now.elapsed(since: $0) >= max(least, state.slowest * 2)
            } ?? false
        }
    }

    /// - Precondition: the caller has one of the ``slots``.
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
