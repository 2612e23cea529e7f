import Coordinator
import Events
import Node
import ObjectStore
import SimulatedRuntime
import StoreModel
import Synchronization

/// The receivers of all webhooks of a run: they refuse events, lose answers, and are slow.
final class SimulatedReceivers: Sendable {
    /// All buckets of a run subscribe to this one.
    static let steady = "steady"
    /// This one is down for seconds, and has little room for dead letters.
    static let flaky = "flaky"
    /// These are subscribed to one after the other, under load.
    static let late = (1...4).map { "late\($0)" }
    /// This one never confirms anything, and its subscription comes and goes.
    static let dead = "dead"

    private struct Sink: EventSink {
        let name: String
        let receivers: SimulatedReceivers

        func deliver(_ message: EventMessage) async throws(DeliveryFailure) {
            try await self.receivers.receive(message, at: self.name)
        }
    }

    /// Until this is cleared, all receivers have faults.
    let hasFaults = Atomic(true)
    private let simulator: Simulator
    private let received = Mutex<[String: [EventMessage]]>([:])

    init(_ simulator: Simulator) { self.simulator = simulator }

    /// Rules that send all events to these webhooks; the events of the first one keep their objects' metadata.
    static func rules(_ webhooks: [String]) -> [UInt8] {
        NotificationRules(
            webhooks.map {
                NotificationRule(
                    webhook: $0,
                    types: EventTypes(of: EventType.allCases).union($0 == webhooks.first ? .ofMinIO : [])
                )
            }
        ).encoded
    }

    /// In half of the runs nodes take events from dispatchers that are merely slow.
    var connector: WebhookConnector { { Sink(name: $0.url, receivers: self) } }

    func settings(seed: UInt64) -> FeedSettings {
        var settings = FeedSettings()
        settings.takeoverDelay = .milliseconds(seed.isMultiple(of: 2) ? 100 : 1_500)
        settings.scanInterval = .milliseconds(700)
        settings.patience = .milliseconds(400)
        for name in [Self.steady, Self.flaky, Self.dead] + Self.late {
            settings.fixedWebhooks[name] = WebhookRecord(url: name, buckets: ["*"])
        }
        settings.fixedWebhooks[Self.dead]?.retrySeconds = 1
        settings.fixedWebhooks[Self.flaky]?.retrySeconds = 1
        settings.fixedWebhooks[Self.flaky]?.deadLettersMax = 10
        return settings
    }

    /// What a receiver has processed, in order and with repetitions.
    func messages(at webhook: String) -> [EventMessage] {
        self.received.withLock { $0[webhook] ?? [] }
    }

    private func receive(_ message: EventMessage, at name: String) async throws(DeliveryFailure) {
        let fate = self.hasFaults.load(ordering: .relaxed) ? self.simulator.draw { $0.number(in: 0...49) } : nil
        await self.simulator.sleep(nanoseconds: fate == 0 ? 300_000_000 : 500_000)
        let isDown =
            name == Self.dead || name == Self.flaky && fate != nil && self.simulator.nanoseconds / 1_000_000_000 % 6 > 0
        guard !isDown, fate != 1 else { throw DeliveryFailure("refused", isRefusal: true) }
        self.received.withLock { $0[name, default: []].append(message) }
        guard fate != 2 else { throw DeliveryFailure("the answer is lost") }
    }
}

extension Cluster {
    /// The settings of a new bucket, with a subscription and a target if the run has those.
    func subscribing(_ settings: BucketSettings = BucketSettings()) -> BucketSettings {
        var settings = settings
        if self.replicates {
            settings[.replication] = SimulatedTarget.rules.encoded
        }
        if self.featureConfiguration.webhooks != nil {
            settings[.notification] = SimulatedReceivers.rules([SimulatedReceivers.steady])
        }
        return settings
    }
}
