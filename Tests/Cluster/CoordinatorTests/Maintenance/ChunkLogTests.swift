import Logging
import ObjectStore
import Placement
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Synchronization
import Testing
import Wire

@testable import ChunkClient
@testable import ClusterSupport
@testable import Coordinator

/// The log lines of the chunk client.
struct ChunkLogTests {
    /// Content whose only chunk no node has.
    private struct MissingContent: ChunkedContent {
        let chunks: ChunkReplicas
        let run: SegmentRun
        var isDeleted = false

        var storageClass: StorageClass { .standard }

        func encryption(of segments: [SegmentRun]) -> EncryptedContent? { nil }

        func segments() async throws(ClusterError) -> [SegmentRun] { [self.run] }

        func explain(_ error: ClusterError) async -> ClusterError {
            self.isDeleted ? ClusterError(.versionGone, cause: error) : error
        }
    }

    /// A chunk of a manifest that does not exist.
    private static func run(_ cluster: TestCluster) -> SegmentRun {
        SegmentRun(
            manifest: ManifestID(partition: PartitionID(index: 1), creationBallot: cluster.ballot()),
            part: 0,
            attempt: 0,
            first: 0,
            chunkBytes: Limit.chunkBytes,
            length: 100
        )
    }

    /// The chunk client of a coordinator, with another logger.
    private static func chunks(of coordinator: Coordinator, _ log: ChunkLog) -> ChunkReplicas {
        let own = coordinator.chunks
        return ChunkReplicas(
            caller: own.caller,
            layouts: own.layouts,
            environment: own.environment,
            health: own.health,
            local: own.local,
            settings: own.settings,
            logger: Logger(label: "test") { _ in log }
        )
    }

    @Test("Content that no node returns is logged as a warning, unless it was deleted")
    func unavailable() throws {
        try TestCluster.run { cluster in
            let log = ChunkLog()
            var content = MissingContent(chunks: Self.chunks(of: cluster[0], log), run: Self.run(cluster))
            content.isDeleted = true
            let deleted = ChunkReader(content, 0..<100)
            #expect(await code { _ = try await deleted.next() } == .versionGone)
            #expect(log.warnings.isEmpty)
            content.isDeleted = false
            let missing = ChunkReader(content, 0..<100)
            #expect(await code { _ = try await missing.next() } == .dataUnavailable)
            #expect(log.warnings.count == 1)
        }
    }

    @Test("Hedged writes and handoff nodes are logged with the id of their request")
    func handoff() throws {
        try TestCluster.run(5) { cluster in
            let log = ChunkLog()
            let chunks = Self.chunks(of: cluster[0], log)
            let chunk = Self.run(cluster).chunk(0)
            let layout = try #require(chunks.layouts.layout)
            let slow = try #require(
                layout.primaryReplicas(of: chunk, as: .reducedRedundancy).first {
                    $0 != cluster.nodes[0].storage.id
                }
            )
            try #require(cluster.nodes.first { $0.storage.id == slow }).machine.pause(for: .seconds(60))
            let request = RequestContext(id: 7)
            try await RequestContext.$current.withValue(request) {
                _ = try await chunks.store(
                    chunk,
                    as: .reducedRedundancy,
                    .writeChunk(.encode(content(100), with: .zstd))
                )
            }
            let lines = log.lines.filter { $0.request == request }.map(\.text)
            #expect(lines == ["hedged chunk write", "chunk written to handoff node"])
        }
    }
}

/// Records log lines, with the request that they belong to.
private final class ChunkLog: LogHandler {
    struct Line: Sendable {
        let level: Logger.Level
        let text: String
        let request: RequestContext?
    }

    private let recorded = Mutex<[Line]>([])

    var lines: [Line] { self.recorded.withLock { $0 } }

    var warnings: [Line] { self.lines.filter { $0.level == .warning } }

    var metadata: Logger.Metadata {
        get { [:] }
        set {}
    }

    var logLevel: Logger.Level {
        get { .debug }
        set {}
    }

    subscript(metadataKey key: String) -> Logger.MetadataValue? {
        get { nil }
        set {}
    }

    func log(event: LogEvent) {
        let line = Line(level: event.level, text: event.message.description, request: RequestContext.current)
        self.recorded.withLock { $0.append(line) }
    }
}
