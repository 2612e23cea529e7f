import Jobs
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel
import Synchronization

/// The work that a run of an import does at one key; ``ImportPage`` repeats the work after a transient error.
protocol KeyVisitor {
    /// The result of the last attempt.
    var result: KeyResult { get set }

    /// Tries once to do the work for the key, and records the outcome in `result`.
    ///
    /// - Throws: `JobProblem`, `RemoteError` or `ClusterError`.
    mutating func attempt() async throws
}

/// Imports the keys of one page in parallel, with retries, within the limits of the run, and with pauses while clients
/// are active.
final class ImportPage: Sendable {
    /// How often a key is tried if the source fails for that key, but answers other requests.
    private static let sourceTriesMax = 5
    /// The most concurrent requests to sources, for all imports of a node together.
    private static let requestsMax = 32

    let step: ImportStep
    let bucket: BucketRecord
    let source: any RemoteStore
    let accepted: AcceptedLosses
    let bandwidth: BandwidthLimit?
    private let requests: AsyncSemaphore
    /// Limits the concurrent downloads that are longer than one chunk, because each holds several chunks in memory.
    private let longRequests: AsyncSemaphore
    /// The source has asked for no request before this time.
    private let quietUntil = Mutex(MonotonicInstant.zero)

    init(
        of step: ImportStep,
        into bucket: BucketRecord,
        from source: any RemoteStore,
        accepting accepted: AcceptedLosses
    ) {
        self.accepted = accepted
        self.step = step
        self.bucket = bucket
        self.source = source
        self.bandwidth = BandwidthLimit(bytesPerSecond: step.run.bytesPerSecond, time: step.metadata.environment.time)
        let allowed = self.bandwidth?.requestsMax ?? .max
        self.requests = AsyncSemaphore(permits: max(1, min(allowed, Self.requestsMax / step.share.ownJobs)))
        self.longRequests = AsyncSemaphore(permits: step.share.longKeys)
    }

    private var time: any TimeSource { self.step.metadata.environment.time }

    /// The query that lists all keys of the import at the source.
    var query: RemoteQuery {
        var query = RemoteQuery(includesVersions: self.step.job.definition.includesVersions)
        query.limit = self.step.registry.settings.pageEntries
        return query
    }

    /// Imports the keys, and records the result of each in the step's tally.
    ///
    /// - Throws: if the source is down, if all further keys would fail as well, and after a cancellation.
    func process(_ keys: [RemoteKey]) async throws {
        try await self.process(keys) { KeyImporter(of: $0, page: self) }
    }

    /// Like ``process(_:)``, but runs the given visitor at each key instead of importing the key.
    func process<Visitor: KeyVisitor & SendableMetatype>(
        _ keys: [RemoteKey],
        by visitor: @escaping @Sendable (RemoteKey) -> Visitor
    ) async throws {
        let taken = Atomic(0)
        let failure = await RequestBatcher.batching {
            await withTaskGroup(of: (any Error)?.self) { group -> (any Error)? in
                for _ in 0..<min(keys.count, self.step.share.batchKeys) {
                    group.addTask { @Sendable in
                        while case let index = taken.add(1, ordering: .relaxed).oldValue, index < keys.count {
                            do {
                                try await self.process(key: keys[index], by: visitor(keys[index]))
                            } catch { return error }
                        }
                        return nil
                    }
                }
                defer { group.cancelAll() }
                for await case let error? in group { return error }
                return nil
            }
        }
        if let failure { throw failure }
    }

