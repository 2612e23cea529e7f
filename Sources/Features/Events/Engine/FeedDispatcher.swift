import Content
import MetadataClient
import ObjectStore
import PeerProtocol
import Register
import Runtime
import StoreModel
import Synchronization

/// Delivers the events of keys in order, and acknowledges them.
///
/// The node that writes the first waiting event of a key delivers that event, and the node that acknowledges events
/// goes on with the next ones. So each key has one dispatcher unless something fails. A dispatcher may give up at any
/// time, since ``OutboxScanner`` finds the remaining events. Source: docs/protocol/events.md, rules FEED-3, FEED-5 and
/// FEED-7.
final class FeedDispatcher: OutboxObserver {
    /// What a delivery attempt has done with the oldest waiting event of a key.
    enum Progress {
        case removed
        /// Another dispatcher has removed the event from the outbox.
        case overtaken
        case waiting
    }

    private typealias Route = (subscription: Subscription, channel: WebhookChannel)

    /// The pauses before each retry of an event, unless its receiver is considered down.
    private static let retryPauses: [Duration] = [.milliseconds(50), .milliseconds(250), .seconds(1), .seconds(3)]
    /// After this many consecutive failed deliveries, events may become dead letters.
    private static let failuresMin = 3
    /// After this many consecutive failed deliveries, only the periodic scan of outboxes retries (a circuit breaker).
    private static let failuresMax = 100
    /// The acknowledgement of a single event waits up to this time, so that several acknowledgements share messages and
    /// syncs.
    private static let batchDelay = Duration.milliseconds(20)
    private static let acknowledgementsMax = 3

    let metadata: MetadataClient
    let deadLetters: DeadLetters
    let monitor: FeedMonitor
    let settings: FeedSettings
    /// The number of delivery attempts in progress for each backlog, which is the waiting events of one key.
    private let active = Mutex<[KeyBacklog.Name: Int]>([:])
    /// The backlogs for which ``relieve(_:)`` is running, to make room in a key's half-full outbox by delivering its
    /// events or storing them as dead letters.
    private let relieving = Mutex<Set<KeyBacklog.Name>>([])
    private let batchTimer = SingleFlight<Bool>()
    private let stopped = Atomic(false)

    init(deadLetters: DeadLetters, monitor: FeedMonitor, settings: FeedSettings) {
        self.metadata = deadLetters.metadata
        self.deadLetters = deadLetters
        self.monitor = monitor
        self.settings = settings
    }

    var time: any TimeSource { self.metadata.environment.time }
    var background: any Background { self.metadata.environment.background }
    var isStopped: Bool { self.stopped.load(ordering: .relaxed) || Task.isCancelled }

    func stop() { self.stopped.store(true, ordering: .relaxed) }

    func recordChosen(_ body: [UInt8], at key: RegisterKey, proposedAt ballots: [Ballot]) {
        guard let outbox = try? ObjectRecord.outbox(in: body) else { return }
        for backlog in KeyBacklog.all(in: outbox, of: key) {
            if ballots.contains(backlog.events[0].sequencer.ballot) {
                self.start(backlog)
            } else if backlog.isCrowded, self.relieving.withLock({ $0.insert(backlog.name).inserted }) {
                self.background.runLong {
                    try? await self.relieve(backlog)
                    _ = self.relieving.withLock { $0.remove(backlog.name) }
                }
            }
        }
    }

