import ChunkStore
import Coordinator
import Membership
import MetadataClient
import NIOCore
import ObjectStore
import Register
import SimulatedRuntime
import StorageNode
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// Objects that are made of themselves again and again keep few manifests, and all their bytes.
struct LenderTests {
    @Test("Appends never copy the old content, and keep as many manifests as runs", .slow, arguments: [true, false])
    func bounded(byPartCopy: Bool) throws {
        try TestCluster.run { cluster in
            var log = try await GrowingObject(1_100_000, in: cluster)
            let first = try await log.layout.runs[0]
            for _ in 0..<70 {
                if byPartCopy { try await log.appendByPartCopy(100) } else { try await log.append(100) }
            }
            await cluster.collectAll()
            #expect(try await log.isIntact)
            let runs = try await log.layout.runs
            #expect(runs[0] == first)
            #expect(runs.count <= 15)
            #expect(await cluster.leftManifests().count <= runs.count + 1)
            #expect(cluster.chunks <= 3 * (runs.count + 2))
            try await log.delete()
            #expect(cluster.chunks == 0)
        }
    }

    @Test("An object whose beginning is cut off frees it, however it has grown")
    func cutOff() throws {
        try TestCluster.run { cluster in
            var log = try await GrowingObject(1_100_000, in: cluster)
            try await log.append(20_000, times: 3)
            try await log.appendByPartCopy(100, from: 1_100_000)
            await cluster.collectAll()
            #expect(try await log.isIntact)
            #expect(cluster.nodes[0].storage.chunkStatistics.recordBytes < 100_000)
        }
    }

    @Test("Copies grow apart, also if their lenders have no room for references", arguments: [true, false])
    func fullLenders(byPartCopy: Bool) throws {
        try TestCluster.run(versionReferences: 2) { cluster in
            var log = try await GrowingObject(50_000, in: cluster)
            try await log.append(100, times: 6)
            var copies: [GrowingObject] = []
            for number in 1...5 {
                var copy = try await log.copied(to: String(repeating: "c", count: number))
                for _ in 0..<3 {
                    if byPartCopy { try await copy.appendByPartCopy(100) } else { try await copy.append(100) }
                }
                copies.append(copy)
            }
            #expect(try await log.isIntact)
            try await log.delete()
            while let copy = copies.popLast() {
                #expect(try await copy.isIntact)
                try await copy.delete()
            }
            #expect(cluster.chunks == 0)
            #expect(await cluster.leftManifests().isEmpty)
        }
    }

    @Test("Part copies under the format of 0.3.0 give manifests that a later append can extend")
    func olderManifests() throws {
        let settings: @Sendable (inout CoordinatorSettings) -> Void = { $0.membership.newestFormat = .second }
        try TestCluster.run(settings: settings) { cluster in
            var cluster = cluster
            var log = try await GrowingObject(50_000, in: cluster)
            for _ in 0..<3 { try await log.appendByPartCopy(100) }
            for manifest in cluster.manifests() {
                let body = try await cluster[0].metadata.read(.manifest(manifest)).body
                #expect(body?.first ?? 1 <= 2, "Release 0.3.0 reads this version of the record.")
            }
            cluster.settings.membership.newestFormat = .third
            for index in 0..<3 {
                cluster.nodes[index].machine.crash()
                cluster = try await cluster.restarted(index)
                try await cluster.join(index)
            }
            await cluster.warmUp()
            log.cluster = cluster
            try await log.append(100, times: 8)
            await cluster.collectAll()
            #expect(try await log.isIntact)
            try await log.delete()
            #expect(cluster.chunks == 0)
        }
    }
}