    private func process(key entry: RemoteKey, by visitor: some KeyVisitor) async throws {
        let start = self.time.now
        var visitor = visitor
        var pause = self.step.registry.settings.retryPause
        var slowDowns = SlowDownPauses()
        var failures = 0
        while true {
            guard !Task.isCancelled else { throw ClusterError(.cancelled) }
            do { try await visitor.attempt() } catch {
                guard !Task.isCancelled else { throw ClusterError(.cancelled) }
                // A storage tier of the source is down. All its objects would fail, so the run waits as it does when
                // the whole source is down.
                if let outage = RemoteError(behind: error), outage.isOfTier, !self.step.run.acceptsLoss {
                    throw outage
                }
                if try await self.slowsDown(after: RemoteError(behind: error), by: &slowDowns) { continue }
                let problem = JobProblem(ofImport: error)
                failures += 1
                if try await failures < self.triesMax(after: problem) {
                    await self.time.sleep(for: pause)
                    pause *= 2
                    continue
                }
                visitor.result.note(problem)
                visitor.result.detail = "\(error)"
            }
            break
        }
        self.step.tally.record(visitor.result, of: entry)
        // A run pauses for active clients only if it has no bandwidth limit; with a limit the administrator has already
        // chosen its share.
        if self.step.run.bytesPerSecond == 0, self.step.registry.activity.areClientsActive() {
            await self.time.sleep(for: self.step.share.pause(after: self.time.now.elapsed(since: start)))
        }
    }

    /// Waits if the source asks for fewer requests; returns false if `error` counts as a failure of the key.
    private func slowsDown(after error: RemoteError?, by pauses: inout SlowDownPauses) async throws -> Bool {
        guard let asked = error?.slowDown, let pause = pauses.next(after: error) else { return false }
        self.quietUntil.withLock { $0 = max($0, self.time.now.advanced(by: asked)) }
        await self.time.sleep(for: pause)
        // If the source answers nothing at all, the whole run waits, and its status says so.
        if pauses.count == 2 { _ = try await self.request { try await $0.list(.probe, from: nil) } }
        return true
    }

    /// How often a key with this problem is tried; throws if the problem would affect all keys.
    private func triesMax(after problem: JobProblem) async throws -> Int {
        if problem.endsJob { throw problem }
        switch problem {
        case .unavailable: return PageRun.triesMax
        case .sourceChanged, .sourceDamaged: return Self.sourceTriesMax
        case .sourceUnavailable, .sourceDenied:
            _ = try await self.request { try await $0.list(.probe, from: nil) }
            return problem == .sourceDenied ? 1 : Self.sourceTriesMax
        default: return 1
        }
    }

    /// Lists the versions of one key at the source; returns nil if the source's listing does not contain the key.
    ///
    /// `count` is the number of versions that the caller expects. The listing is limited to that number plus
    /// `Limit.listEntries`, to bound the memory that it takes.
    func versions(of key: ObjectKey, about count: Int) async throws -> RemoteKey? {
        var query = self.query
        query.prefix = key
        query.isForOneKey = true
        // The key is used as the prefix of the list, and sorts before all other keys with that prefix. So it comes
        // first, and a small limit is enough.
        query.limit = min(query.limit, 50)
        // Reads at most one list page of versions more than expected. This bounds the memory in use, because this
        // function may run for all keys of an import page at the same time.
        query.versionsMax = min(query.versionsMax, count + Limit.listEntries)
        let found = try await self.request { try await $0.list(query, from: nil) }.keys.first {
            $0.key == key
        }
        if let problem = found?.problem { throw problem }
        return found
    }

    /// Waits for a free slot for a request to the source, and then runs `work`, which is expected to read `bytes` of
    /// content.
    func request<Value>(bytes: UInt64 = 0, _ work: (any RemoteStore) async throws -> Value) async throws -> Value {
        let isLong = bytes > Limit.chunkBytes
        if isLong { await self.longRequests.acquire() }
        defer { if isLong { self.longRequests.release() } }
        await self.requests.acquire()
        defer { self.requests.release() }
        let quiet = self.quietUntil.withLock { $0 }
        if self.time.now < quiet { await self.time.sleep(for: quiet.elapsed(since: self.time.now)) }
        guard !Task.isCancelled else { throw ClusterError(.cancelled) }
        return try await work(self.source)
    }
}
