import Coordinator
import NIOCore
import ObjectStore
import PeerProtocol
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Synchronization

/// The client of a ``Drill``: writes into a bucket of its own, and reads all buckets.
final class DrillClient: Sendable {
    /// One version of any bucket.
    struct Stored: Sendable {
        let name: ObjectName
        let version: VersionName?
    }

    private struct State {
        var keys = 0
        /// The content of each key that was written with success.
        var contents: [ObjectName: ByteBuffer] = [:]
        /// The open uploads, oldest first, each with its acknowledged parts.
        var uploads: [(name: UploadName, parts: [PartClaim], content: ByteBuffer)] = []
    }

    static let bucket = DrillClient.name("-").bucket.name
    /// Attempts of one request, 300 ms apart: the first ones may still go to failed nodes.
    private static let attemptsMax = 8
    /// The versions of one bucket that are read after each failure.
    private static let versionsMax = 40
    private static let bodyBytes = 300_000

    private let cluster: Cluster
    private let history: History
    private let hasLongTransfers: Bool
    private let oracle: BodyOracle
    private let state = Mutex(State())

    init(_ cluster: Cluster, history: History, scenario: Scenario) {
        self.cluster = cluster
        self.history = history
        self.hasLongTransfers = scenario.hasLongTransfers
        self.oracle = BodyOracle(seed: scenario.seed)
    }

    private var simulator: Simulator { self.cluster.simulator }

    private static func name(_ key: String) -> ObjectName {
        guard let bucket = BucketName("drill"), let key = ObjectKey(key) else {
            preconditionFailure("The names of the simulation are valid.")
        }
        return ObjectName(bucket, key)
    }

    private func newObject(bytes: Int = bodyBytes) -> (name: ObjectName, content: ByteBuffer) {
        let number = self.state.withLock { state in
            state.keys += 1
            return state.keys
        }
        return (Self.name("\(number)"), self.oracle.body(of: number, bytes: bytes))
    }

    /// Repeats a request through random nodes until it succeeds or fails with one of `finalErrors`.
    private func execute<Value: Sendable>(
        through members: [Member]? = nil,
        finalErrors: [ClusterError.Code] = [],
        _ request: @escaping @Sendable (Coordinator) async throws(ClusterError) -> Value
    ) async -> Result<Value, ClusterError> {
        var result = Result<Value, ClusterError>.failure(ClusterError(.notReady))
        for attempt in 0..<Self.attemptsMax {
            if attempt > 0 { await self.simulator.sleep(nanoseconds: 300_000_000) }
            let member = self.simulator.draw {
                $0.pick(members ?? self.cluster.members.filter(\.isMember))
            }
            guard let coordinator = member.coordinator else { continue }
            let reply = await member.machine.perform {
                await outcome { () throws(ClusterError) in try await request(coordinator) }
            }
            result = reply ?? result
            if case .failure(let error) = result, !finalErrors.contains(error.code) { continue }
            break
        }
        return result
    }

    // MARK: - Writes

    /// - Returns: whether the bucket exists afterwards.
    func createBucket() async -> Bool {
        let result = await self.execute(finalErrors: [.bucketAlreadyOwned]) { coordinator throws(ClusterError) in
            try await coordinator.createBucket(Self.bucket, settings: self.cluster.subscribing())
        }
        guard case .failure(let error) = result else { return true }
        return error.code == .bucketAlreadyOwned
    }

    private static func request(_ name: ObjectName, _ content: ByteBuffer) -> PutRequest {
        PutRequest(name: name, metadata: ObjectMetadata(), announcedBytes: UInt64(content.readableBytes))
    }

    /// - Returns: whether the write was acknowledged.
    @discardableResult
    private func put(_ name: ObjectName, _ content: ByteBuffer) async -> Bool {
        let result = await self.execute { coordinator throws(ClusterError) in
            let body = PiecewiseBody(content, self.simulator, pauseMicroseconds: 0)
            _ = try await coordinator.put(Self.request(name, content), body: body)
        }
        guard case .success = result else { return false }
        self.state.withLock { $0.contents[name] = content }
        return true
    }

    /// Writes some objects and the parts of an upload, and then runs `fault`.
    ///
    /// With long transfers one more body is half way during the fault, and ends two seconds later.
    func write(during fault: @escaping @Sendable () async -> Void = {}) async {
        for _ in 0..<3 {
            let (name, content) = self.newObject()
            await self.put(name, content)
        }
        guard self.hasLongTransfers else { return await fault() }
        await self.openUpload()
        let (name, content) = self.newObject(bytes: 4 * Self.bodyBytes)
        let mayEnd = AsyncPromise<Void>()
        let put = self.simulator.environment().background.run {
            let body = HaltingBody(content, bytesAfterHalt: 1_000) {
                await mayEnd.value
            }
            let result = await self.cluster.execute("put \(name) slowly") { coordinator throws(ClusterError) in
                _ = try await coordinator.put(Self.request(name, content), body: body)
            }
            guard case .success? = result else {
                // A write of unknown outcome could otherwise take effect after the last deletion.
                await self.put(name, content)
                return
            }
            self.state.withLock { $0.contents[name] = content }
        }
        await self.simulator.sleep(nanoseconds: 200_000_000)
        await fault()
        await self.simulator.sleep(nanoseconds: 2_000_000_000)
        mayEnd.fulfil(())
        await put?.value
    }

