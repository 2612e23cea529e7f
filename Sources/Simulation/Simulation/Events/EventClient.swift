import Coordinator
import NIOCore
import ObjectStore
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization

/// Writes a few keys while their bucket gains and loses subscriptions; each write has a number, which its events carry
/// as their request id.
final class EventClient: Sendable {
    struct Write {
        let effects: [(key: ObjectKey, type: EventType)]
        /// In virtual nanoseconds.
        let began: UInt64
        var ended = UInt64.max
        /// Nil while that is unknown.
        var hasHappened: Bool?
    }

    static let names = ["a", "b", "c", "d"].compactMap { key in
        BucketName("events").flatMap { bucket in ObjectKey(key).map { ObjectName(bucket, $0) } }
    }
    static let bucket = EventClient.names[0].bucket.name
    private static let first = [SimulatedReceivers.steady, SimulatedReceivers.flaky]

    let cluster: Cluster
    let history: History
    let receivers: SimulatedReceivers
    /// The write with the number n is at the index n - 1.
    let writes = Mutex<[Write]>([])
    /// Each webhook, with the time from which it has to get all events.
    let subscribed = Mutex(EventClient.first.map { (webhook: $0, since: UInt64(0)) })
    /// The events that were dead letters, and so may be out of order.
    let resent = Mutex<Set<EventID>>([])
    private let keepsVersions: Bool
    /// Whether one key gets so many writes at once that its outbox is full.
    private let hasBurst: Bool

    init(_ cluster: Cluster, history: History, seed: UInt64, receivers: SimulatedReceivers) {
        self.cluster = cluster
        self.history = history
        self.receivers = receivers
        self.keepsVersions = seed.isMultiple(of: 3)
        self.hasBurst = seed % 15 == 1
    }

    var simulator: Simulator { self.cluster.simulator }

    /// - Returns: whether the bucket exists afterwards.
    func createBucket() async -> Bool {
        var settings = BucketSettings(
            versioning: self.keepsVersions ? .enabled : .never,
            documents: [BucketDocument(.notification, SimulatedReceivers.rules(Self.first))]
        )
        settings[.replication] = self.cluster.subscribing()[.replication]
        let result = await self.cluster.execute("create the bucket with events") {
            [settings] coordinator throws(ClusterError) in
            try await coordinator.createBucket(Self.bucket, settings: settings)
        }
        if case .failure(let error)? = result { return error.code == .bucketAlreadyOwned }
        return result != nil
    }

    /// Writes and subscribes until `end`, in virtual nanoseconds.
    func run(until end: UInt64) async {
        let background = self.simulator.environment().background
        _ = await background.map(Array(0...2), width: 3) { task in
            if task == 0 { return await self.subscribe(until: end) }
            if task == 1, self.hasBurst {
                _ = await background.map(Array(1...280), width: 140) { _ in
                    await self.put(Self.names[0], if: .none)
                }
            }
            while self.simulator.nanoseconds < end {
                await self.write()
                await self.simulator.sleep(
                    nanoseconds: UInt64(self.simulator.draw { $0.number(in: 1...400) }) * 1_000_000
                )
            }
        }
    }

    private func subscribe(until end: UInt64) async {
        var webhooks = Self.first
        for (index, webhook) in SimulatedReceivers.late.enumerated() where self.simulator.nanoseconds < end {
            await self.simulator.sleep(nanoseconds: 1_500_000_000)
            webhooks.append(webhook)
            guard await self.set(webhooks + (index.isMultiple(of: 2) ? [SimulatedReceivers.dead] : [])) else { return }
            self.subscribed.withLock { $0.append((webhook, self.simulator.nanoseconds)) }
            await self.put(Self.names[0], if: .none)
        }
    }

