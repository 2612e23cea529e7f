import Coordinator
import Jobs
import Maintenance
import Membership
import MetadataClient
import NIOCore
import Node
import ObjectStore
import Runtime
import Snapshots
import StoreModel
import Testing

extension TestCluster {
    /// Runs a test on a cluster that can have snapshots, and whose nodes run jobs.
    static func runWithSnapshots(
        countsRoundTrips: Bool = false,
        _ body: @escaping @Sendable (TestCluster) async throws -> Void
    ) throws {
        try Self.run(
            countsRoundTrips: countsRoundTrips,
            features: { $0.jobs.pageEntries = 10 },
            { cluster in
                for node in cluster.nodes {
                    await node.coordinator.membership.raiseFormat()
                    guard !countsRoundTrips else { continue }
                    node.start([node.composed.features.jobWorker(authority: AllPermissions())])
                }
                try await body(cluster)
            }
        )
    }

    @discardableResult
    func snapshot(_ name: String? = nil, at index: Int = 0) async throws -> Snapshot {
        let request = SnapshotRequest(of: photos, name: name.flatMap(SnapshotName.init))
        return try await self.features(index).snapshots.create(request).snapshot
    }

    func delete(_ snapshot: Snapshot) async throws {
        try await self.features(1).snapshots.delete(snapshot.version, of: photos, asAdministrator: true)
    }

    /// The sizes of all objects of a bucket or a snapshot, by key; each object is also read.
    func sizes(of name: BucketName = photos, in snapshot: Snapshot? = nil) async throws -> [String: Int] {
        var request = ListRequest(bucket: name)
        request.snapshot = snapshot?.generation
        var sizes: [String: Int] = [:]
        for case .object(let key, let object) in try await self[1].list(request).entries {
            let read = try await self[2].get(ObjectName(name, key, snapshot: snapshot?.generation))
            #expect(read.readableBytes == object.size)
            sizes["\(key)"] = read.readableBytes
        }
        return sizes
    }

    /// Stores objects of these sizes.
    func put(_ sizes: KeyValuePairs<String, Int>) async throws {
        for (key, size) in sizes {
            try await self[0].put(object(key), content(size, seed: UInt64(size)))
        }
    }

    func enableObjectLock() async throws {
        try await self[0].set(.versioning(.enabled), of: photos)
        try await self[0].set(.document(.objectLock, LockConfiguration(nil).encoded), of: photos)
    }

    /// Gives the root user a quota, and lets all nodes measure its sizes.
    func limitOwner(bytes: UInt64) async throws {
        #expect(try await self[0].metadata.set(Quota(of: .user(""), bytes: bytes)))
        await self.wait()
        for node in self.nodes { try await node.coordinator.metadata.measureQuotas() }
    }

    /// Starts the pruners of all nodes, and collects what they release.
    func prune() async {
        for node in self.nodes {
            node.start(node.coordinator.maintenance.workers.filter { $0.name == "prune-revisions" })
        }
        await self.collectAll()
        await self.collectAll()
    }

    /// Waits for the end of a job.
    @discardableResult
    func end(of started: JobRecord, as state: JobRecord.State = .done) async throws -> JobRecord {
        var job = started
        for _ in 0..<600 where job.state.isActive {
            await self.wait(.seconds(1))
            job = try await self.features(1).jobs.jobs().first { $0.id == started.id } ?? job
        }
        await self.wait(.seconds(1))
        #expect(job.state == state)
        return job
    }

    /// Starts a rollback of all keys with a prefix.
    func rollBack(
        _ prefix: String = "",
        to snapshot: Snapshot,
        keepsUndo: Bool = true
    ) async throws -> (job: JobRecord, undo: Snapshot?) {
        try await self.features(0).snapshots.rollBack(
            try #require(KeyPrefix(prefix, in: photos)),
            to: snapshot.version,
            keepsUndo: keepsUndo
        )
    }
}
