import Content
import MetadataClient
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel
import Synchronization

/// Counts the events in the local outboxes, and delivers the events that no dispatcher is working on.
///
/// Each bucket is counted in its own task, and each subscription is delivered in its own task. So neither a long
/// backlog nor a dead receiver delays the others.
final class OutboxScanner: Worker {
    private static let pageRows = RequestBatcher.requestsMax
    /// The pause before each page of a scan, so that scanning all backlogs takes only a small share of a core.
    private static let pagePause = Duration.milliseconds(10)

    /// The work of one background task: the count of a bucket, or the delivery for a subscription.
    private enum Work: Hashable {
        case count(BucketID)
        case sweep(SubscriptionID)
    }

    let name = "deliver-events"
    private let dispatcher: FeedDispatcher
    /// A lock that lets only one background task at a time read a page of rows.
    private let scanner = AsyncMutex()
    private let running = Mutex<Set<Work>>([])
    /// The last error of a background task; the next step of the worker reports it.
    private let failure = Mutex<WorkFailure?>(nil)

    init(_ dispatcher: FeedDispatcher) { self.dispatcher = dispatcher }

    private var metadata: MetadataClient { self.dispatcher.metadata }
    private var settings: FeedSettings { self.dispatcher.settings }
    private var time: any TimeSource { self.dispatcher.time }

    func step() async throws -> NextStep {
        let buckets = try await self.metadata.local.bucketIDs(withRowsOf: .outboxes(nil))
        self.dispatcher.monitor.keep(Set(buckets))
        let up = buckets.isEmpty ? [] : await self.metadata.nodesUp()
        for bucket in buckets {
            self.start(.count(bucket)) { try await self.count(bucket, up: up) }
        }
        return NextStep(after: self.settings.scanInterval, failure: self.failure.withLock { $0.take() })
    }

    /// Runs `body` in a background task, unless a task for the same work is still running.
    private func start(_ work: Work, body: @escaping @Sendable () async throws -> Void) {
        guard self.running.withLock({ $0.insert(work).inserted }) else { return }
        self.dispatcher.background.runLong {
            do { try await body() } catch {
                self.failure.withLock { $0 = WorkFailure(at: "outboxes", reason: "\(error)") }
            }
            let ended = self.running.withLock { $0.remove(work) }
            assert(ended != nil, "Each piece of work runs in one task.")
        }
    }

    private func count(_ bucket: BucketID, up: Set<NodeID>) async throws {
        guard try await self.metadata.subscribingBucket(bucket, atLeast: .max) != nil else {
            return try await self.purge(bucket, up: up)
        }
        var backlogs: [FeedMonitor.Backlog] = []
        var seen: Set<SubscriptionID> = []
        var overdue: [SubscriptionID] = []
        try await self.forEachPage(of: bucket) { page in
            for backlog in page {
                let id = backlog.name.subscription
                if seen.insert(id).inserted, let found = try await self.metadata.subscription(id) {
                    backlogs.append(FeedMonitor.Backlog(subscription: found))
                }
                let turn = self.turn(at: backlog, up: up)
                if !overdue.contains(id), self.isDue(backlog, turn: turn) {
                    overdue.append(id)
                    self.start(.sweep(id)) {
                        try await self.sweep(id, up: up, ownRows: true)
                        try await self.sweep(id, up: up, ownRows: false)
                    }
                }
                guard turn == 0, let index = backlogs.firstIndex(where: { $0.subscription.id == id }) else { continue }
                let time = backlog.events[0].time
                backlogs[index].events += backlog.events.count
                backlogs[index].oldest = min(backlogs[index].oldest ?? time, time)
            }
            return true
        }
        self.dispatcher.monitor.record(backlogs, of: bucket, overdue: overdue)
    }