    private func openUpload() async {
        let (name, content) = self.newObject()
        let created = await self.execute { coordinator throws(ClusterError) in
            try await coordinator.createUpload(CreateUploadRequest(name: name, metadata: ObjectMetadata()))
        }
        guard case .success(let upload) = created, let number = PartNumber(1) else { return }
        let request = PutPartRequest(upload: UploadName(name, upload.id), number: number)
        let stored = await self.execute { coordinator throws(ClusterError) in
            let body = PiecewiseBody(content, self.simulator, pauseMicroseconds: 0)
            return try await coordinator.putPart(request, body: body)
        }
        guard case .success(let part) = stored else { return }
        self.state.withLock {
            $0.uploads.append((request.upload, [PartClaim(number, etag: part.etag)], content))
        }
    }

    /// Completes the open uploads, except for the newest `keeping` if there are more.
    ///
    /// - Returns: the new objects.
    @discardableResult
    func completeUploads(through members: [Member], keeping: Int = 0) async -> [Stored] {
        let uploads = self.state.withLock { state in
            let count = state.uploads.count - (state.uploads.count > keeping ? keeping : 0)
            defer { state.uploads.removeFirst(count) }
            return state.uploads.prefix(count)
        }
        var completed: [Stored] = []
        for (name, parts, content) in uploads {
            let result = await self.execute(through: members) { coordinator throws(ClusterError) in
                try await coordinator.completeUpload(CompleteUploadRequest(upload: name, parts: parts))
            }
            guard case .success(.completed) = result else {
                self.history.report(Violation(.wrongStatus, "\(name) is not completed: \(result)"))
                continue
            }
            self.state.withLock { $0.contents[name.object] = content }
            completed.append(Stored(name: name.object, version: nil))
        }
        return completed
    }

    /// Cuts a node off while it has the promises for some writes, so that it alone accepts them.
    func writeAlone(at member: Member) async {
        guard let coordinator = member.coordinator else { return }
        let mayEnd = AsyncPromise<Void>()
        for _ in 0..<4 {
            let (name, content) = self.newObject(bytes: 1_000)
            member.machine.environment.background.run {
                let body = HaltingBody(content, bytesAfterHalt: 1) { await mayEnd.value }
                // The outcome is unknown.
                _ = try? await coordinator.put(Self.request(name, content), body: body)
            }
        }
        await self.simulator.sleep(nanoseconds: 100_000_000)
        for other in self.cluster.members where other !== member {
            self.cluster.network.cut(from: member.machine, to: other.machine)
        }
        mayEnd.fulfil(())
        await self.simulator.sleep(nanoseconds: 100_000_000)
    }

    /// Deletes the objects and the uploads of the bucket.
    func deleteAll() async {
        let uploads = await self.execute { coordinator throws(ClusterError) in
            try await coordinator.listUploads(ListUploadsRequest(bucket: Self.bucket))
        }
        for case .upload(let key, let upload) in (try? uploads.get().entries) ?? [] {
            _ = await self.execute(finalErrors: [.uploadNotFound]) { coordinator throws(ClusterError) in
                try await coordinator.abortUpload(UploadName(ObjectName(Self.bucket, key), upload.id))
            }
        }
        for stored in await self.versions(in: Self.bucket, limit: Limit.listEntries) {
            _ = await self.execute { coordinator throws(ClusterError) in
                try await coordinator.delete(stored.name, condition: .none)
            }
        }
    }

    // MARK: - Reads

    /// Versions with content of all buckets.
    func versions() async -> [Stored] {
        let buckets = await self.execute { coordinator throws(ClusterError) in
            try await coordinator.buckets()
        }
        var versions = self.state.withLock { $0.contents.keys }.sorted { $0.key < $1.key }.map {
            Stored(name: $0, version: nil)
        }
        for bucket in (try? buckets.get()) ?? [] where bucket.name != Self.bucket {
            versions += await self.versions(in: bucket.name, limit: Self.versionsMax)
        }
        return versions
    }

    private func versions(in bucket: BucketName, limit: Int) async -> [Stored] {
        let page = await self.execute { coordinator throws(ClusterError) in
            try await coordinator.listVersions(ListVersionsRequest(bucket: bucket, limit: limit))
        }
        return ((try? page.get().entries) ?? []).compactMap { entry in
            guard case .version(let version) = entry, !version.isMarker else { return nil }
            return Stored(name: ObjectName(bucket, version.key), version: version.name)
        }
    }

