import Coordinator
import Membership
import MetadataClient
import NIOCore
import Node
import ObjectStore
import Runtime
import SimulatedRuntime
import Snapshots
import StorageNode
import StoreModel
import Synchronization
import TestSupport
import Testing

@testable import ClusterSupport

/// Snapshots on whole clusters; among them the rules of docs/protocol/snapshots.md without a model.
struct SnapshotTests {
    @Test(
        "A snapshot keeps what is overwritten and deleted, and its deletion frees all of it",
        .slow,
        arguments: [Versioning.never, .enabled, .suspended]
    )
    func keeps(versioning: Versioning) throws {
        try TestCluster.runWithSnapshots { cluster in
            if versioning != .never {
                try await cluster[0].set(.versioning(versioning), of: photos)
            }
            try await cluster.put(["a": 30_000, "b": 40_000, "c": 10])
            let first = try await cluster.snapshot()
            try await cluster.put(["a": 31_000, "d": 20])
            let second = try await cluster.snapshot(at: 1)
            let versions = try await cluster[0].listVersions(ListVersionsRequest(bucket: photos))
            for case .version(let version) in versions.entries {
                _ = try await cluster[2].delete(
                    DeleteRequest(name: ObjectName(photos, version.key), version: version.name)
                )
            }
            await cluster.prune()
            #expect(try await cluster.sizes().isEmpty)
            #expect(try await cluster.sizes(in: first) == ["a": 30_000, "b": 40_000, "c": 10])
            #expect(await code { try await cluster[0].deleteBucket(photos) } == .bucketNotEmpty)
            try await cluster.delete(first)
            await cluster.collectAll()
            #expect(await code { _ = try await cluster.sizes(in: first) } == .snapshotNotFound)
            #expect(try await cluster.sizes(in: second) == ["a": 31_000, "b": 40_000, "c": 10, "d": 20])
            #expect(cluster.chunks == 2 * 3)
            try await cluster.delete(second)
            await cluster.collectAll()
            #expect(cluster.chunks == 0)
            try await cluster[0].deleteBucket(photos)
        }
    }

