import ChunkStore
import Logging
import NIOCore
import PeerProtocol
import Runtime
import StoreModel
import Synchronization
import Wire

/// Pulls chunks, and pieces of chunks, from other nodes.
///
/// Coalesces requests (single flight): while a target is being fetched, further requests for it wait for the same
/// outcome and transfer nothing.
final class ChunkPuller: Sendable {
    /// Outcome of one fetch.
    struct Fetched: Sendable {
        /// Stored bytes transferred over the network.
        let bytes: UInt64
        /// MD5 of the content, if the target was composed of pieces.
        var digest: [UInt8]?
    }

    private typealias Outcome = Result<Fetched, PeerFailure>

    let chunks: ChunkStore
    let reader: ChunkReader
    let own: NodeID
    let time: any TimeSource
    /// Returns the format that all members read.
    private let format: @Sendable () -> ClusterFormat
    let threads: any ThreadPool
    private let roundTrips: RoundTripTimes
    private let fetchTimes: TransferTimes
    private let background: any Background
    private let settings: StorageNodeSettings
    let instruments: NodeInstruments
    private let logger: Logger
    private let caller = Mutex<PeerCaller?>(nil)
    private let running = Mutex<[ChunkName: AsyncPromise<Outcome>]>([:])

    init(
        _ chunks: ChunkStore,
        reader: ChunkReader,
        own: NodeID,
        roundTrips: RoundTripTimes,
        format: @escaping @Sendable () -> ClusterFormat,
        environment: Environment,
        settings: StorageNodeSettings,
        instruments: NodeInstruments,
        logger: Logger
    ) {
        self.chunks = chunks
        self.reader = reader
        self.own = own
        self.roundTrips = roundTrips
        self.fetchTimes = TransferTimes(own: own, time: environment.time)
        self.format = format
        self.time = environment.time
        self.threads = environment.threads
        self.background = environment.background
        self.settings = settings
        self.instruments = instruments
        self.logger = logger
    }

    /// The codec of composed chunks.
    func codec() -> BlockCodec { self.settings.codec.written(under: self.format()) }

    /// Sets the connection to other nodes; nil while there is no network.
    func use(_ caller: PeerCaller?) { self.caller.withLock { $0 = caller } }

    /// Stores a copy of the source chunk under the target's name, durably.
    ///
    /// - Returns: the stored bytes that this request transferred over the network; 0 if the node has the chunk already.
    func pull(_ request: PullRequest) async throws(PeerFailure) -> UInt64 {
        let (fetched, isOwn) = try await self.coalesced(request.target) { () throws(PeerFailure) in
            if try await self.isStored(request.target, priority: request.priority) {
                return Fetched(bytes: 0)
            }
            do throws(PeerFailure) {
                let bytes = try await self.hedged(request.sources, since: self.time.now) { source throws(PeerFailure) in
                    try await self.fetch(request, from: source)
                }
                return Fetched(bytes: bytes)
            } catch {
                // A repair does not wait for a doubtful source, and reconstructs the chunk instead.
                guard error.code == .unconfirmed, request.source == request.target else { throw error }
                throw PeerFailure(.sourceUnavailable, error.text)
            }
        }
        return isOwn ? fetched.bytes : 0
    }

    /// Fetches a target, or waits for the request that does so already.
    ///
    /// - Returns: the outcome, and whether this request fetched it.
    func coalesced(
        _ target: ChunkName,
        _ fetch: () async throws(PeerFailure) -> Fetched
    ) async throws(PeerFailure) -> (Fetched, isOwn: Bool) {
        let own = AsyncPromise<Outcome>()
        let other: AsyncPromise<Outcome>? = self.running.withLock { running in
            if let other = running[target] { return other }
            running[target] = own
            return nil
        }
        if let other { return (try await other.value.get(), isOwn: false) }
        let outcome: Outcome
        do throws(PeerFailure) {
            outcome = .success(try await fetch())
        } catch { outcome = .failure(error) }
        self.running.withLock { $0[target] = nil }
        own.fulfil(outcome)
        return (try outcome.get(), isOwn: true)
    }

