import Cryptography
import Logging
import NIOCore
package import ObjectStore
package import PeerProtocol
import Runtime
package import StoreModel
import Wire

/// The chunks of an independent copy: the target's replicas pull whole chunks unchanged, and compose others of pieces.
///
/// The bytes go from node to node, not through the coordinator. At most ``ChunkSettings/parallelPulls`` chunks are in
/// flight. A chunk that fails is retried with exponential backoff, each time from another source first; completed
/// chunks are kept.
///
/// Only if the source or the target is coded, the blocks pass through the coordinator (rule E36): a pull knows one
/// location of a coded chunk, and writes no parity.
package struct ChunkPulls: Sendable {
    private enum Step: Sendable {
        /// Copies a source run into a target run of the same length, and of the same chunk size unless that is coded.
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

    /// Whether long runs of the target are coded, and then have other chunk sizes than the source.
    package var isCoded: Bool { self.place.code != nil }

    /// Adds whole chunks; without `mayCode` they keep their sizes and are replicated.
    ///
    /// - Returns: runs of the same lengths with the chunks of the target.
    package mutating func pull(_ source: [SegmentRun], mayCode: Bool = true) -> [SegmentRun] {
        source.map { run in
            var code = ErasureCode?.none
            var chunkBytes = Int(run.chunkBytes)
            // Blocks can form other chunks as they are, if only the last one is short.
            if mayCode, let wanted = self.place.code, run.length > self.chunks.settings.replicatedBytesMax,
                run.count == 1 || chunkBytes.isMultiple(of: Limit.blockBytes)
            {
                code = wanted
                chunkBytes = wanted.chunkBytes(for: run.length, blocksMax: self.chunks.settings.codedChunkBlocks)
            }
            let target = self.place.nextRun(of: code, chunkBytes: chunkBytes, length: run.length)
            self.steps.append(.pull(run, as: target))
            return target
        }
    }

    /// Adds one chunk that is composed of pieces.
    ///
    /// - Returns: its run.
    package mutating func compose(_ pieces: [ChunkPiece]) -> SegmentRun {
        let bytes = pieces.reduce(0) { $0 + $1.range.count }
        let target = self.place.nextRun(of: nil, chunkBytes: Limit.chunkBytes, length: UInt64(bytes))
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

    /// The runs of the target.
    package var targets: [SegmentRun] { self.steps.map(\.target) }

    package var chunkCount: Int { self.steps.reduce(0) { $0 + $1.target.count } }

    package var contentBytes: UInt64 { self.steps.reduce(0) { $0 + $1.target.length } }

    // MARK: - Execution

    /// Pulls and composes all chunks.
    ///
    /// - Returns: the stored bytes that were transferred between nodes, as far as the awaited replicas reported them;
    ///   the MD5 if a single chunk was composed.
    /// - Throws: the first chunk's failure, or `cancelled` once the copy is stopped. The caller deletes the chunks that
    ///   were stored by then, after ``awaitStragglers()``.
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
                    // The chunks of a coded run are stored in order, as one task.
                    for index in 0..<(step.target.code == nil ? step.target.count : 1) {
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

    /// Stores one chunk on its replicas, or all chunks of a coded run.
    private func store(_ index: Int, of step: Step) async throws(ClusterError) -> ChunkReplicas.Stored {
        guard case .pull(let source, as: let target) = step, target.code != nil else {
            return try await self.retrying(step.target.chunk(index)) { attempt throws(ClusterError) in
                try await self.store(index, of: step, attempt: attempt)
            }
        }
        var stored = ChunkReplicas.Stored()
        let observer = { (_: Stripe) in self.newObserver() }
        try await self.chunks.store(coded: target, observer: observer) { index throws(ClusterError) in
            // Only reads are retried: another replica may have other stored bytes (rule E8).
            let chunk = try await self.retrying(target.chunk(index)) { _ throws(ClusterError) in
                try await self.chunks.storedChunk(target.range(ofChunk: index), of: source)
            }
            stored.bytesMoved += UInt64(chunk.blocks.readableBytes)
            self.progress.completed(chunks: 1, bytes: UInt64(chunk.contentBytes))
            return chunk
        }
        return stored
    }

    /// An observer of one write, which ``awaitStragglers()`` waits for.
    private func newObserver(release: @escaping @Sendable () -> Void = {}) -> ChunkObserver {
        self.stragglers.enter()
        let progress = self.progress
        let stragglers = self.stragglers
        return ChunkObserver(
            stored: { progress.stored(at: $0, bytesMoved: $1) },
            finished: {
                release()
                stragglers.leave()
            }
        )
    }

    /// Retries transient failures of the work for one chunk, with exponential backoff.
    private func retrying<Value>(
        _ chunk: ChunkName,
        _ work: (_ attempt: Int) async throws(ClusterError) -> Value
    ) async throws(ClusterError) -> Value {
        let settings = self.chunks.settings
        let time = self.chunks.environment.time
        let start = time.now
        var delay = settings.pullRetryDelay
        var attempt = 0
        while true {
            do throws(ClusterError) {
                return try await work(attempt)
            } catch {
                let isTransient = error.code == .quorumUnavailable || error.code == .dataUnavailable
                let elapsed = time.now.elapsed(since: start)
                guard isTransient, !Task.isCancelled, elapsed + delay < settings.pullTimeout else { throw error }
                self.chunks.logger.debug(
                    "chunk pull failed: retrying",
                    metadata: [
                        "chunk": "\(chunk)", "attempt": "\(attempt + 1)",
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

    private func store(_ index: Int, of step: Step, attempt: Int) async throws(ClusterError) -> ChunkReplicas.Stored {
        let target = step.target
        let coded = try await self.readCoded(index, of: step)
        let transfer: ChunkTransfer
        if let coded {
            transfer = self.chunks.transfer(of: coded.chunk, inBodyOf: target.length)
        } else {
            transfer = try self.transfer(index, of: step, attempt: attempt)
        }
        let bytes = coded?.chunk.blocks.readableBytes
        let uploads = self.chunks.uploads
        if let bytes {
            try await self.chunks.reserveUploadMemory(bytes, within: ChunkSettings.memoryTimeout)
        }
        var stored = try await self.chunks.store(
            target.chunk(index),
            as: self.place.storageClass,
            transfer: transfer,
            observer: self.newObserver { if let bytes { uploads.release(bytes) } }
        )
        if let bytes {
            stored.bytesMoved = UInt64(bytes)
            stored.digest = coded?.digest
        }
        self.progress.completed(chunks: 1, bytes: UInt64(target.bytes(ofChunk: index)))
        return stored
    }

    /// Reads a replicated chunk of the target from a coded source, with the MD5 of composed content.
    ///
    /// - Returns: nil if the source is replicated, so that the target's replicas read it.
    private func readCoded(
        _ index: Int,
        of step: Step
    ) async throws(ClusterError) -> (chunk: StoredChunk, digest: [UInt8]?)? {
        #if INJECTED_BUGS
        if self.chunks.settings.injects(.codedSourcePulled) { return nil }
        #endif
        switch step {
        case .pull(let source, as: let target):
            guard source.code != nil else { return nil }
            return (try await self.chunks.storedChunk(target.range(ofChunk: index), of: source), nil)
        case .compose(let pieces, as: _):
            guard pieces.contains(where: { $0.source.coded != nil }) else { return nil }
            var content = ByteBuffer()
            for piece in pieces {
                let bytes = try await self.chunks.read(piece.source, blocks: piece.blocks) { slice in
                    (try? slice.content()).flatMap(piece.bytes(in:))
                }
                content.writeImmutableBuffer(bytes)
            }
            let codec = self.chunks.local.blockCodec
            return await self.chunks.environment.threads.run { [content] in
                (StoredChunk.encode(content, with: codec), Digest.md5(of: Array(content.readableBytesView)))
            }
        }
    }

    private func transfer(_ index: Int, of step: Step, attempt: Int) throws(ClusterError) -> ChunkTransfer {
        switch step {
        case .pull(let source, as: let target):
            let name = source.chunk(index)
            return .pullChunk(
                PullRequest(source: name, target: target.chunk(index), sources: try self.sources(of: name, attempt))
            )
        case .compose(var pieces, as: let target):
            for piece in pieces.indices {
                pieces[piece].sources = try self.sources(of: pieces[piece].source, attempt)
            }
            return .composeChunk(ComposeRequest(target: target.chunk(index), pieces: pieces))
        }
    }

    /// Returns the source nodes, rotated by `attempt` because a replica tries only the first few.
    private func sources(of chunk: ChunkName, _ attempt: Int) throws(ClusterError) -> [NodeID] {
        let sources = try self.chunks.sources(of: chunk)
        let shift = sources.isEmpty ? 0 : attempt % sources.count
        return Array(sources[shift...] + sources[..<shift])
    }
}

extension SegmentRun {
    /// The bytes of the run's content that one of its chunks has.
    fileprivate func range(ofChunk index: Int) -> Range<UInt64> {
        let start = UInt64(index) * UInt64(self.chunkBytes)
        return start..<(start + UInt64(self.bytes(ofChunk: index)))
    }
}