    @Test("Messages, round trips and syncs of a snapshot do not depend on the number of keys", .slow)
    func cost() throws {
        try TestCluster.runWithSnapshots(countsRoundTrips: true) { cluster in
            var costs: [[String: Int]] = []
            for keys in [0..<10, 10..<1_000] {
                _ = await cluster.simulator.environment().background.map(Array(keys), width: 64) {
                    try? await cluster[0].put(object("\($0)"), content(1))
                }
                await cluster.wait(.seconds(60))
                cluster.clearLedgers()
                let before = cluster.syncs.rows
                let roundTrips = try await cluster.roundTrips { try await cluster.snapshot() }
                await cluster.wait()
                var cost = cluster.nodes[0].ledger.counts
                (cost["round trips"], cost["syncs"]) = (roundTrips, cluster.syncs.rows - before)
                costs.append(cost)
            }
            #expect(costs[0] == costs[1])
            #expect(
                costs[0] == [
                    "digests": 6, "read bucket": 2, "prepare bucket": 6, "accept bucket": 9, "fence": 3,
                    "round trips": 9, "syncs": 18,
                ]
            )
        }
    }

    @Test("A PUT and a GET send the same messages with snapshots as without")
    func costOfObjects() throws {
        try TestCluster.runWithSnapshots(countsRoundTrips: true) { cluster in
            try await cluster.put(["before": 100, "after": 100])
            var costs: [[String: Int]] = []
            for key in ["before", "after"] {
                try await cluster.put(["caches the bucket": 1])
                await cluster.wait()
                cluster.clearLedgers()
                let before = cluster.syncs.rows
                try await cluster[0].put(object(key), content(100))
                await cluster.wait()
                _ = try await cluster[0].get(object(key))
                await cluster.wait()
                var cost = cluster.nodes[0].ledger.counts
                cost["syncs"] = cluster.syncs.rows - before
                costs.append(cost)
                try await cluster.snapshot()
            }
            #expect(costs[0] == costs[1])
        }
    }

    @Test("Without one node there is no new snapshot, and the error names it; reads go on")
    func missingNode() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.put(["a": 30_000])
            let kept = try await cluster.snapshot()
            cluster.isolate(0)
            let error = await #expect(throws: ClusterError.self) {
                try await cluster.snapshot(at: 1)
            }
            #expect(error?.code == .snapshotUnavailable)
            #expect(error?.detail.hasSuffix("n1") == true, "\(error?.detail ?? "")")
            try await cluster[1].delete(object("a"))
            #expect(try await cluster.sizes(in: kept) == ["a": 30_000])
            try await cluster.delete(kept)
        }
    }

    @Test("Writes to one key through all nodes succeed during many snapshots (B6, B7, S7)", .slow)
    func contention() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.put(["hot": 1])
            let isDone = Atomic(false)
            let seen = Mutex<[(Snapshot, [String: Int])]>([])
            let codes = await cluster.simulator.environment().background.map(Array(0...9), width: 10) { role in
                await code {
                    defer { isDone.store(true, ordering: .relaxed) }
                    var round = 0
                    while !isDone.load(ordering: .relaxed), role > 0 || round < 12 {
                        round += 1
                        guard role == 0 else {
                            try await cluster[role].put(object("hot"), content(role + round * 10))
                            await cluster.wait(.milliseconds(10))
                            continue
                        }
                        let snapshot = try await cluster.snapshot(at: round)
                        let sizes = try await cluster.sizes(in: snapshot)
                        seen.withLock { $0.append((snapshot, sizes)) }
                    }
                }
            }
            #expect(codes.allSatisfy { $0 == .some(nil) })
            for (snapshot, sizes) in seen.withLock({ $0 }) {
                #expect(try await cluster.sizes(in: snapshot) == sizes && sizes.count == 1)
            }
        }
    }

    @Test("If its coordinator crashes at any step, writes go on and no snapshot is half made", .slow)
    func crashes() throws {
        let count = Mutex(0)
        try TestCluster.runWithSnapshots { cluster in
            let machine = cluster.nodes[0].machine
            let before = machine.jobs
            _ = await machine.perform { try? await cluster.snapshot() }
            count.withLock { $0 = machine.jobs - before }
        }
        var outcomes: Set<Int> = []
        // The first jobs compute digests, and write nothing.
        let jobs = count.withLock { $0 }
        for job in stride(from: jobs + 20, to: max(0, jobs - 160), by: -2) {
            let found = Mutex(0)
            try TestCluster.runWithSnapshots { cluster in
                try await cluster.put(["a": 1])
                let victim = cluster.nodes[0]
                victim.machine.environment.background.run { _ = try? await cluster.snapshot() }
                victim.machine.crash(beforeJob: job)
                await cluster.wait(.milliseconds(500))
                victim.machine.crash()
                cluster.network.crashed(victim.storage.id)
                let began = cluster.simulator.nanoseconds
                try await cluster[1].put(object("a"), content(2))
                #expect(cluster.simulator.nanoseconds - began < 2_000_000_000, "virtual time")
                let snapshots = try await cluster[2].bucket(photos).snapshots
                for snapshot in snapshots {
                    #expect(try await cluster.sizes(in: snapshot) == ["a": 1])
                }
                found.withLock { $0 = snapshots.count }
            }
            outcomes.insert(found.withLock { $0 })
        }
        #expect(outcomes == [0, 1], "Some crashes come early, and some late.")
    }

    @Test("A version that only snapshots have counts once, as an old version (S9)")
    func usage() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.put(["a": 30_000])
            for value in ["1", "2"] {
                try await cluster.snapshot()
                let tags = [Tag(key: "edit", value: value)]
                _ = try await cluster[0].edit(object("a"), nil, .tags(tags), ifStill: nil)
            }
            try await cluster.put(["a": 5])
            await cluster.wait()
            let id = try await cluster[0].metadata.bucketRecord(photos).id
            let usage = try await cluster[0].metadata.usage(of: [id]).buckets[0]
            #expect((usage.bytes, usage.oldBytes, usage.oldVersions) == (5, 30_000, 1))
        }
    }

    @Test("With a snapshot an overwrite gets no room from the object that it replaces (S9)")
    func quota() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.put(["a": 30_000])
            #expect(try await cluster[0].metadata.set(Quota(of: .bucket(photos), bytes: 40_000)))
            try await cluster.snapshot()
            try await cluster[0].metadata.measureQuotas()
            #expect(await code { try await cluster.put(["a": 30_000]) } == .quotaExceeded)
        }
    }

    @Test("Access keys that create snapshots without end do not keep out a protected one")
    func priority() throws {
        try TestCluster.runWithSnapshots { cluster in
            let isDone = Atomic(false)
            _ = await cluster.simulator.environment().background.map(Array(0...12), width: 13) { role in
                while role > 0, !isDone.load(ordering: .relaxed) {
                    try? await cluster.delete(cluster.snapshot(at: role))
                }
                guard role == 0 else { return }
                let request = SnapshotRequest(of: photos, name: nil, isProtected: true)
                for _ in 0..<5 {
                    #expect(await code { _ = try await cluster.features(0).snapshots.create(request) } == nil)
                }
                isDone.store(true, ordering: .relaxed)
            }
        }
    }

    @Test("A key that changes between the most snapshots stays writable and readable (S10)", .slow)
    func bounds() throws {
        try TestCluster.runWithSnapshots { cluster in
            var snapshots: [Snapshot] = []
            for number in 0..<Limit.snapshots {
                try await cluster.put(["a": Limit.versionedInlineBytes - number])
                snapshots.append(try await cluster.snapshot())
            }
            #expect(await code { try await cluster.snapshot() } == .snapshotConflict)
            let protected = SnapshotRequest(of: photos, name: nil, isProtected: true)
            let kept = try await cluster.features(0).snapshots.create(protected).snapshot
            #expect(
                await code {
                    try await cluster.features(0).snapshots.delete(kept.version, of: photos, asAdministrator: false)
                } == .snapshotProtected
            )
            try await cluster[1].delete(object("a"))
            #expect(try await cluster.sizes(in: snapshots[7]) == ["a": Limit.versionedInlineBytes - 7])
        }
    }

    @Test("An upload continues across a snapshot, and is no part of it")
    func upload() throws {
        try TestCluster.runWithSnapshots { cluster in
            try await cluster.put(["a": 1])
            let upload = try await cluster[1].createUpload(object("a"))
            let part = try await cluster[1].put(1, of: upload, content(30_000))
            let snapshot = try await cluster.snapshot()
            _ = try await cluster[1].complete(upload, [part])
            #expect(try await cluster.sizes() == ["a": 30_000])
            #expect(try await cluster.sizes(in: snapshot) == ["a": 1])
        }
    }
}
