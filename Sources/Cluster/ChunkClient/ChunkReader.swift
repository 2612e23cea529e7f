package import NIOCore
package import ObjectStore
import Runtime
package import StoreModel
import Synchronization

/// Content that ``ChunkReader`` reads: a version, or a part of an open upload.
package protocol ChunkedContent: Sendable {
    var chunks: ChunkReplicas { get }
    var storageClass: StorageClass { get }
    /// The chunks of the content.
    func segments() async throws(ClusterError) -> [SegmentRun]

    /// How the segments are encrypted; nil if they are unencrypted.
    func encryption(of segments: [SegmentRun]) async throws(ClusterError) -> EncryptedContent?
    /// Replaces `dataUnavailable` if the content was deleted meanwhile; returns other errors unchanged.
    func explain(_ error: ClusterError) async -> ClusterError

    /// Is called once if a read is longer than its read-ahead; the reader retains the result.
    func beginLongRead(of segments: [SegmentRun]) -> (any ReadObserver)?
}

extension ChunkedContent {
    package func beginLongRead(of segments: [SegmentRun]) -> (any ReadObserver)? { nil }
}

/// Follows a long read, and is released at its end.
package protocol ReadObserver: AnyObject, Sendable {
    /// The reader has returned further bytes.
    func recordProgress()
}

/// Reads a byte range in steps of ``ChunkSettings/readBlocks`` blocks, with read-ahead.
///
/// The steps that fit into the ``ReadWindow`` are fetched and decompressed in parallel, while the caller sends the one
/// that it got last. Calls of ``next()`` must not overlap.
package final class ChunkReader: BodyReader {
    private typealias Step = AsyncPromise<Result<ByteBuffer, ClusterError>>

    private struct State: ~Copyable {
        var window: ReadWindow
        /// Nil until the segments are known.
        var plan: ReadPlan?
        /// The steps that were started and not returned yet, in order.
        var ahead = CircularBuffer<(result: Step, blocks: Int)>()
        /// The next step of the plan, if the window had no room for it.
        var waiting: ReadPlan.Step?
        var startedBlocks = 0
        var observer: (any ReadObserver)?
    }

    /// The most steps in flight, however short they are.
    private static let stepsMax = 32

    private let content: any ChunkedContent
    private let range: Range<UInt64>
    private let state: Mutex<State>

    /// - Precondition: the range lies within the content.
    package init(_ content: any ChunkedContent, _ range: Range<UInt64>) {
        self.content = content
        self.range = range
        let settings = content.chunks.settings
        let blocks = settings.readAheadSteps * settings.readBlocks
        self.state = Mutex(State(window: ReadWindow(minimum: blocks, memory: content.chunks.readAhead)))
    }

    package func next() async throws(ClusterError) -> ByteBuffer? {
        if self.state.withLock({ $0.plan == nil }) {
            let plan = try await self.plan()
            self.state.withLock { $0.plan = plan }
        }
        self.readAhead()
        guard let step = self.state.withLock({ $0.ahead.popFirst() }) else {
            _ = self.state.withLock { $0.observer.take() }
            return nil
        }
        let result = await step.result.value
        let now = self.content.chunks.environment.time.now
        self.state.withLock { $0.window.remove(blocks: step.blocks, at: now) }
        switch result {
        case .success(let bytes):
            self.readAhead()
            self.state.withLock { $0.observer }?.recordProgress()
            return bytes
        case .failure(let error): throw await self.explain(error)
        }
    }

    private func plan() async throws(ClusterError) -> ReadPlan {
        do throws(ClusterError) {
            let segments = try await self.content.segments()
            let blocks = self.content.chunks.settings.readBlocks
            let encrypted = try await self.content.encryption(of: segments)
            return ReadPlan(segments, encrypted, range: self.range, blocks: blocks)
        } catch { throw await self.explain(error) }
    }

    private func explain(_ error: ClusterError) async -> ClusterError {
        let explained = await self.content.explain(error)
        if explained.code == .dataUnavailable { self.content.chunks.reportUnavailable(explained) }
        return explained
    }

    private func readAhead() {
        while let step = self.nextStep() {
            let result = self.start(step)
            let becomesLong = self.state.withLock { state in
                let wasShort = state.startedBlocks <= state.window.minimum
                state.ahead.append((result, step.blocks.count))
                state.startedBlocks += step.blocks.count
                return wasShort && state.startedBlocks > state.window.minimum
            }
            guard becomesLong else { continue }
            let observer = self.content.beginLongRead(of: self.state.withLock { $0.plan?.segments } ?? [])
            self.state.withLock { $0.observer = observer }
        }
    }

    /// Adds the next step to the window; nil if that is full, and at the end.
    private func nextStep() -> ReadPlan.Step? {
        self.state.withLock { state in
            if state.waiting == nil { state.waiting = state.plan?.next() }
            guard state.ahead.count < Self.stepsMax, let step = state.waiting else { return nil }
            let isAdded = state.window.tryAdd(
                blocks: step.blocks.count,
                roundTrip: self.content.chunks.roundTrip(to: step.chunk, as: self.content.storageClass)
            )
            return isAdded ? state.waiting.take() : nil
        }
    }

    private func start(_ blocks: ReadPlan.Step) -> Step {
        let step = Step()
        let chunks = self.content.chunks
        let storageClass = self.content.storageClass
        chunks.environment.background.run {
            await chunks.read(blocks, as: storageClass) { result in
                // The window of an abandoned read keeps its memory until its steps have ended.
                withExtendedLifetime(self) { step.fulfil(result) }
            }
        }
        return step
    }
}
