import Coordinator
import NIOCore
import ObjectStore
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization

/// Writes to a bucket while it gets snapshots, rollbacks and forks, and checks all that it reads.
///
/// Each snapshot must be a consistent cut of the writes, and never change. In half of the runs the bucket keeps
/// versions; in the others an object is renamed back and forth.
final class SnapshotClient: Sendable {
    /// The ETags of all objects of a bucket or a snapshot.
    typealias View = [ObjectKey: String]

    /// A snapshot whose creation was acknowledged.
    struct Taken: Sendable {
        let snapshot: Snapshot
        /// From the start of its creation to the end.
        let window: ClosedRange<UInt64>
        /// What its first list and the first read of each key have returned.
        var view: View?
        var tags: [ObjectKey: [Tag]] = [:]
        /// Whether a deletion was sent, whatever its outcome.
        var isDeleted = false
    }

    struct State: Sendable {
        var writes = WriteHistory()
        var taken: [Taken] = []
        /// The forks that are complete, with what they must have.
        var forks: [(name: BucketName, view: View)] = []
        var forksStarted = 0
        var bodies = 0
        /// The windows of all acknowledged writes to ``SnapshotClient/restoredKeys``.
        var acknowledged: [ClosedRange<UInt64>] = []
    }

    /// The bucket with the snapshots, and its forks.
    static let buckets = ["snapped", "snapped-fork-1", "snapped-fork-2"].compactMap(BucketName.init)
    /// Rollbacks restore these, with their prefix.
    static let restoredKeys = (0..<4).compactMap { ObjectKey("k/\($0)") }
    /// The tags of these are edited, so that several revisions have one version.
    static let editedKeys = (0..<2).compactMap { ObjectKey("e/\($0)") }
    /// One object has either of these names.
    static let renamedKeys = ["r/a", "r/b"].compactMap { ObjectKey($0) }
    static let keys = restoredKeys + editedKeys + renamedKeys

    let cluster: Cluster
    let history: History
    let scenario: Scenario
    let state = Mutex(State())

    init(_ cluster: Cluster, history: History, scenario: Scenario) {
        self.cluster = cluster
        self.history = history
        self.scenario = scenario
    }

    var simulator: Simulator { self.cluster.simulator }
    var bucket: BucketName { Self.buckets[0] }
    var renames: Bool { self.scenario.seed % 4 < 2 }

    /// - Returns: whether the bucket, and the object that is renamed, exist afterwards.
    func createBucket() async -> Bool {
        let settings = BucketSettings(versioning: self.renames ? .never : .enabled)
        let result = await self.cluster.execute("create \(self.bucket)") { coordinator throws(ClusterError) in
            try await coordinator.createBucket(self.bucket, settings: self.cluster.subscribing(settings))
        }
        if case .failure(let error)? = result, error.code != .bucketAlreadyOwned { return false }
        guard result != nil else { return false }
        return self.renames ? await self.put(Self.renamedKeys[0]) : true
    }

    /// Runs all clients until `end`, in virtual nanoseconds.
    func run(until end: UInt64) async {
        _ = await self.simulator.environment().background.map(Array(0..<7), width: 7) { role in
            while self.simulator.nanoseconds < end {
                let pause = self.simulator.draw {
                    $0.number(in: 1...(role == 0 ? 150_000 : 100_000))
                }
                await self.simulator.sleep(nanoseconds: UInt64(pause) * 1_000)
                switch role {
                case 0: await self.takeSnapshot()
                case 1: await self.useSnapshot()
                case 2: await self.restore(until: end)
                case 3 where self.renames: await self.rename()
                default: await self.write()
                }
            }
        }
    }

    // MARK: - The bucket

    private func write() async {
        let (key, kind) = self.simulator.draw {
            ($0.pick(Self.restoredKeys + Self.editedKeys), $0.number(in: 0...9))
        }
        let name = ObjectName(self.bucket, key)
        switch kind {
        case 0...1: await self.read(key)
        case 2:
            await self.record(nil, at: key, "delete \(name)") { coordinator throws(ClusterError) in
                try await coordinator.delete(DeleteRequest(name: name))
            }
        case 3...7 where Self.editedKeys.contains(key):
            let tags = [Tag(key: "at", value: "\(self.simulator.nanoseconds)")]
            _ = await self.cluster.execute("tag \(name)") { coordinator throws(ClusterError) in
                try await coordinator.edit(name, nil, .tags(tags), ifStill: nil)
            }
        case 3 where !self.renames: await self.deleteOldVersion()
        default: await self.put(key)
        }
    }

