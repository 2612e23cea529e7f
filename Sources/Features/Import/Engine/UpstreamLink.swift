import ChunkClient
import Logging
import MetadataClient
import Metrics
import ObjectStore
import Runtime
import StoreModel
import Synchronization

/// Bounds what the clients of one node ask of one other store, so that it holds up nothing else.
///
/// Source: docs/protocol/imports.md, "Bounds on the source".
final class UpstreamLink: Sendable {
    /// How long a client waits for the store; SDKs give up after 30 or 60 seconds.
    static let timeout = Duration.seconds(20)
    /// Questions in flight, and as many streams.
    private static let placesMax = 384
    /// Imports of up to one chunk that run or wait, and as many longer ones.
    private static let importsMax = 128

    /// Counts as one question or stream for as long as it is referenced.
    final class Place: Sendable {
        enum Kind { case question, stream }

        private let link: UpstreamLink
        private let kind: Kind

        /// - Throws: `busy`.
        init(for kind: Kind, at link: UpstreamLink) throws(ClusterError) {
            try link.state.withLock { state throws(ClusterError) in
                guard state.places[kind, default: 0] < UpstreamLink.placesMax else { throw UpstreamLink.overload }
                state.places[kind, default: 0] += 1
            }
            self.link = link
            self.kind = kind
        }

        deinit { self.link.state.withLock { $0.places[self.kind, default: 0] -= 1 } }
    }

    /// What is fetched of a key in the background, once for all requests that wait for it.
    enum Subject: Hashable {
        case content(RegisterKey)
        case partSizes(RegisterKey)
    }

    private final class Import: Sendable {
        let isLong: Bool
        let result = Mutex<Result<Void, ClusterError>?>(nil)

        init(isLong: Bool) { self.isLong = isLong }
    }

    private struct State {
        var places: [Place.Kind: Int] = [:]
        var imports: [Subject: Import] = [:]
    }

    private static let overload = ClusterError(.busy, "too many requests wait for the other store")

    /// The part sizes of objects that clients read part by part; each size has cost a request.
    let partSizes = Mutex(BoundedCache<RegisterKey, (object: RemoteObject, sizes: [UInt64])>(countMax: 64))
    private let remote: String
    private let environment: Environment
    private let logger: Logger
    private let warnings: LogLimiter
    private let state = Mutex(State())
    private let shortImports = AsyncSemaphore(permits: 16)
    private let longImports = AsyncSemaphore(permits: 4)

    init(to remote: String, environment: Environment, logger: Logger) {
        self.remote = remote
        self.environment = environment
        self.logger = logger
        self.warnings = LogLimiter(environment.time)
    }

    /// Asks the store, and waits at most for ``timeout``.
    ///
    /// - Throws: `needsUpstream` after any error of the store; `busy`.
    func ask<Value: Sendable>(
        _ question: @escaping @Sendable () async throws -> Value
    ) async throws(ClusterError) -> Value {
        let place = try Place(for: .question, at: self)
        defer { withExtendedLifetime(place) {} }
        let answer = await withTaskGroup(of: Result<Value, ClusterError>?.self) { group in
            group.addTask {
                do { return .success(try await question()) } catch {
                    return .failure(self.failure(error))
                }
            }
            group.addTask {
                await self.environment.time.sleep(for: Self.timeout)
                return nil
            }
            defer { group.cancelAll() }
            return await group.next() ?? nil
        }
        guard let answer else {
            throw self.failure(RemoteError(.sourceUnavailable, "it is too slow"))
        }
        return try answer.get()
    }

    /// Runs an import in the background unless it runs already, and waits for its end.
    ///
    /// - Throws: its error; `busy` if it takes longer than `patience`, and then it goes on. It also goes on after
    ///   `cancelled`, when `copy` is stopped.
    func awaitImport(
        of key: Subject,
        isLong: Bool,
        patience: Duration,
        for copy: CopyProgress? = nil,
        _ work: @escaping @Sendable () async throws -> Void
    ) async throws(ClusterError) {
        let new = Import(isLong: isLong)
        let running = self.state.withLock { state in
            if state.imports[key] == nil, state.imports.values.count(where: { $0.isLong == isLong }) < Self.importsMax {
                state.imports[key] = new
            }
            return state.imports[key]
        }
        guard let running else { throw Self.overload }
        if running === new {
            self.environment.background.runLong {
                let turns = isLong ? self.longImports : self.shortImports
                await turns.acquire()
                defer { turns.release() }
                let result = await outcome { () throws(ClusterError) in
                    do { try await work() } catch { throw self.failure(error) }
                }
                self.state.withLock { $0.imports[key] = nil }
                new.result.withLock { $0 = result }
            }
        }
        // A client that gives up leaves nothing behind, as a waiter of a promise would.
        let time = self.environment.time
        let start = time.now
        while case let waited = time.now.elapsed(since: start), waited < patience, !Task.isCancelled {
            await time.sleep(for: min(.milliseconds(1) + waited / 8, .milliseconds(250)))
            try copy?.check()
            if let result = running.result.withLock({ $0 }) { return try result.get() }
        }
        throw ClusterError(.busy, "the object is still being imported")
    }

    /// The error that a client gets: that of the cluster as it is, or else `needsUpstream`.
    ///
    /// The second is counted and logged, since no run may be there to report the outage.
    func failure(_ error: any Error) -> ClusterError {
        let own = error as? ClusterError
        if let own, !(own.cause is RemoteError) { return own }
        let cause = own?.cause ?? error
        guard !Task.isCancelled else { return ClusterError(.cancelled, cause: cause) }
        Counter(label: "upstream_errors_total", dimensions: [("remote", self.remote)]).increment()
        if let suppressed = self.warnings.admit() {
            self.logger.warning(
                "the source of a live move has failed a client's request",
                metadata: ["remote": "\(self.remote)", "error": "\(cause)", "suppressed": "\(suppressed)"]
            )
        }
        return ClusterError(.needsUpstream, cause: cause)
    }
}