    /// Tries once to deliver each key's overdue events for a subscription, and pauses ever longer between batches while
    /// no key makes progress.
    ///
    /// With `ownRows` it handles the keys for which this node is the first replica that is up. Otherwise it handles the
    /// remaining keys stored here, since their first replica may lack the events or be unable to reach the webhook.
    private func sweep(_ id: SubscriptionID, up: Set<NodeID>, ownRows: Bool) async throws {
        var width = WebhookChannel.requestsMax
        var pause = self.settings.scanInterval / 16
        try await self.forEachPage(of: id.bucket) { page in
            var due = page.filter { backlog in
                let turn = self.turn(at: backlog, up: up)
                return backlog.name.subscription == id && (turn == 0) == ownRows && self.isDue(backlog, turn: turn)
            }[...]
            while !due.isEmpty, !self.dispatcher.isStopped {
                let results = await self.takeOver(Array(due.prefix(width)))
                due = due.dropFirst(width)
                if !ownRows, results.contains(.overtaken) { return false }
                if results.allSatisfy({ $0 == .waiting }) {
                    await self.time.sleep(for: pause)
                    width = WebhookChannel.requestsMax
                    if !self.hasConfirmedLately(id) {
                        pause = min(pause * 2, self.settings.scanInterval)
                    }
                } else {
                    width = Self.pageRows
                    pause = self.settings.scanInterval / 16
                }
            }
            return true
        }
    }

    /// Whether the subscription's receiver has accepted an event within the last four times `takeoverDelay`.
    ///
    /// If so, the receiver is up and refuses only certain events, so the scan does not lengthen its pause when a batch
    /// of deliveries makes no progress.
    private func hasConfirmedLately(_ id: SubscriptionID) -> Bool {
        guard let last = self.dispatcher.monitor.failures(of: id)?.succeeded else { return false }
        return self.time.now.elapsed(since: last) < self.settings.takeoverDelay * 4
    }

    /// Empties the outboxes of a deleted bucket; it does not look the bucket up again for each key.
    private func purge(_ bucket: BucketID, up: Set<NodeID>) async throws {
        self.dispatcher.monitor.record([], of: bucket, overdue: [])
        try await self.forEachPage(of: bucket) { page in
            let keys = Set(page.filter { self.isDue($0, turn: self.turn(at: $0, up: up)) }.map(\.name.register))
            _ = await self.metadata.inBatches(keys.sorted()) { key in
                await self.attempt(at: key) {
                    let purged = try await self.metadata.writer.change(key, generation: .max, PurgeKeyChange())
                    try await self.metadata.updateOwnReplica(key, to: purged.state)
                }
            }
            return true
        }
    }

    /// Returns the result of `work`, or nil if it throws.
    ///
    /// The error is saved in `failure` together with `key`, and the scanner reports it at the end of a scan step.
    private func attempt<Value>(at key: RegisterKey, work: () async throws -> Value) async -> Value? {
        do { return try await work() } catch {
            let failure = self.metadata.records.failure(at: key, error)
            self.failure.withLock { $0 = failure }
            return nil
        }
    }

    private func takeOver(_ backlogs: [KeyBacklog]) async -> [FeedDispatcher.Progress?] {
        await RequestBatcher.batching {
            await self.dispatcher.background.map(backlogs, width: Self.pageRows) { backlog in
                await self.attempt(at: backlog.name.register) {
                    try await self.dispatcher.takeOver(backlog)
                } ?? .waiting
            }
        }
    }

    /// This node's position among the key's replicas that are up; the first replica has 0.
    private func turn(at backlog: KeyBacklog, up: Set<NodeID>) -> Int {
        let replicas = self.metadata.layouts.layout?.replicaSet(of: backlog.name.register.partition) ?? []
        return replicas.prefix { $0 != self.metadata.caller.own }.count(where: up.contains)
    }

    private func isDue(_ backlog: KeyBacklog, turn: Int) -> Bool {
        backlog.isUntouched(for: self.settings.takeoverDelay * (turn + 1), by: self.time)
    }

    /// Reads this node's own copies of a bucket's outboxes page by page, and passes the undelivered events of each page
    /// to `visit`, grouped into backlogs.
    ///
    /// It stops early if `visit` returns false or the dispatcher has stopped.
    private func forEachPage(of bucket: BucketID, visit: ([KeyBacklog]) async throws -> Bool) async throws {
        var pages = self.metadata.local.pages(of: .outboxes(bucket), pageRows: Self.pageRows)
        while !self.dispatcher.isStopped {
            let next = try await self.scanner.run {
                await self.time.sleep(for: Self.pagePause)
                return try await pages.next()
            }
            guard let page = next else { return }
            let backlogs = try page.rows.flatMap { row -> [KeyBacklog] in
                guard case .live(let bytes) = row.content else { return [] }
                return KeyBacklog.all(in: try KeyOutbox(decoding: bytes), of: row.key)
            }
            guard try await visit(backlogs), page.next != nil else { return }
        }
    }
}
