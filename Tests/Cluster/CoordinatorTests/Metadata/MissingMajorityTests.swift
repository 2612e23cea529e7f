import ChunkClient
import Coordinator
import NIOCore
import ObjectStore
import SimulatedRuntime
import StoreModel
import Testing

@testable import ClusterSupport

/// Two of three nodes are paused: they keep their connections, but do not reply.
struct MissingMajorityTests {
    /// When the gateway begins the response to an unfinished copy: `keepAliveDelay` of `S3Settings`.
    private static let answerBegins = Duration.milliseconds(2_500)

    enum Request: CaseIterable {
        case copy, independentCopy, copyPart, complete, read, list
    }

    private static func send(
        _ request: Request,
        _ cluster: TestCluster,
        _ upload: UploadName,
        _ stored: PartSummary
    ) async throws {
        let (source, target) = (object("source"), object("target"))
        switch request {
        case .copy: _ = try await cluster[0].copy(CopyRequest(source: source, target: target))
        case .independentCopy:
            _ = try await cluster[0].copy(CopyRequest(source: source, target: target, mode: .independent))
        case .copyPart:
            _ = try await cluster[0].copyPart(CopyPartRequest(source: source, upload: upload, number: part(2)))
        case .complete: _ = try await cluster[0].complete(upload, [stored])
        case .read: _ = try await cluster[0].open(source)
        case .list: _ = try await cluster[0].list(ListRequest(bucket: photos))
        }
    }

    @Test(
        "Without a majority a copy fails before its response begins, and so do other requests",
        arguments: Request.allCases
    )
    func early(request: Request) throws {
        try TestCluster.run { cluster in
            try await cluster[0].put(object("source"), content(40_000))
            let upload = try await cluster[0].createUpload(object("target"))
            let stored = try await cluster[0].put(1, of: upload, content(40_000))
            for index in 1...2 { cluster.nodes[index].machine.pause(for: .seconds(60)) }
            // The cached bucket is fresh in the first attempt, and expired in the second.
            for attempt in 1...2 {
                let start = cluster.simulator.nanoseconds
                let code = await code { try await Self.send(request, cluster, upload, stored) }
                let time = Duration.nanoseconds(Int64(cluster.simulator.nanoseconds - start))
                #expect(code == .quorumUnavailable, "attempt \(attempt)")
                #expect(time < Self.answerBegins, "attempt \(attempt) took \(time)")
            }
            await cluster.wait(.seconds(90))
            try await Self.send(request, cluster, upload, stored)
        }
    }

    @Test("An upload that finds no room in time is refused, however long those before it take")
    func room() throws {
        let change: @Sendable (inout CoordinatorSettings) -> Void = {
            $0.chunks.uploadBytes = Limit.chunkBytes
            $0.chunks.chunkTimeout = .seconds(60)
        }
        try TestCluster.run(settings: change) { cluster in
            // From now on the bucket is cached.
            try await cluster[0].put(object("before"), content(10))
            for index in 1...2 { cluster.nodes[index].machine.pause(for: .seconds(300)) }
            let body = content(Limit.chunkBytes)
            async let first = code { try await cluster[0].put(object("first"), body) }
            await cluster.wait(.milliseconds(100))
            let second = await code { try await cluster[0].put(object("second"), body) }
            #expect(second == .busy)
            #expect(await first != nil)
        }
    }
}