    /// - Throws: `overloaded` if the chunk lies on a stalled disk, for which a write would wait.
    func isStored(_ name: ChunkName, priority: IOPriority = .client) async throws(PeerFailure) -> Bool {
        do throws(ChunkStoreError) {
            return try await self.chunks.isIntact(name, priority: priority)
        } catch {
            guard error != .busy else { throw PeerFailure(error) }
            // The write that follows meets the same error and returns it.
            return false
        }
    }

    private func fetch(_ request: PullRequest, from source: NodeID) async throws(PeerFailure) -> UInt64 {
        let slice =
            if source == self.own {
                try await self.reader.source(request.source, blocks: nil, .passing, priority: request.priority)
            } else {
                try await self.request(
                    request.source,
                    blocks: nil,
                    isShort: request.kind == .short,
                    priority: request.priority,
                    from: source
                )
            }
        guard let chunk = StoredChunk(whole: slice) else {
            throw PeerFailure(.sourceUnavailable, "reply is no whole chunk")
        }
        try await self.write(request.target, chunk, priority: request.priority)
        guard source != self.own else { return 0 }
        let bytes = chunk.header.storedBytes
        self.instruments.pulled(storedBytes: bytes)
        return UInt64(bytes)
    }

    /// Writes a chunk after verification, so that bytes damaged in transit are never stored.
    ///
    /// The copy does not stay in the page cache: it is unlikely to be read soon.
    func write(_ name: ChunkName, _ chunk: StoredChunk, priority: IOPriority = .client) async throws(PeerFailure) {
        try await onChunks { () async throws(ChunkStoreError) in
            try await self.chunks.write(name, chunk, .passing, priority: priority)
        }
    }

    /// Stores a reconstructed chunk on any node.
    ///
    /// - Throws: `full` if the node has no room. Any other failure of another node is `overloaded`, since its own code
    ///   would be taken for the state of this node.
    func write(_ name: ChunkName, _ chunk: StoredChunk, on node: NodeID) async throws(PeerFailure) {
        guard node != self.own else { return try await self.write(name, chunk, priority: .repair) }
        guard let caller = self.caller.withLock({ $0 }) else {
            throw PeerFailure(.unconfirmed, "no network yet")
        }
        do throws(PeerCallError) {
            try await caller.writeChunk(chunk, as: name, isRepair: true, on: node, within: self.settings.sourceTimeout)
        } catch .failure(let failure) where failure.code == .full {
            throw failure
        } catch { throw PeerFailure(.overloaded, "\(node.short): \(error)") }
    }

    /// Requests blocks of a chunk from another node; nil requests all.
    func request(
        _ name: ChunkName,
        blocks: Range<Int>?,
        isShort: Bool = false,
        priority: IOPriority = .client,
        from source: NodeID
    ) async throws(PeerFailure) -> ChunkSlice {
        guard let caller = self.caller.withLock({ $0 }) else {
            throw PeerFailure(.sourceUnavailable, "no network yet")
        }
        func read() async throws(PeerCallError) -> ChunkSlice {
            try await caller.readChunk(
                name,
                blocks: blocks,
                isShort: isShort,
                isRepair: priority == .repair && self.format() >= .second,
                on: source,
                within: self.settings.sourceTimeout
            )
        }
        do throws(PeerCallError) {
            do throws(PeerCallError) {
                return try await read()
            } catch {
                // Chunk names do not depend on the layout: the same request is valid again.
                guard error == .staleLayout else { throw error }
                return try await read()
            }
        } catch {
            if case .failure(let failure) = error {
                // Do not pass on the source's error code: `full` would mean that this node is full.
                let code: PeerFailure.Code = failure.code.leavesDoubt ? .unconfirmed : .sourceUnavailable
                throw PeerFailure(code, failure.text)
            }
            throw PeerFailure(.sourceUnavailable, "\(error)")
        }
    }
}

// MARK: - Hedged requests

extension ChunkPuller {
    private enum Event<Value: Sendable>: Sendable {
        case reply(NodeID, Result<Value, PeerFailure>)
        /// The newest request has had no reply for the hedge delay.
        case hedgeDelay
    }

