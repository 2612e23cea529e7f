import Coordinator
import Import
import MetadataClient
import NIOCore
import Node
import ObjectStore
import Runtime
import SimulatedRuntime
import Simulation
import StoreModel
import Testing

@testable import ClusterSupport

/// What the requests of a live import cost, and how long they wait.
struct LiveImportTests {
    @Test("Only what depends on an untouched key asks the source, and only once for its content")
    func cost() throws {
        try ImportTests.run(isLive: true) { cluster, remote in
            for key in ["a", "b", "c"] { remote.write(content(10), to: object(key).key) }
            try await cluster[0].put(object("a"), content(1))
            try await cluster[0].delete(object("b"))
            #expect(try await cluster[1].get(object("a")) == content(1))
            #expect(await code { _ = try await cluster[1].get(object("b")) } == .objectNotFound)
            #expect(remote.withState { $0.requests } == 0)
            #expect(await code { try await cluster[0].put(object("c"), content(1), .absent) } == .preconditionFailed)
            #expect(remote.withState { $0.requests } == 1)
            remote.withState { $0.bodyDelay = 1_000_000_000 }
            await withDiscardingTaskGroup { group in
                for _ in 0..<8 {
                    group.addTask {
                        #expect((try? await cluster[0].get(object("c"))) == content(10))
                    }
                }
            }
            #expect(remote.withState { $0.opened.count } == 1)
        }
    }

    @Test("A source that stalls fails a bounded number of waiting requests, and no others")
    func stall() throws {
        try ImportTests.run(isLive: true) { cluster, remote in
            remote.withState { $0.answerDelay = 3_600_000_000_000 }
            let codes = try await withThrowingTaskGroup(of: ClusterError.Code?.self) { group in
                for key in 0..<390 {
                    group.addTask { await code { _ = try await cluster[0].get(object("\(key)")) } }
                    await cluster.wait(.milliseconds(5))
                }
                try await cluster[0].put(object("a"), content(1))
                return try await group.reduce(into: [ClusterError.Code?: Int]()) {
                    $0[$1, default: 0] += 1
                }
            }
            #expect(codes == [.needsUpstream: 384, .busy: 6])
            remote.withState { $0.answerDelay = 0 }
            #expect(try await cluster.sizes() == ["a": 1])
        }
    }

    @Test("A slow import goes on after its client has got SlowDown, and delays no read for long")
    func slowImport() throws {
        try ImportTests.run(isLive: true) { cluster, remote in
            remote.write(content(10), to: object("a").key)
            remote.withState { $0.bodyDelay = 35_000_000_000 }
            let etag = try await cluster[0].open(object("a")).summary.etag
            #expect(
                await code {
                    try await cluster[0].put(object("a"), content(1), .matches(etag: etag))
                } == .busy
            )
            try await cluster[0].put(object("a"), content(1), .matches(etag: etag))
            #expect(remote.withState { $0.opened.count } == 1)
        }
    }

    @Test("A copy whose client has given up during the import of its source writes nothing")
    func abandonedCopy() throws {
        try ImportTests.run(isLive: true) { cluster, remote in
            remote.write(content(10), to: object("a").key)
            remote.withState { $0.bodyDelay = 5_000_000_000 }
            await withDiscardingTaskGroup { group in
                group.addTask {
                    _ = try? await cluster[0].copy(CopyRequest(source: object("a"), target: object("b")))
                }
                await cluster.wait(.seconds(1))
                group.cancelAll()
            }
            await cluster.wait(.seconds(10))
            let sizes = try await cluster.sizes()
            #expect(sizes == ["a": 10])
        }
    }

    @Test("A condition that was checked before the import began hides no object of the source")
    func beginning() throws {
        try ImportTests.run(isLive: true) { cluster, remote in
            let name = object("a", in: bucket("later"))
            let settings = try await cluster[0].bucket(photos).settings
            remote.write(content(10), to: name.key)
            try await cluster[0].createBucket(name.bucket.name)
            let request = PutRequest(name: name, metadata: ObjectMetadata(), condition: .absent, announcedBytes: nil)
            let body = HeldBody {
                try await cluster.features(1).imports.begin(name.bucket.name, settings: settings)
            }
            #expect(await code { _ = try await cluster[0].put(request, body: body) } == .busy)
            #expect(try await cluster[0].get(name) == content(10))
        }
    }

    @Test("The retry of the deletion of an object that had not arrived spares a later write")
    func retriedDeletion() throws {
        try ImportTests.run(isLive: true) { cluster, remote in
            remote.write(content(10), to: object("a").key)
            var request = DeleteRequest(name: object("a"))
            request.token = ClientToken("one", accessKey: "alice")
            try await cluster[0].delete(request)
            try await cluster[1].put(object("a"), content(1))
            try await cluster[2].delete(request)
            #expect(try await cluster.sizes() == ["a": 1])
        }
    }

    @Test("A long object that no list has is read through, and then imported by the finish")
    func hidden() throws {
        try ImportTests.run(isLive: true) { cluster, remote in
            remote.write(ByteBuffer(repeating: 7, count: Limit.chunkBytes + 1), to: object("a").key)
            remote.withState { $0.unlisted = [object("a").key] }
            #expect(try await cluster[0].get(object("a"), 5..<7) == ByteBuffer(bytes: [7, 7]))
            #expect(remote.withState { $0.opened.isEmpty })
            try await ImportTests.complete(.finish, in: cluster)
            #expect(try await cluster.sizes() == ["a": Limit.chunkBytes + 1])
        }
    }

    @Test("Deletions are remembered until every node refuses the import")
    func seal() throws {
        try ImportTests.run(isLive: true) { cluster, remote in
            remote.write(content(1), to: object("a").key)
            try await cluster[0].delete(object("a"))
            cluster.isolate(2)
            _ = try await cluster.features(0).imports.start(ImportRun(.finish), into: photos)
            await cluster.wait(.seconds(30))
            remote.withState { $0.isDown = true }
            #expect(try await cluster[0].bucket(photos).settings.upstreamState == .closed)
            #expect(try await ImportTests.importState(of: "a", in: cluster) == .local)
            #expect(await code { _ = try await cluster[1].get(object("b")) } == .objectNotFound)
        }
    }

    @Test("Behind many deleted keys a page ends early, but not before it has an entry")
    func deletedRange() throws {
        try ImportTests.run(isLive: true) { cluster, remote in
            let names = (10..<50).map { object("\($0)/k") }
            for name in names { remote.write(content(1), to: name.key) }
            _ = await cluster[0].delete(names[1..<39].map { DeleteRequest(name: $0) })
            remote.withState { $0.pageEntries = 1 }
            for delimiter in [nil, Array("/".utf8)] {
                var request = ListRequest(bucket: photos, delimiter: delimiter)
                var counts: [Int] = []
                repeat {
                    let page = try await cluster[0].list(request)
                    counts.append(page.entries.count)
                    request.after = page.next
                } while request.after != nil
                #expect(counts.prefix(2) == [1, 1])
            }
        }
    }
}
