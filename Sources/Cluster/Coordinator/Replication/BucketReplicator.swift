import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
package import StoreModel
import Synchronization

/// What the target of a bucket lacks.
package struct ReplicationBacklog: Sendable {
    /// The sum of some notes; only those that the target may still take have bytes and an age.
    package struct Count: Sendable {
        package private(set) var keys = 0
        package private(set) var bytes: UInt64 = 0
        package private(set) var oldest: HybridTime?

        package init() {}

        package mutating func add(_ note: PendingReplication) {
            self.keys += 1
            guard note.problem ?? .refused == .refused else { return }
            self.bytes &+= note.bytes
            self.oldest = min(self.oldest ?? note.time, note.time)
        }
    }

    package let bucket: BucketName
    package let rules: ReplicationSettings
    package var waiting = Count()
    package var failed = Count()
    /// Nil until the sender has read it.
    package var comparison: ComparisonProgress?
    /// Why nothing is sent, or why the comparison stands still.
    package var error: String?

    package init(of bucket: BucketName, by rules: ReplicationSettings) {
        self.bucket = bucket
        self.rules = rules
    }
}

/// The sender of one bucket: counts its notes, and passes their keys to ``KeyReplicator``.
///
/// Small keys, large keys and failed keys each have a lane, so that none waits behind another sort.
final class BucketReplicator: Sendable {
    /// The keys in flight from this node to one remote, for all its buckets together.
    struct Slots {
        let small = AsyncSemaphore(permits: 32)
        let large = AsyncSemaphore(permits: 4)
    }

    private enum Lane { case small, large, failed }

    private enum Loop: CaseIterable { case waiting, failed, comparison }

    private struct State {
        var backlog: ReplicationBacklog
        var errors: [Loop: String] = [:]
        var lanes: Set<Lane> = []
        /// The keys in flight; the task is nil for a moment after its start.
        var active: [ObjectKey: Task<Void, Never>?] = [:]
        var loops: [Task<Void, Never>?] = []
        /// The time of the latest deletion that the last count has found.
        var lastDeletion: HybridTime?
        /// The deletions up to this time wait for no write (rule REPL-7).
        var released: HybridTime?
        /// Failed keys are retried with exponential back-off.
        var retry: (at: MonotonicInstant, pause: Duration) = (.zero, .zero)
    }

    /// A write counts as earlier than a deletion unless it is this much later, since clocks differ.
    private static let skewMicroseconds: UInt64 = 1_000_000

    let link: TargetLink
    let slots: Slots
    private let comparison: BucketComparison
    private let state: Mutex<State>

    init(_ link: TargetLink, slots: Slots) {
        self.link = link
        self.slots = slots
        self.comparison = BucketComparison(link)
        self.state = Mutex(State(backlog: ReplicationBacklog(of: link.name, by: link.rules)))
    }

    private var background: any Background { self.link.metadata.environment.background }

    /// As of the last counts.
    var backlog: ReplicationBacklog {
        self.state.withLock { state in
            var backlog = state.backlog
            backlog.error = self.link.error ?? Loop.allCases.compactMap { state.errors[$0] }.first
            return backlog
        }
    }

    func start() {
        let loops = Loop.allCases.map { loop in self.background.runLong { await self.run(loop) } }
        self.state.withLock { $0.loops = loops }
    }

    /// Also ends the transfers in flight.
    func stop() {
        self.link.stop()
        let tasks = self.state.withLock {
            $0.loops + $0.active.sorted { $0.key < $1.key }.map(\.value)
        }
        for task in tasks { task?.cancel() }
    }

    private func run(_ loop: Loop) async {
        let interval = self.link.interval
        while !self.link.isStopped, !Task.isCancelled {
            var pause = interval * 4
            var failure: String?
            // A long list is counted less often, so that it takes a small share of the cluster.
            do {
                switch loop {
                case .waiting: pause = try await interval * (1 + self.countWaiting() / 2_000)
                case .failed: pause = try await interval * (4 + self.countFailed() / 200)
                case .comparison: if try await self.compare() { pause = .zero }
                }
            } catch { failure = "\(error)" }
            self.state.withLock { $0.errors[loop] = failure }
            if !self.link.isStopped { await self.link.time.sleep(for: pause) }
        }
        self.stop()
    }

    /// - Returns: whether the comparison has further keys.
    private func compare() async throws -> Bool {
        let bucket = try await self.link.bucket(isFresh: true)
        let progress = bucket.settings.comparison(of: self.link.rules)
        self.state.withLock { $0.backlog.comparison = progress }
        guard !self.link.rules.isPaused else { return false }
        // An idle bucket must not keep the error of a target that works again.
        if self.link.error != nil { _ = try? await self.link.store() }
        if progress.position?.isEmpty == true, progress.finished != nil {
            self.state.withLock { $0.retry = (.zero, .zero) }
        }
        return try await self.comparison.advance(progress, of: bucket)
    }

