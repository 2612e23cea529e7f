import Logging
package import ObjectStore
package import PeerProtocol
import Runtime
package import StoreModel

/// The chunks of an independent copy: the target's replicas pull whole chunks unchanged, and
/// compose others of pieces.
///
/// The bytes go from node to node, not through the coordinator. At most
/// ``ChunkSettings/parallelPulls`` chunks are in flight. A chunk that fails is retried with
/// exponential backoff, each time from another source first; completed chunks are kept.
package struct ChunkPulls: Sendable {
    private enum Step: Sendable {
        /// Pulls the chunks of a source run into a target run with the same chunk size and length.
        case pull(SegmentRun, as: SegmentRun)
        /// Composes one target chunk from pieces of other chunks.
        case compose([ChunkPiece], as: SegmentRun)

        var target: SegmentRun {
            switch self {
            case .pull(_, as: let target), .compose(_, as: let target): target
            }
        }
    }

    /// Where the next chunk goes.
    private var place: ChunkPlace
    private var steps: [Step] = []
    private let chunks: ChunkReplicas
    package let progress: CopyProgress
    private let stragglers = Stragglers()

    package init(into place: ChunkPlace, chunks: ChunkReplicas, progress: CopyProgress) {
        self.place = place
        self.chunks = chunks
        self.progress = progress
    }

    // MARK: - Planning

    /// Adds whole chunks.
    ///
    /// - Returns: runs of the same shape with the chunks of the target.
    package mutating func pull(_ source: [SegmentRun]) -> [SegmentRun] {
        source.map { run in
            let target = self.nextRun(chunkBytes: Int(run.chunkBytes), length: run.length)
            self.steps.append(.pull(run, as: target))
            return target
        }
    }

    /// Adds one chunk that is composed of pieces.
    ///
    /// - Returns: its run.
    package mutating func compose(_ pieces: [ChunkPiece]) -> SegmentRun {
        let bytes = pieces.reduce(0) { $0 + $1.range.count }
        let target = self.nextRun(chunkBytes: Limit.chunkBytes, length: UInt64(bytes))
        self.steps.append(.compose(pieces, as: target))
        return target
    }

    /// Adds a range of an object: pulls its whole chunks, and composes its ends.
    ///
    /// - Parameters:
    ///   - pieces: the range.
    ///   - segments: the segments of the object.
    /// - Returns: the runs of the target.
    package mutating func copy(_ pieces: PartPieces, of segments: [SegmentRun]) -> [SegmentRun] {
        var runs: [SegmentRun] = []
        if let head = pieces.head {
            runs.append(self.compose(ChunkPiece.all(segments, range: head)))
        }
        runs += self.pull(pieces.whole)
        if let tail = pieces.tail {
            runs.append(self.compose(ChunkPiece.all(segments, range: tail)))
        }
        return runs
    }

    /// Directs the chunks that are added from now on to `place`, for another part of the upload.
    package mutating func move(to place: ChunkPlace) { self.place = place }

    private mutating func nextRun(chunkBytes: Int, length: UInt64) -> SegmentRun {
        let run = SegmentRun(
            manifest: self.place.manifest,
            part: self.place.part,
            attempt: self.place.attempt,
            first: self.place.first,
            chunkBytes: chunkBytes,
            length: length
        )
        self.place.first += UInt32(run.count)
        return run
    }

    /// The runs of the target.
    package var targets: [SegmentRun] { self.steps.map(\.target) }

    package var chunkCount: Int { self.steps.reduce(0) { $0 + $1.target.count } }

    package var contentBytes: UInt64 { self.steps.reduce(0) { $0 + $1.target.length } }

    // MARK: - Execution

    /// Pulls and composes all chunks.
    ///
    /// - Returns: the stored bytes that were transferred between nodes, as far as the awaited
    ///   replicas reported them; the MD5 if a single chunk was composed.
    /// - Throws: the first chunk's failure, or `cancelled` once the copy is stopped. The caller
    ///   deletes the chunks that were stored by then, after ``awaitStragglers()``.
    package func run() async throws(ClusterError) -> ChunkReplicas.Stored {
        try self.progress.check()
        let result = await self.progress.unlessStopped {
            await outcome { () throws(ClusterError) in try await self.storeAll() }
        }
        if case .failure = result { try self.progress.check() }
        return try result.get()
    }

    /// Returns once no node is storing any of the chunks.
    ///
    /// - Precondition: ``run()`` has returned; called once.
    package func awaitStragglers() async { await self.stragglers.wait() }

    private func storeAll() async throws(ClusterError) -> ChunkReplicas.Stored {
        do {
            return try await withThrowingTaskGroup(of: ChunkReplicas.Stored.self) { group in
                var total = ChunkReplicas.Stored()
                var inFlight = 0
                func add(_ stored: ChunkReplicas.Stored?) {
                    guard let stored else { return }
                    total.bytesMoved += stored.bytesMoved
                    total.digest = stored.digest ?? total.digest
                }
                for step in self.steps {
                    for index in 0..<step.target.count {
                        if inFlight == self.chunks.settings.parallelPulls {
                            add(try await group.next())
                            inFlight -= 1
                        }
                        group.addTask { try await self.store(index, of: step) }
                        inFlight += 1
                    }
                }
                for try await stored in group { add(stored) }
                return total
            }
        } catch let error as ClusterError {
            throw error
        } catch {
            throw ClusterError(.internalError, "pull chunks", cause: error)
        }
    }

    /// Stores one chunk on its replicas, and retries transient failures with exponential backoff.
    private func store(
        _ index: Int,
        of step: Step
    ) async throws(ClusterError) -> ChunkReplicas.Stored {
        let settings = self.chunks.settings
        let time = self.chunks.environment.time
        let start = time.now
        var delay = settings.pullRetryDelay
        var attempt = 0
        while true {
            do throws(ClusterError) {
                return try await self.store(index, of: step, attempt: attempt)
            } catch {
                let isTransient = error.code == .quorumUnavailable || error.code == .dataUnavailable
                let elapsed = time.now.elapsed(since: start)
                guard isTransient, !Task.isCancelled, elapsed + delay < settings.pullTimeout
                else { throw error }
                self.chunks.logger.debug(
                    "chunk pull failed: retrying",
                    metadata: [
                        "chunk": "\(step.target.chunk(index))", "attempt": "\(attempt + 1)",
                        "error": "\(error)",
                    ]
                )
            }
            self.progress.retried()
            self.chunks.instruments.retriedPull()
            await time.sleep(for: delay)
            delay *= 2
            attempt += 1
        }
    }

    private func store(
        _ index: Int,
        of step: Step,
        attempt: Int
    ) async throws(ClusterError) -> ChunkReplicas.Stored {
        let target = step.target
        let transfer = try self.transfer(index, of: step, attempt: attempt)
        self.stragglers.enter()
        let (progress, stragglers) = (self.progress, self.stragglers)
        let observer = ChunkObserver(
            stored: { progress.stored(at: $0, bytesMoved: $1) },
            finished: { stragglers.leave() }
        )
        let stored = try await self.chunks.store(
            target.chunk(index),
            as: self.place.storageClass,
            transfer: transfer,
            observer: observer
        )
        self.progress.completed(chunks: 1, bytes: UInt64(target.bytes(ofChunk: index)))
        return stored
    }

    private func transfer(
        _ index: Int,
        of step: Step,
        attempt: Int
    ) throws(ClusterError) -> ChunkTransfer {
        switch step {
        case .pull(let source, as: let target):
            let name = source.chunk(index)
            return .pullChunk(
                PullRequest(
                    source: name,
                    target: target.chunk(index),
                    sources: try self.sources(of: name, attempt)
                )
            )
        case .compose(var pieces, as: let target):
            for piece in pieces.indices {
                pieces[piece].sources = try self.sources(of: pieces[piece].source, attempt)
            }
            return .composeChunk(ComposeRequest(target: target.chunk(index), pieces: pieces))
        }
    }

    /// Returns the source nodes, rotated by `attempt` because a replica tries only the first few.
    private func sources(
        of chunk: ChunkName,
        _ attempt: Int
    ) throws(ClusterError) -> [NodeID] {
        let sources = try self.chunks.sources(of: chunk)
        let shift = sources.isEmpty ? 0 : attempt % sources.count
        return Array(sources[shift...] + sources[..<shift])
    }
}