    /// Writes a body that no other write has; two in three are in a chunk.
    @discardableResult
    func put(_ key: ObjectKey) async -> Bool {
        let number = self.state.withLock { state in
            state.bodies += 1
            return state.bodies
        }
        let body = BodyOracle(seed: self.scenario.seed).body(
            of: number,
            bytes: number % 3 == 0 ? 100 : Limit.inlineBytes + 1
        )
        let request = PutRequest(
            name: ObjectName(self.bucket, key),
            metadata: ObjectMetadata(),
            announcedBytes: UInt64(body.readableBytes)
        )
        // A slow body keeps the generation that its request has read first.
        let pause =
            self.simulator.draw { $0.chance(permille: self.scenario.slowBodyPermille) }
            ? self.scenario.slowBodyMicroseconds : 0
        return await self.record(BodyOracle.etag(of: body), at: key, "put \(request.name)") {
            coordinator throws(ClusterError) in
            _ = try await coordinator.put(request, body: PiecewiseBody(body, self.simulator, pauseMicroseconds: pause))
        }
    }

    /// Executes a write, and records its times.
    ///
    /// - Returns: whether it was acknowledged.
    @discardableResult
    private func record(
        _ value: String?,
        at key: ObjectKey,
        _ what: String,
        _ write: @escaping @Sendable (Coordinator) async throws(ClusterError) -> Void
    ) async -> Bool {
        let start = self.simulator.nanoseconds
        let index = self.state.withLock {
            $0.writes.begin(.init(value: value, start: start), of: key)
        }
        let isRestored = Self.restoredKeys.contains(key)
        let result = await self.cluster.execute("\(what): \(value ?? "-")", write)
        if case .failure(let error)? = result, error.code == .rollbackInProgress {
            if !isRestored { self.report("\(what) is refused, but no rollback covers it") }
            self.state.withLock { $0.writes.update(index, of: key) { $0.isVoid = true } }
            return false
        }
        if case .failure(let error)? = result, self.scenario.expectsNoFailure {
            self.report("\(what) has failed without a fault: \(error)")
        }
        guard case .success? = result else { return false }
        let now = self.simulator.nanoseconds
        self.state.withLock {
            if isRestored { $0.acknowledged.append(start...now) }
            $0.writes.update(index, of: key) {
                $0.ordered = now
                $0.done = now
            }
        }
        return true
    }

    /// Deletes a version that is not the newest one of its key, and so never becomes that.
    private func deleteOldVersion() async {
        let draw = self.simulator.draw { $0.number(in: 0...1_000) }
        _ = await self.cluster.execute("delete an old version") { coordinator throws(ClusterError) in
            let page = try await coordinator.listVersions(ListVersionsRequest(bucket: self.bucket, limit: 100))
            var old: [ListedVersion] = []
            for case .version(let version) in page.entries where !version.isLatest {
                old.append(version)
            }
            guard !old.isEmpty else { return }
            let version = old[draw % old.count]
            try await coordinator.delete(
                DeleteRequest(name: ObjectName(self.bucket, version.key), version: version.name)
            )
        }
    }

    private func rename() async {
        let keys = self.simulator.draw { $0.chance(permille: 500) } ? Self.renamedKeys : Self.renamedKeys.reversed()
        _ = await self.cluster.execute("rename \(keys[0])") { coordinator throws(ClusterError) in
            try await coordinator.rename(RenameRequest(keys[0], to: keys[1], in: self.bucket))
        }
    }

    /// Reads a key of the bucket itself.
    ///
    /// - Returns: false if that fails.
    @discardableResult
    func read(_ key: ObjectKey) async -> Bool {
        let start = self.simulator.nanoseconds
        guard case .success(let found)? = await self.get(ObjectName(self.bucket, key)) else { return false }
        if !self.state.withLock({
            $0.writes.allows([(key, found?.etag)], during: start...self.simulator.nanoseconds)
        }) {
            self.report("\(key) has \(found?.etag ?? "nothing"), which was not current")
        }
        return true
    }

    /// Reads an object and checks its bytes; the value is nil if there is none.
    func get(_ name: ObjectName) async -> Result<ObjectSummary?, ClusterError>? {
        await self.cluster.execute("get \(name) at \(name.snapshot ?? 0)") { coordinator throws(ClusterError) in
            let object: any ObjectHandle
            do throws(ClusterError) { object = try await coordinator.open(name) } catch {
                guard error.code == .objectNotFound else { throw error }
                return nil
            }
            let reader = object.read(0..<object.summary.size)
            var body = ByteBuffer()
            while let piece = try await reader.next() { body.writeImmutableBuffer(piece) }
            if BodyOracle.etag(of: body) != object.summary.etag {
                self.report("\(name) has other bytes")
            }
            return object.summary
        }
    }

    func list(_ bucket: BucketName, at snapshot: UInt64? = nil) async -> Result<View, ClusterError>? {
        await self.cluster.execute("list \(bucket) at \(snapshot ?? 0)") { coordinator throws(ClusterError) in
            var request = ListRequest(bucket: bucket, limit: 5)
            var view = View()
            request.snapshot = snapshot
            repeat {
                let page = try await coordinator.list(request)
                for case .object(let key, let object) in page.entries { view[key] = object.etag }
                request.after = page.next
            } while request.after != nil
            return view
        }
    }

    func report(_ problem: String) { self.history.report(Violation(.wrongSnapshot, problem)) }
}
