import ChunkClient
import Logging
import MetadataClient
import Metrics
import ObjectStore
import Runtime
import StoreModel
import Synchronization

/// Limits the requests that the clients of one node cause at one source, so that a slow source delays nothing else.
///
/// Source: docs/protocol/imports.md, "Bounds on the source".
final class UpstreamLink: Sendable {
    /// How long a client's request waits for the source; SDKs give up after 30 or 60 seconds.
    static let timeout = Duration.seconds(20)
    /// The most concurrent metadata requests to the source, and also the most concurrent downloads from it.
    private static let placesMax = 384
    /// The most running or waiting imports of objects up to one chunk, and also the most such imports of larger
    /// objects.
    private static let importsMax = 128

    /// A slot for one metadata request or download; the slot is taken for as long as this object is referenced.
    final class Place: Sendable {
        enum Kind { case question, stream }

        private let link: UpstreamLink
        private let kind: Kind

        /// Takes one of the limited slots for concurrent metadata requests to the source or downloads from it, without
        /// waiting.
        ///
        /// - Throws: `busy` if all slots of this kind are taken.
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

    /// What a background task fetches for a key; one task serves all requests that wait for the same thing.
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

    /// Caches the part sizes of objects that clients read part by part, because each size costs one request to the
    /// source.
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

    /// Sends a request to the source, and waits for at most ``timeout``.
    ///
    /// - Throws: `needsUpstream` after any error of the source; `busy`.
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

    /// Starts the import of a key in the background, unless it is already running, and waits for its end.
    ///
    /// - Throws: the error of the import; `busy` if the import takes longer than `patience`; `cancelled` if `copy` is
    ///   stopped. In the last two cases the import continues.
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
        // The request polls instead of waiting on a promise, so that a client that gives up leaves no waiter behind.
        let time = self.environment.time
        let start = time.now
        while case let waited = time.now.elapsed(since: start), waited < patience, !Task.isCancelled {
            await time.sleep(for: min(.milliseconds(1) + waited / 8, .milliseconds(250)))
            try copy?.check()
            if let result = running.result.withLock({ $0 }) { return try result.get() }
        }
        throw ClusterError(.busy, "the object is still being imported")
    }

    /// Converts an error for the client: an error of the cluster stays as it is, and an error of the source becomes
    /// `needsUpstream`.
    ///
    /// An error of the source is counted and logged here, because no run may be active to report the outage.
    func failure(_ error: any Error) -> ClusterError {
        let own = error as? ClusterError
        if let own, !(own.cause is RemoteError) { return own }
        let cause = own?.cause ?? error
        guard !Task.isCancelled else { return ClusterError(.cancelled, cause: cause) }
        Counter(label: "upstream_errors_total", dimensions: [("remote", self.remote)]).increment()
        if let suppressed = self.warnings.admit() {
            self.logger.warning(
                "the source of a live import has failed a client's request",
                metadata: ["remote": "\(self.remote)", "error": "\(cause)", "suppressed": "\(suppressed)"]
            )
        }
        return ClusterError(.needsUpstream, cause: cause)
    }
}
