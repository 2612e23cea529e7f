import Jobs
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel
import Synchronization

/// The work of a run at one key, which ``ImportPage`` repeats after a transient error.
protocol KeyVisitor {
    /// The result of the last attempt.
    var result: KeyResult { get set }

    /// - Throws: `JobProblem`, `RemoteError` or `ClusterError`.
    mutating func attempt() async throws
}

/// Imports the keys of one page side by side: with retries, within limits, and yielding to clients.
final class ImportPage: Sendable {
    /// Tries of a key for which the source fails, although it answers other requests.
    private static let sourceTriesMax = 5
    /// Requests to the source at a time, for all imports of a node.
    private static let requestsMax = 32

    let step: ImportStep
    let bucket: BucketRecord
    let source: any RemoteStore
    let bandwidth: BandwidthLimit?
    private let requests: AsyncSemaphore
    /// Limits the downloads of more than one chunk, each of which holds several in memory.
    private let longRequests: AsyncSemaphore

    init(of step: ImportStep, into bucket: BucketRecord, from source: any RemoteStore) {
        self.step = step
        self.bucket = bucket
        self.source = source
        self.bandwidth = BandwidthLimit(bytesPerSecond: step.run.bytesPerSecond, time: step.metadata.environment.time)
        let allowed = self.bandwidth?.requestsMax ?? .max
        self.requests = AsyncSemaphore(permits: max(1, min(allowed, Self.requestsMax / step.share.ownJobs)))
        self.longRequests = AsyncSemaphore(permits: step.share.longKeys)
    }

    private var time: any TimeSource { self.step.metadata.environment.time }

    /// The query for all keys of the move.
    var query: RemoteQuery {
        var query = RemoteQuery(includesVersions: self.step.job.definition.includesVersions)
        query.limit = self.step.registry.settings.pageEntries
        return query
    }

    /// Records a result for each key in the step's tally.
    ///
    /// - Throws: if the source is down, if all further keys would fail, and after a cancellation.
    func process(_ keys: [RemoteKey]) async throws {
        try await self.process(keys) { KeyImporter(of: $0, page: self) }
    }

    /// The same with other work at each key.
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
        for number in 1...PageRun.triesMax {
            guard !Task.isCancelled else { throw ClusterError(.cancelled) }
            do { try await visitor.attempt() } catch {
                guard !Task.isCancelled else { throw ClusterError(.cancelled) }
                // All objects on that tier would fail, so the run waits as for the whole store.
                if let outage = RemoteError(behind: error), outage.isOfTier, !self.step.run.acceptsLoss {
                    throw outage
                }
                let problem = JobProblem(ofImport: error)
                if try await number < self.triesMax(after: problem) {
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
        // A limit is the administrator's own choice of what clients can spare.
        if self.step.run.bytesPerSecond == 0, self.step.registry.activity.areClientsActive() {
            await self.time.sleep(for: self.step.share.pause(after: self.time.now.elapsed(since: start)))
        }
    }

    /// How often a key with this problem is tried; throws if the problem is not that of one key.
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

    /// Lists the versions of one key, which should have about `count`; nil if it is omitted.
    func versions(of key: ObjectKey, about count: Int) async throws -> RemoteKey? {
        var query = self.query
        query.prefix = key
        query.isForOneKey = true
        // The key comes before all others that begin with it.
        query.limit = min(query.limit, 50)
        // All keys of a page may do this at once.
        query.versionsMax = min(query.versionsMax, count + Limit.listEntries)
        let found = try await self.request { try await $0.list(query, from: nil) }.keys.first {
            $0.key == key
        }
        if let problem = found?.problem { throw problem }
        return found
    }

    /// Runs `work` when it is its turn to use the source; it expects to read `bytes` of content.
    func request<Value>(bytes: UInt64 = 0, _ work: (any RemoteStore) async throws -> Value) async throws -> Value {
        let isLong = bytes > Limit.chunkBytes
        if isLong { await self.longRequests.acquire() }
        defer { if isLong { self.longRequests.release() } }
        await self.requests.acquire()
        defer { self.requests.release() }
        guard !Task.isCancelled else { throw ClusterError(.cancelled) }
        return try await work(self.source)
    }
}