    /// Hedged request: fetches from the first source that replies.
    ///
    /// The local node comes first, and then the nearest primary replica. The next source is tried when one fails, or
    /// has not replied within ``StorageNodeSettings/hedgeDelay`` and two round trips, or longer while the link is full.
    /// None is tried after ``StorageNodeSettings/pullTimeout``.
    func hedged<Value: Sendable>(
        _ sources: [NodeID],
        since start: MonotonicInstant,
        _ fetch: @escaping @Sendable (NodeID) async throws(PeerFailure) -> Value
    ) async throws(PeerFailure) -> Value {
        var last = PeerFailure(.sourceUnavailable, "the request names no source")
        if sources.contains(self.own) {
            do throws(PeerFailure) {
                return try await fetch(self.own)
            } catch { last = try self.failure(error, of: self.own, after: last) }
        }
        let nearest = self.roundTrips.nearestFirst(sources, among: StorageClass.standard.replicas)
        var waiting = nearest.filter { $0 != self.own }[...]
        let (events, inbox) = AsyncStream.makeStream(of: Event<Value>.self)
        var calls: [NodeID: Task<Void, Never>] = [:]
        defer { for call in calls.values { call.cancel() } }
        func send() {
            guard self.time.now.elapsed(since: start) < self.settings.pullTimeout, let source = waiting.popFirst()
            else { return }
            calls[source] = self.background.run {
                let began = self.time.now
                do throws(PeerFailure) {
                    let value = try await fetch(source)
                    self.fetchTimes.record(with: source, since: began)
                    inbox.yield(.reply(source, .success(value)))
                } catch { inbox.yield(.reply(source, .failure(error))) }
            }
            guard !waiting.isEmpty else { return }
            self.background.run {
                await self.fetchTimes.sleepUntilLate(
                    after: self.settings.hedgeDelay + self.roundTrips[source] * 2,
                    limit: self.settings.sourceTimeout
                )
                inbox.yield(.hedgeDelay)
            }
        }
        send()
        guard !calls.isEmpty else { throw last }
        for await event in events {
            switch event {
            case .hedgeDelay: send()
            case .reply(_, .success(let value)): return value
            case .reply(let source, .failure(let error)):
                calls[source] = nil
                last = try self.failure(error, of: source, after: last)
                if calls.isEmpty { send() }
            }
            if calls.isEmpty { break }
        }
        throw last
    }

    /// Converts the failure of one source to `sourceUnavailable`, so that the next one is tried.
    ///
    /// It is `unconfirmed` instead if this source or an earlier one may have the chunk.
    ///
    /// - Throws: the error if it is a failure of the local node, which no other source would avoid.
    private func failure(
        _ error: PeerFailure,
        of source: NodeID,
        after last: PeerFailure
    ) throws(PeerFailure) -> PeerFailure {
        if [.full, .outOfService, .overloaded].contains(error.code) { throw error }
        self.logger.debug(
            "chunk not pulled from this source: trying the next",
            metadata: ["peer.id": "\(source)", "failure.text": "\(error.text)"]
        )
        let isDoubtful = error.code == .unconfirmed || last.code == .unconfirmed
        return PeerFailure(isDoubtful ? .unconfirmed : .sourceUnavailable, "\(source.short): \(error.text)")
    }
}

extension PullRequest {
    fileprivate var priority: IOPriority { self.isRepair ? .repair : .client }
}

extension StoredChunk {
    /// The chunk, if the slice has all of its blocks.
    fileprivate init?(whole slice: ChunkSlice) {
        let count = ChunkHeader.blockCount(contentBytes: slice.header.contentBytes)
        guard slice.header.blocks == 0..<count else { return nil }
        let header = ChunkHeader(contentBytes: slice.header.contentBytes, table: slice.header.table)
        do throws(BlockError) {
            try self.init(header: header, blocks: slice.blocks)
        } catch { return nil }
    }
}

/// Calls the chunk store and maps its errors.
@discardableResult
func onChunks<Value>(_ body: () async throws(ChunkStoreError) -> Value) async throws(PeerFailure) -> Value {
    do throws(ChunkStoreError) { return try await body() } catch { throw PeerFailure(error) }
}