    /// - Returns: whether the change was acknowledged.
    func set(_ webhooks: [String]) async -> Bool {
        let result = await self.cluster.execute("subscribe to \(webhooks)") { coordinator throws(ClusterError) in
            try await coordinator.set(.document(.notification, SimulatedReceivers.rules(webhooks)), of: Self.bucket)
        }
        return (try? result?.get()) != nil
    }

    private func write() async {
        let (choice, name, other) = self.simulator.draw {
            ($0.number(in: 0...7), $0.pick(Self.names), $0.pick(Self.names))
        }
        switch choice {
        case 0: await self.put(name, if: .absent)
        case 1:
            let exists = WriteCondition.expects(ExpectedVersion(isRequired: true))
            await self.execute([(name.key, self.keepsVersions ? .deleteMarker : .deletion)]) {
                coordinator throws(ClusterError) in
                try await coordinator.delete(name, condition: exists)
            }
        case 2:
            await self.execute([(name.key, .copy)]) { coordinator throws(ClusterError) in
                _ = try await coordinator.copy(CopyRequest(source: other, target: name, condition: .none) { _ in })
            }
        case 3...4 where name != other:
            await self.execute([(name.key, .copy), (other.key, .deletion)]) { coordinator throws(ClusterError) in
                _ = try await coordinator.rename(RenameRequest(other.key, to: name.key, in: Self.bucket))
            }
        case 5:
            await self.execute([(name.key, .tagging)]) { coordinator throws(ClusterError) in
                let tag = Tag(key: "write", value: "\(EventSender.current.request)")
                _ = try await coordinator.edit(name, nil, .tags([tag]), ifStill: nil)
            }
        default: await self.put(name, if: .none)
        }
    }

    private func put(_ name: ObjectName, if condition: WriteCondition) async {
        await self.execute([(name.key, .put)]) { coordinator throws(ClusterError) in
            _ = try await coordinator.put(
                PutRequest(name: name, metadata: ObjectMetadata(), condition: condition, announcedBytes: 8),
                body: PiecewiseBody(
                    ByteBuffer(integer: EventSender.current.request),
                    self.simulator,
                    pauseMicroseconds: 0
                )
            )
        }
    }

    private func execute(
        _ effects: [(key: ObjectKey, type: EventType)],
        work: @escaping @Sendable (Coordinator) async throws(ClusterError) -> Void
    ) async {
        let number = self.writes.withLock { writes in
            writes.append(Write(effects: effects, began: self.simulator.nanoseconds))
            return writes.count
        }
        let result = await self.cluster.execute("events: write \(number) of \(effects[0].key)") {
            coordinator throws(ClusterError) in
            try await EventSender(principal: "", request: UInt64(number)).acting { () throws(ClusterError) in
                try await work(coordinator)
            }
        }
        self.writes.withLock { writes in
            switch result {
            case .success?:
                writes[number - 1].hasHappened = true
                writes[number - 1].ended = self.simulator.nanoseconds
            case .failure(let error)? where error.code != .outcomeUnknown:
                writes[number - 1].hasHappened = false
            default: break
            }
        }
    }
}

#if INJECTED_BUGS
extension Scenario {
    mutating func exposeEventBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .renameArrivesWithoutEvent, .newestEventFirst, .failedEventAcknowledged, .subscriptionWithoutFence,
            .eventsDroppedAtTheBound, .sequencerWithoutPosition:
            self.faults.kinds = [.lateness]
        case .forwardedChangeHasNoEvent, .staleBucketDiscardsEvents:
            self.faults.kinds = [.lateness]
            self.forwardAfter = 0
        case .eventFromLocalRow:
            self.faults.kinds = [.isolation, .cuts, .loss]
            // A proposal stays on one replica for longer than a dispatcher waits to take over.
            self.delay(at: .acceptToOne, 550, 1_000_000...6_000_000)
            self.delay(at: .prepareToOne, 400, 10_000...100_000)
        default: return false
        }
        self.hasEvents = true
        self.checksCleanup = false
        self.nodes = 3
        return true
    }
}
#endif