    /// Tries once to deliver events that look abandoned in this node's own copy of the key's outbox.
    ///
    /// That copy, `local`, may be out of date, so the outbox is first read from a quorum. If the oldest event is
    /// already gone there, the function only updates the local copy.
    func takeOver(_ local: KeyBacklog) async throws -> Progress {
        guard !self.isActive(local.name) else { return .waiting }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.eventFromLocalRow) {
            return try await self.round(local, isTakeover: true)
        }
        #endif
        let (state, backlog) = try await self.read(local)
        guard let backlog else {
            try await self.metadata.updateOwnReplica(local.name.register, to: state)
            return .removed
        }
        return try await self.round(backlog, isTakeover: true)
    }

    private func isActive(_ name: KeyBacklog.Name) -> Bool {
        self.active.withLock { $0[name] != nil }
    }

    private func start(_ backlog: KeyBacklog) {
        self.background.runLong { _ = try? await self.round(backlog, isTakeover: false) }
    }

    /// Reads the key's outbox, which holds its undelivered events, from a quorum of nodes (rule FEED-3).
    ///
    /// The function returns the state of the key's register and the current backlog. The backlog is nil if no event
    /// waits any more, or if the first waiting event is no longer the first event of `known`.
    private func read(_ known: KeyBacklog) async throws(ClusterError) -> (state: RegisterState, backlog: KeyBacklog?) {
        let key = known.name.register
        let state = try await self.metadata.completed(key)
        let outbox = try self.metadata.records.decoding(key) {
            try ObjectRecord.outbox(in: state.body)
        }
        let backlog = KeyBacklog(known.name, in: outbox)
        return (state, backlog?.events[0] == known.events[0] ? backlog : nil)
    }

    /// Makes room in a half-full outbox by delivering its events or storing them as dead letters, since their
    /// dispatcher may hang or have crashed.
    private func relieve(_ backlog: KeyBacklog) async throws(ClusterError) {
        guard let route = try await self.route(of: backlog) else {
            _ = try await self.acknowledge(backlog.events.count, of: backlog, on: nil)
            return
        }
        if self.failures(of: route.subscription) >= Self.failuresMin
            || backlog.blocksWrites && route.channel.isSilent(forAtLeast: self.settings.patience)
        {
            _ = try await self.giveUp(backlog.events[...], of: backlog, on: route)
        } else if !self.isActive(backlog.name), backlog.isUntouched(for: self.settings.patience, by: self.time) {
            self.start(backlog)
        }
    }

    /// The number of consecutive failed deliveries of a subscription; 0 if the last failure is too old to describe the
    /// receiver.
    private func failures(of subscription: Subscription) -> Int {
        guard let failures = self.monitor.failures(of: subscription.id),
            self.time.now.elapsed(since: failures.failed) < self.settings.patience * 2
        else { return 0 }
        return failures.consecutive
    }

    /// Stores the first events of a backlog as dead letters, and removes the stored events from the outbox.
    private func giveUp(
        _ events: ArraySlice<ChangeEvent>,
        of backlog: KeyBacklog,
        on route: Route
    ) async throws(ClusterError) -> Progress {
        assert(events.startIndex == 0, "Events are given up in their order, so none overtakes another.")
        let stored = try await self.deadLetters.store(
            events,
            of: backlog.name,
            bound: route.channel.record.deadLettersMax
        )
        assert(stored <= events.count, "Only events that are stored as dead letters are acknowledged.")
        return try await self.acknowledge(stored, of: backlog, on: route, areLetters: true)
    }

    /// Finds the subscription of a backlog, and the channel to its receiver; nil if the subscription has ended.
    private func route(of backlog: KeyBacklog) async throws(ClusterError) -> Route? {
        guard let subscription = try await self.metadata.subscription(backlog.name.subscription) else { return nil }
        return (subscription, try await self.deadLetters.webhooks.channel(of: subscription))
    }

    /// Makes one attempt to deliver the oldest events of a backlog, and stores events that are given up as dead
    /// letters.
    ///
    /// The events must already have been accepted by a quorum of the key's replicas. If their subscription has ended,
    /// they are discarded. `isTakeover` is true if `OutboxScanner` has found the backlog.
    private func round(_ backlog: KeyBacklog, isTakeover: Bool) async throws(ClusterError) -> Progress {
        let name = backlog.name
        self.active.withLock { $0[name, default: 0] += 1 }
        defer { self.active.withLock { $0[name] = $0[name].flatMap { $0 > 1 ? $0 - 1 : nil } } }
        guard let route = try await self.route(of: backlog) else {
            return try await self.acknowledge(backlog.events.count, of: backlog, on: nil)
        }
        // Reserves room for the events in the receiver's in-memory queue. Events that `OutboxScanner` has taken over
        // reserve none: the scanner limits its own concurrency, and a queue full of new events must not lock the older
        // events out.
        let queued = isTakeover ? 0 : backlog.events.count
        guard route.channel.queue.tryTake(queued) else { return .waiting }
        defer { route.channel.queue.release(queued) }
        if self.failures(of: route.subscription) >= Self.failuresMax {
            // The receiver is down, so overdue events become dead letters at once. Otherwise each key would wait for
            // its own timeout.
            let due = self.eventsToGiveUp(in: backlog, by: route.channel.record)
            if !due.isEmpty, try await self.giveUp(due, of: backlog, on: route) != .waiting {
                return .removed
            }
        }
        return try await self.deliver(backlog, on: route, isTakeover: isTakeover)
    }

    /// Tries to deliver the events of a backlog, oldest first, and retries a few times if the first one fails.
    ///
    /// `isTakeover` means that a periodic scan has found the events left undelivered. There is then only one attempt,
    /// unless events are due to be given up as dead letters, which requires several failures.
    private func deliver(
        _ backlog: KeyBacklog,
        on route: Route,
        isTakeover: Bool
    ) async throws(ClusterError) -> Progress {
        // The original dispatcher starts no delivery after 80% of `takeoverDelay`. Once that delay has passed, a scan
        // takes the events over, and both would send the same events.
        let deadline = isTakeover ? nil : self.time.now.advanced(by: self.settings.takeoverDelay * 0.8)
        var backlog = backlog
        var route = route
        for attempt in 1... {
            guard let sent = await self.send(backlog, on: route, before: deadline) else { break }
            if sent > 0 { return try await self.acknowledge(sent, of: backlog, on: route) }
            let failures = self.failures(of: route.subscription)
            let due = self.eventsToGiveUp(in: backlog, by: route.channel.record)
            if !due.isEmpty, max(attempt, failures) >= Self.failuresMin {
                return try await self.giveUp(due, of: backlog, on: route)
            }
            guard attempt <= Self.retryPauses.count, !isTakeover || !due.isEmpty, failures < Self.failuresMax else {
                break
            }
            await self.time.sleep(for: Self.retryPauses[attempt - 1])
            // The subscription may have ended meanwhile, or its webhook may have been corrected.
            guard let renewed = try await self.route(of: backlog) else { break }
            assert(renewed.subscription.id == backlog.name.subscription, "Events go only to their own subscription.")
            route = renewed
            guard let current = try await self.read(backlog).backlog else { return .overtaken }
            backlog = current
        }
        return .waiting
    }

    /// Sends the events of a backlog in order, until all are sent, one fails, or a quarter of `settings.patience` has
    /// passed.
    ///
    /// The time limit lets the caller remove the delivered events from the outbox promptly, even if the receiver is
    /// slow.
    ///
    /// - Returns: the number of events that the receiver has confirmed; nil if nothing was sent because the deadline
    ///   had passed or the dispatcher has stopped.
    private func send(_ backlog: KeyBacklog, on route: Route, before deadline: MonotonicInstant?) async -> Int? {
        let (subscription, channel) = route
        await channel.slots.acquire()
        defer { channel.slots.release() }
        let began = self.time.now
        guard !self.isStopped, began <= deadline ?? began else { return nil }
        for index in backlog.events.indices {
            guard self.time.now.elapsed(since: began) < self.settings.patience / 4 || index == 0 else { return index }
            let failure = await channel.send(subscription.message(self.event(index, of: backlog), of: backlog.name.key))
            self.monitor.record(failure, of: subscription.id)
            #if INJECTED_BUGS
            if self.metadata.settings.injects(.failedEventAcknowledged) { continue }
            #endif
            guard failure == nil else { return index }
        }
        return backlog.events.count
    }

    private func event(_ index: Int, of backlog: KeyBacklog) -> ChangeEvent {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.newestEventFirst) {
            return backlog.events.reversed()[index]
        }
        if self.metadata.settings.injects(.sequencerWithoutPosition) {
            var event = backlog.events[index]
            event.sequencer = Sequencer(event.sequencer.ballot)
            return event
        }
        #endif
        return backlog.events[index]
    }

    /// Returns the events at the start of a backlog that are no longer retried, but stored as dead letters, if the
    /// current delivery fails.
    ///
    /// These are all events if the backlog `isCrowded`. Otherwise they are the events older than the webhook's retry
    /// time, provided that deliveries have been failing for at least that long.
    private func eventsToGiveUp(in backlog: KeyBacklog, by webhook: WebhookRecord) -> ArraySlice<ChangeEvent> {
        if backlog.isCrowded { return backlog.events[...] }
        let limit = Duration.seconds(webhook.retrySeconds)
        // Give up on events only if deliveries to the receiver have been failing for at least the webhook's
        // `retrySeconds`. An event's age alone is not enough, because the event may be old only because this cluster
        // was down.
        guard let first = self.monitor.failures(of: backlog.name.subscription)?.first,
            self.time.now.elapsed(since: first) >= limit
        else { return [] }
        let now = self.time.wallMicroseconds
        return backlog.events.prefix {
            now.elapsed(since: $0.time.microseconds) >= limit.wholeMicroseconds
        }
    }

    /// Removes the first `count` events from the outbox, and starts the delivery of the events after them.
    private func acknowledge(
        _ count: Int,
        of backlog: KeyBacklog,
        on route: Route?,
        areLetters: Bool = false
    ) async throws(ClusterError) -> Progress {
        assert(count <= backlog.events.count, "An acknowledgement covers only events of its backlog.")
        assert(route != nil || !areLetters, "Only a live subscription has dead letters.")
        guard count > 0 else { return .waiting }
        if backlog.events.count == 1 {
            await self.batchTimer.run(true) { await self.time.sleep(for: Self.batchDelay) }
        }
        let name = backlog.name
        let change = AcknowledgeChange(
            from: areLetters ? nil : backlog.events[0].sequencer,
            through: backlog.events[count - 1].sequencer,
            for: name.subscription.subscriber,
            at: HybridTime(microseconds: self.time.wallMicroseconds)
        )
        for attempt in 1... {
            let result = await RequestBatcher.batching {
                await outcome { () throws(ClusterError) in
                    try await self.metadata.changeDespiteFence(
                        name.register,
                        change: change,
                        generation: route?.subscription.generation ?? 0
                    )
                }
            }
            if case .failure = result, attempt < Self.acknowledgementsMax, !self.isStopped {
                continue
            }
            switch try result.get() {
            case .overtaken: return .overtaken
            case .next(let outbox): KeyBacklog(name, in: outbox).map(self.start)
            case .done: break
            }
            break
        }
        return .removed
    }
}
