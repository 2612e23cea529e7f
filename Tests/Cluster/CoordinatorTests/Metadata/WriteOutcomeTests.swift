import Coordinator
import ObjectStore
import SimulatedRuntime
import StoreModel
import Testing

@testable import ClusterSupport

/// Errors that clients get if a node is partitioned during their request.
struct WriteOutcomeTests {
    enum Request: CaseIterable {
        case part, copiedPart, versioning

        /// The accepts that write, and the requests after them.
        var steps: (write: String, next: String) {
            switch self {
            case .part, .copiedPart: ("accept part", "read upload")
            case .versioning: ("accept bucket", "fence")
            }
        }
    }

    private static func send(_ request: Request, _ cluster: TestCluster, _ upload: UploadName) async throws {
        switch request {
        case .part: try await cluster[0].put(1, of: upload, content(50_000))
        case .copiedPart:
            let source = object("source")
            let copy = CopyPartRequest(source: source, upload: upload, number: part(1))
            _ = try await cluster[0].copyPart(copy)
        case .versioning: try await cluster[0].set(.versioning(.enabled), of: photos)
        }
    }

    /// Partitions the first node as soon as it has sent two given requests, one after the other.
    private static func isolate(after steps: (write: String, next: String), in cluster: TestCluster) async {
        // Messages take ten times as long as a pause: those just sent are lost.
        for _ in 0..<1_000 {
            let requests = cluster.nodes[0].ledger.entries.map(\.request)
            if let write = requests.firstIndex(of: steps.write), requests[write...].contains(steps.next) {
                return cluster.isolate(0)
            }
            await cluster.wait(.milliseconds(10))
        }
        Issue.record("\(steps.next) was not sent after \(steps.write).")
    }

    @Test("An error after the change was chosen does not claim that nothing was written", arguments: Request.allCases)
    func laterStep(request: Request) throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            try await cluster[1].put(object("source"), content(40_000))
            let upload = try await cluster[1].createUpload(object("a"))
            await cluster.wait()
            cluster.clearLedgers()
            async let end = code { try await Self.send(request, cluster, upload) }
            await Self.isolate(after: request.steps, in: cluster)
            #expect(await end == .outcomeUnknown)
            cluster.network.restoreLinks()
            let parts = try await cluster[1].listParts(ListPartsRequest(upload: upload)).parts
            let versioning = try await cluster[1].bucket(photos).settings.versioning
            #expect(parts.count == (request == .versioning ? 0 : 1))
            #expect(versioning == (request == .versioning ? .enabled : .never))
        }
    }

    @Test("A part of unknown outcome keeps its chunks: another node may complete it")
    func proposedPart() throws {
        try TestCluster.run(countsRoundTrips: true) { cluster in
            let upload = try await cluster[1].createUpload(object("a"))
            await cluster.wait()
            cluster.clearLedgers()
            async let end = code { try await Self.send(.part, cluster, upload) }
            // No other replica gets the accept.
            await Self.isolate(after: ("accept part", "accept part"), in: cluster)
            #expect(await end == .outcomeUnknown)
            cluster.network.restoreLinks()
            cluster.isolate(2)
            let list = try await cluster[1].listParts(ListPartsRequest(upload: upload))
            #expect(list.parts.count == 1)
            #expect(cluster.chunks == 3)
        }
    }
}
