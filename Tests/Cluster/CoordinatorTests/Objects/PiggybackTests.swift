import Coordinator
import ObjectStore
import SimulatedRuntime
import StoreModel
import Testing

@testable import ClusterSupport

/// When the creation of a manifest travels with its chunk, and when it needs a round of its own.
struct PiggybackTests {
    /// Messages of a put: chunks with their manifest, and accepts of the manifest alone.
    private static func messages(
        _ cluster: TestCluster,
        bytes: Int = 50_000,
        _ storageClass: StorageClass = .standard
    ) async throws -> [Int] {
        cluster.clearLedgers()
        try await cluster[0].put(object("\(bytes)"), content(bytes), storageClass: storageClass)
        await cluster.wait(.milliseconds(100))
        return ["write chunk and manifest", "accept manifest"].map {
            cluster.nodes[0].ledger.counts[$0] ?? 0
        }
    }

    @Test("Only a body of at most 256 KiB with three copies travels with its manifest")
    func lengths() throws {
        try TestCluster.run { cluster in
            let longest = try await Self.messages(cluster, bytes: 256 << 10)
            #expect(longest == [3, 0])
            #expect(try await Self.messages(cluster, bytes: 256 << 10 + 1) == [0, 3])
            #expect(try await Self.messages(cluster, .reducedRedundancy) == [0, 3])
        }
    }

    @Test("A suspect replica that gets no chunk still gets the manifest")
    func suspect() throws {
        try TestCluster.run { cluster in
            cluster.nodes[2].machine.pause(for: .seconds(60))
            let first = try await Self.messages(cluster)
            #expect(first == [3, 0])
            // Its straggler write is cancelled.
            await cluster.wait(.milliseconds(1_500))
            #expect(try await Self.messages(cluster, bytes: 60_000) == [2, 3])
        }
    }
}