    /// Counts the keys that wait, releases deletions, and starts the lanes that have work.
    private func countWaiting() async throws -> Int {
        var count = ReplicationBacklog.Count()
        var firstWrite = UInt64.max
        var lastDeletion: HybridTime?
        try await self.forEachNote(failed: false) { _, note in
            count.add(note)
            if note.hasVersions { firstWrite = min(firstWrite, note.time.microseconds) }
            if let time = note.deleted { lastDeletion = max(lastDeletion ?? time, time) }
            if self.isDue(note) { self.open(note.isLarge ? .large : .small) }
        }
        #if INJECTED_BUGS
        if self.link.metadata.settings.injects(.deletionOvertakesWrites) { firstWrite = .max }
        #endif
        self.state.withLock { state in
            state.backlog.waiting = count
            // Only a list that has begun after a deletion has all writes from before it.
            let limit = HybridTime(microseconds: firstWrite.elapsed(since: Self.skewMicroseconds))
            if self.link.unsentCopies.isKnown {
                state.released = state.lastDeletion.map { min($0, limit) }
            }
            state.lastDeletion = lastDeletion
        }
        return count.keys
    }

    private func countFailed() async throws -> Int {
        var count = ReplicationBacklog.Count()

        try await self.forEachNote(failed: true) { _, note in
            count.add(note)
            self.link.unsentCopies.add(note, of: self.link.name)
        }
        self.link.unsentCopies.endCount()
        let now = self.link.time.now
        let isDue = self.state.withLock { state in
            if count.oldest != state.backlog.failed.oldest || count.keys == 0 {
                state.retry.pause = .zero
            }
            state.backlog.failed = count
            guard count.keys > 0, now.elapsed(since: state.retry.at) >= state.retry.pause else {
                return false
            }
            state.retry = (
                now,
                min(
                    state.retry.pause * 2 + self.link.interval * 4,
                    self.link.replicator.settings.retryPauseMax
                )
            )
            return true
        }
        if isDue { self.open(.failed) }
        return count.keys
    }

    private func isDue(_ note: PendingReplication) -> Bool {
        guard let time = note.deleted, !note.hasVersions, note.edited == nil, note.problem == nil
        else { return true }
        return self.state.withLock { $0.released }.map { time <= $0 } ?? false
    }

    /// Starts a pass over the keys of a lane, unless one is running.
    private func open(_ lane: Lane) {
        guard !self.link.rules.isPaused, self.state.withLock({ $0.lanes.insert(lane).inserted })
        else { return }
        self.background.runLong {
            do { try await self.pass(lane) } catch {
                // The link reports a target that is down, and the count a list that fails.
                await self.link.time.sleep(for: self.link.interval)
            }
            _ = self.state.withLock { $0.lanes.remove(lane) }
        }
    }

    private func pass(_ lane: Lane) async throws {
        try await self.link.store()
        try await self.forEachNote(failed: lane == .failed) { key, note in
            guard lane == .failed || note.isLarge == (lane == .large), self.isDue(note),
                note.problem != .customerKey || self.link.rules.rule(for: key) == nil,
                self.state.withLock({ $0.active[key] == nil })
            else { return }
            try await self.link.store()
            await self.send(key, in: note.isLarge ? self.slots.large : self.slots.small)
        }
    }

    /// Waits for a slot, and then sends the key in the background.
    private func send(_ key: ObjectKey, in slots: AsyncSemaphore) async {
        await slots.acquire()
        let isFree = self.state.withLock { state in
            guard state.active[key] == nil, !self.link.isStopped else { return false }
            state.active[key] = .some(nil)
            return true
        }
        guard isFree else { return slots.release() }
        let task = self.background.run {
            await RequestBatcher.batching {
                // The note stays after an error, so a later pass tries again.
                _ = try? await KeyReplicator(key, link: self.link).run(while: self.isDue)
            }
            _ = self.state.withLock { $0.active.removeValue(forKey: key) }
            slots.release()
        }
        self.state.withLock { if $0.active[key] != nil { $0.active[key] = .some(task) } }
    }

    private func forEachNote(
        failed: Bool,
        visit: (ObjectKey, PendingReplication) async throws -> Void
    ) async throws {
        var position: [UInt8]?
        repeat {
            let page = try await self.link.replicator.notes(
                in: self.link.name,
                bucket: try await self.link.bucket(),
                failed: failed,
                after: position
            )
            for (key, note) in page.notes { try await visit(key, note) }
            position = page.next
        } while position != nil
    }
}

extension PendingReplication {
    fileprivate var isLarge: Bool { self.bytes > Limit.chunkBytes }
}
