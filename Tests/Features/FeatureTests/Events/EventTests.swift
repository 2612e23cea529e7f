import Content
import Coordinator
import Events
import Maintenance
import MetadataClient
import Node
import ObjectStore
import Register
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization
import TestSupport
import Testing

@testable import ClusterSupport

/// The delivery of events by a cluster (docs/protocol/events.md).
struct EventTests {
    private final class Receiver: EventSink {
        let isDown = Atomic(false)
        /// With a clock each answer takes three seconds.
        let time = Mutex<(any TimeSource)?>(nil)
        private let received = Mutex<[ChangeEvent]>([])

        var events: [ChangeEvent] { self.received.withLock { $0 } }

        func deliver(_ message: EventMessage) async throws(DeliveryFailure) {
            guard !self.isDown.load(ordering: .relaxed) else { throw DeliveryFailure("down") }
            await self.time.withLock { $0 }?.sleep(for: .seconds(3))
            self.received.withLock { $0.append(message.event) }
        }
    }

    private static func run(
        countsRoundTrips: Bool = false,
        _ body: @escaping @Sendable (TestCluster, Receiver) async throws -> Void
    ) throws {
        let receiver = Receiver()
        let configure: @Sendable (inout FeatureConfiguration) -> Void = { features in
            features.webhooks = { _ in receiver }
            features.events.fixedWebhooks["app"] = WebhookRecord(url: "", buckets: ["*"])
            features.events.fixedWebhooks["app"]?.retrySeconds = 60
        }
        try TestCluster.run(countsRoundTrips: countsRoundTrips, features: configure) { cluster in
            let rule = NotificationRule(webhook: "app", types: EventTypes(of: EventType.allCases))
            try await cluster[0].set(.document(.notification, NotificationRules([rule]).encoded), of: photos)
            try await body(cluster, receiver)
        }
    }

    private static func startSurveys(_ nodes: some Sequence<TestCluster.Node>) {
        for node in nodes { node.start(node.composed.features.feed.workers) }
    }

    private static func subscription(_ cluster: TestCluster) async throws -> Subscription {
        try Subscription.all(of: photos, record: await cluster[0].metadata.bucketRecord(photos))[0]
    }

    @Test("A put with an event takes two round trips and one sync per replica, as any put does")
    func cost() throws {
        try Self.run(countsRoundTrips: true) { cluster, receiver in
            try await cluster[0].put(object("first"), content(100))
            await cluster.wait(.seconds(2))
            cluster.clearLedgers()
            let before = cluster.syncs.rows
            #expect(try await cluster.roundTrips { try await cluster[0].put(object("a"), content(100)) } == 2)
            #expect(cluster.nodes[0].ledger.counts == ["prepare object": 3, "accept object": 3])
            #expect(cluster.syncs.rows - before == 3)
            await cluster.wait()
            #expect(receiver.events.count == 2)
            #expect(
                cluster.nodes[0].ledger.counts == ["prepare object": 6, "accept object": 6],
                "The acknowledgement is one change, and no read."
            )
        }
    }

    @Test("Without faults a key that all nodes write at once has each event once, in order")
    func once() throws {
        try Self.run { cluster, receiver in
            _ = await cluster.simulator.environment().background.map(Array(0..<60), width: 6) {
                try? await cluster[$0 % 3].put(object("a"), content($0))
            }
            await cluster.wait()
            #expect(receiver.events.map(\.effect.size).sorted() == Array(0..<60))
            #expect(receiver.events.map(\.sequencer) == receiver.events.map(\.sequencer).sorted())
        }
    }

    @Test("The events of a node that stays down are delivered by another, and leave a tombstone")
    func takeover() throws {
        try Self.run { cluster, receiver in
            receiver.isDown.store(true, ordering: .relaxed)
            try await cluster[0].put(object("a"), content(1))
            try await cluster[0].delete(object("a"))
            await cluster.wait(.seconds(10))
            cluster.nodes[0].machine.crash()
            receiver.isDown.store(false, ordering: .relaxed)
            Self.startSurveys(cluster.nodes[1...])
            await cluster.wait(.seconds(18))
            #expect(receiver.events.map(\.effect.type) == [.put, .deletion])
            let id = try await cluster[1].metadata.bucketRecord(photos).id
            #expect(try await cluster[1].metadata.read(.object(id, object("a").key)).body == nil)
        }
    }

    @Test("A slow receiver slows a busy key down, and gets no dead letters", .slow)
    func slowReceiver() throws {
        try Self.run { cluster, receiver in
            receiver.time.withLock { $0 = cluster.simulator.environment().time }
            try await cluster[0].put(object("a"), content(0))
            await cluster.wait()
            for size in 1..<260 { try await cluster[0].put(object("a"), content(size)) }
            await cluster.wait(.seconds(800))
            #expect(receiver.events.map(\.effect.size) == Array(0..<260))
            let id = try await Self.subscription(cluster).id
            #expect(try await cluster.features(0).feed.deadLetters.counts(of: [id]) == [0])
        }
    }

    @Test("An old event becomes a dead letter only after its receiver has failed for that long")
    func oldEvent() throws {
        try Self.run { cluster, receiver in
            let id = try await Self.subscription(cluster).id
            cluster.features(0).feed.stop()
            receiver.isDown.store(true, ordering: .relaxed)
            try await cluster[0].put(object("a"), content(1))
            await cluster.wait(.seconds(600))
            Self.startSurveys(cluster.nodes[1...])
            await cluster.wait(.seconds(50))
            #expect(try await cluster.features(1).feed.deadLetters.counts(of: [id]) == [0])
            await cluster.wait(.seconds(30))
            #expect(try await cluster.features(1).feed.deadLetters.counts(of: [id]) == [1])
        }
    }

    @Test("Undelivered events do not keep a bucket from being deleted, and are removed with it")
    func deletedBucket() throws {
        try Self.run { cluster, receiver in
            let id = try await Self.subscription(cluster).id
            Self.startSurveys(cluster.nodes)
            receiver.isDown.store(true, ordering: .relaxed)
            try await cluster[0].put(object("a"), content(1))
            await cluster.wait(.seconds(90))
            #expect(try await cluster.features(0).feed.deadLetters.counts(of: [id]) == [1])
            try await cluster[0].delete(object("a"))
            try await cluster[0].deleteBucket(photos)
            await cluster.wait(.seconds(30))
            #expect(try await cluster.features(0).feed.deadLetters.counts(of: [id]) == [0])
            #expect(try await cluster[0].metadata.read(.object(id.bucket, object("a").key)).body == nil)
        }
    }
}