    /// Reads the versions, and reports those that fail; `after` ends the text of the report.
    func read(_ versions: [Stored], through members: [Member], after: String) async {
        // Lifecycle rules and jobs of other buckets go on deleting.
        let deleted: [ClusterError.Code] = [
            .objectNotFound, .versionNotFound, .versionGone, .versionIsMarker, .bucketNotFound,
        ]
        for stored in versions {
            let expected = self.state.withLock { $0.contents[stored.name] }
            let result = await self.execute(through: members, finalErrors: deleted) {
                coordinator throws(ClusterError) in
                let handle = try await coordinator.open(stored.name, version: stored.version)
                let reader = handle.read(0..<handle.summary.size)
                var content = ByteBuffer()
                while var piece = try await reader.next() { content.writeBuffer(&piece) }
                return content
            }
            switch result {
            case .success(let content) where content != expected ?? content:
                self.history.report(Violation(.wrongBytes, "\(stored.name)\(after)"))
            case .failure(let error) where expected != nil || !deleted.contains(error.code):
                return self.history.report(Violation(.wrongStatus, "\(stored.name) is unreadable\(after): \(error)"))
            case .success, .failure: break
            }
        }
    }

    /// Reads the objects that were written last through one node, and reports a slow read.
    func readNewest(through member: Member, within limit: Duration) async {
        let names = self.state.withLock { state in
            (max(1, state.keys - 4)...max(1, state.keys)).map { Self.name("\($0)") }.filter {
                state.contents[$0]?.readableBytes == Self.bodyBytes
            }
        }
        for name in names {
            // Each hedge waits for two round trips as the node has measured them. Its only probe since a restart may
            // have met a clogged link.
            let nodes = self.cluster.members.compactMap { $0.node?.id }
            let roundTrip = member.node?.roundTrips.longest(to: nodes) ?? .zero
            let start = self.simulator.nanoseconds
            await self.read([Stored(name: name, version: nil)], through: [member], after: "")
            let duration = Duration.nanoseconds(self.simulator.nanoseconds - start)
            guard duration > limit + roundTrip * 4 else { continue }
            return self.history.report(Violation(.noProgress, "\(member.name) takes \(duration) to read \(name)"))
        }
    }

    /// Downloads an object that is replaced at once, for many times the grace of its garbage.
    func downloadSlowly() async {
        let (name, content) = self.newObject(bytes: 4 * Self.bodyBytes)
        guard await self.put(name, content) else { return }
        let result = await self.cluster.execute("download \(name) slowly") { coordinator throws(ClusterError) in
            let reader = try await coordinator.open(name).read(0..<UInt64(content.readableBytes))
            var received = try await reader.next() ?? ByteBuffer()
            await self.put(name, ByteBuffer(repeating: 1, count: 10))
            while var piece = try await reader.next() {
                received.writeBuffer(&piece)
                await self.simulator.sleep(nanoseconds: 1_200_000_000)
            }
            return received == content
        }
        guard let result, (try? result.get()) != true else { return }
        self.history.report(Violation(.brokenDownload, "\(name): \(result)"))
    }

    /// Checks that a lifecycle rule expires new objects within a few of its days.
    func checkExpiry() async {
        let names = (1...8).map { _ in
            ExpiryClient.name("drill-\(self.newObject(bytes: 0).name.key)")
        }
        let content = ByteBuffer(repeating: 7, count: 1_000)
        for name in names {
            _ = await self.execute { coordinator throws(ClusterError) in
                let body = PiecewiseBody(content, self.simulator, pauseMicroseconds: 0)
                _ = try await coordinator.put(Self.request(name, content), body: body)
            }
        }
        // Clocks differ by up to 10 s.
        var left = names
        for _ in 0..<20 where !left.isEmpty {
            await self.simulator.sleep(nanoseconds: 1_000_000_000)
            var existing: [ObjectName] = []
            for name in left {
                let result = await self.execute(finalErrors: [.objectNotFound]) { coordinator throws(ClusterError) in
                    _ = try await coordinator.open(name)
                }
                if case .success = result { existing.append(name) }
            }
            left = existing
        }
        guard let name = left.first else { return }
        self.history.report(Violation(.leak, "\(name) does not expire while a node is full"))
    }
}

/// A request body that halts before its last bytes, until a closure returns.
private final class HaltingBody: BodySource {
    private let left: Mutex<ByteBuffer>
    private let bytesAfterHalt: Int
    private let halt: @Sendable () async -> Void

    init(_ body: ByteBuffer, bytesAfterHalt: Int, halt: @escaping @Sendable () async -> Void) {
        self.left = Mutex(body)
        self.bytesAfterHalt = bytesAfterHalt
        self.halt = halt
    }

    func next() async throws -> ByteBuffer? {
        let count = self.left.withLock { $0.readableBytes }
        guard count > 0 else { return nil }
        if count == self.bytesAfterHalt { await self.halt() }
        let length = count > self.bytesAfterHalt ? count - self.bytesAfterHalt : count
        return self.left.withLock { $0.readSlice(length: min(length, 64 << 10)) }
    }
}
