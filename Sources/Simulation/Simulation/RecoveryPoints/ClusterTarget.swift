import Coordinator
import NIOCore
import Node
import ObjectStore
import Replication
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization

/// The way to a second simulated cluster: it is slow, loses answers, and delivers requests late.
///
/// It does what the gateway of that cluster would do with each request.
final class ClusterTarget: TargetConnector {
    typealias Request = @Sendable (Coordinator) async throws -> Void

    /// What the stories make of the writes of some keys.
    struct Treatment {
        var refused: Set<ObjectKey> = []
        var slow: Set<ObjectKey> = []
        /// The next write of this key fails, and is kept as ``captured``.
        var captures: ObjectKey?
        var captured: Request?
    }

    struct Observer {
        weak var client: PointClient?
    }

    static let remote = "site-with-points"

    let cluster: Cluster
    let hasFaults = Atomic(true)
    let treatment = Mutex(Treatment())
    /// The client sees each request for a point.
    let observer = Mutex(Observer())
    /// The connector of all other remotes.
    private let others: any TargetConnector

    init(_ cluster: Cluster, others: any TargetConnector) {
        self.cluster = cluster
        self.others = others
    }

    func open(
        _ target: ReplicationTarget,
        at remote: RemoteRecord,
        throttle: UploadThrottle?
    ) async throws(RemoteError) -> any TargetStore {
        guard target.remote == Self.remote else {
            return try await self.others.open(target, at: remote, throttle: throttle)
        }
        let bucket = try await self.call { try await $0.bucket(PointClient.bucket) }
        guard let source = bucket.settings.acceptedSource else {
            throw RemoteError(.sourceDenied, PointTarget.promotedMessage)
        }
        var profile = TargetProfile()
        profile.isTriolet = true
        profile.keepsVersions = bucket.settings.versioning == .enabled
        profile.identity = source.identity(of: bucket.id)
        profile.points = PointProfile(of: bucket)
        return Store(profile: profile, target: self)
    }

    /// Sends a request that changes something; one in twenty arrives seconds after its failure.
    fileprivate func send(_ request: @escaping Request) async throws(RemoteError) {
        guard self.fate() == 0 else { return try await self.call(request) }
        let simulator = self.cluster.simulator
        let delay = UInt64(simulator.draw { $0.number(in: 100...6_000) }) * 1_000_000
        simulator.environment().background.run {
            await simulator.sleep(nanoseconds: delay)
            // The stories expect a quiet link.
            if self.hasFaults.load(ordering: .relaxed) { try? await self.call(request) }
        }
        throw RemoteError(.sourceUnavailable, "the request has timed out")
    }

    fileprivate func call<Value: Sendable>(
        _ work: @escaping @Sendable (Coordinator) async throws -> Value
    ) async throws(RemoteError) -> Value {
        try await self.travel()
        let result = await self.cluster.attempt("points: a request of the source", work)
        try await self.travel()
        switch result {
        case .success(let value): return value
        case .failure(let error) where [.preconditionFailed, .objectNotFound].contains(error.code):
            throw RemoteError(.targetChanged, "\(error)")
        case .failure(let error) where [.snapshotConflict, .replicaOnly].contains(error.code):
            throw RemoteError(.sourceDenied, "\(error)")
        case .failure(let error): throw RemoteError(.sourceUnavailable, "\(error)")
        case nil: throw RemoteError(.sourceUnavailable, "the node is down")
        }
    }

    private func fate() -> Int {
        self.hasFaults.load(ordering: .relaxed) ? self.cluster.simulator.draw { $0.number(in: 0...19) } : 19
    }

    private func travel() async throws(RemoteError) {
        let isLost = self.fate() == 0 && self.fate() < 5
        await self.cluster.simulator.sleep(nanoseconds: UInt64(1 + self.fate()) * 1_000_000)
        if isLost { throw RemoteError(.sourceUnavailable, "the connection is lost") }
    }
}

/// The target after one probe.
private struct Store: TargetStore {
    let profile: TargetProfile
    let target: ClusterTarget

    private static func object(_ name: RemoteCopyName) -> ObjectName {
        var bucket = BucketReference(PointClient.bucket, id: nil)
        bucket.ticket = name.ticket
        return ObjectName(bucket, name.key)
    }

    func find(_ name: RemoteCopyName, version: String?) async throws -> TargetObject {
        try await self.target.call { coordinator in
            guard let version = try await coordinator.newestVersion(of: Self.object(name)) else {
                return TargetObject(name, state: .empty)
            }
            guard !version.isMarker else { return TargetObject(name, state: .deleted) }
            guard let mark = version.replica else { return TargetObject(name, state: .unmarked) }
            let object = RemoteObject(etag: version.etag, size: version.size, modified: version.lastModified)
            var found = TargetObject(name, state: .replica(mark), object: object)
            found.mayHaveTags = !version.tags.isEmpty
            return found
        }
    }

    /// No story edits an old version.
    func versions(of name: RemoteCopyName) -> [RemoteVersion] { [] }

    func put(
        _ version: Version,
        content: any ObjectHandle,
        twin: TargetObject?,
        replacing old: TargetObject
    ) async throws {
        var body = ByteBuffer()
        let reader = content.read(0..<version.size)
        while let buffer = try await reader.next() { body.writeImmutableBuffer(buffer) }
        let replica = RemoteCopyAttributes(of: version, source: old.name.source, replacing: old.mark)
        var request = PutRequest(
            name: Self.object(old.name),
            metadata: version.metadata,
            condition: replica.condition,
            announcedBytes: version.size
        )
        request.attributes.tags = version.tags
        request.replica = replica
        let simulator = self.target.cluster.simulator
        let write: ClusterTarget.Request = { [request, body] in
            _ = try await $0.put(request, body: PiecewiseBody(body, simulator, pauseMicroseconds: 0))
        }
        let key = old.name.key
        let (isSlow, isRefused, isCaptured) = self.target.treatment.withLock { treatment in
            let isCaptured = treatment.captures == key
            if isCaptured {
                treatment.captures = nil
                treatment.captured = write
            }
            return (treatment.slow.contains(key), treatment.refused.contains(key), isCaptured)
        }
        if isSlow { await simulator.sleep(nanoseconds: 4_000_000_000) }
        if isRefused { throw RemoteError(.sourceDenied, "403 QuotaExceeded") }
        if isCaptured { throw RemoteError(.sourceUnavailable, "the request has timed out") }
        try await self.target.send(write)
    }

    func update(_ replica: TargetObject, to version: Version, keepsEdits: Bool) async throws {
        let name = Self.object(replica.name)
        try await self.target.send { coordinator in
            guard let present = try await coordinator.newestVersion(of: name), present.replica == replica.mark else {
                throw ClusterError(.preconditionFailed)
            }
            guard present.tags != version.tags else { return }
            _ = try await coordinator.edit(name, nil, .tags(version.tags), ifStill: present.id)
        }
    }

    func delete(_ replica: TargetObject, at time: HybridTime) async throws {
        let marker = Version(marker: .unstored, isNull: false, modified: time, access: ACL())
        let attributes = RemoteCopyAttributes(of: marker, source: replica.name.source, replacing: replica.mark)
        var request = DeleteRequest(name: Self.object(replica.name), condition: attributes.condition)
        request.replica = attributes
        try await self.target.send { [request] in _ = try await $0.delete(request) }
    }

    func keys(
        of bucket: String,
        after position: ObjectKey?,
        limit: Int
    ) async throws -> (keys: [ObjectKey], isTruncated: Bool) {
        let request = ListRequest(bucket: PointClient.bucket, after: position?.bytes, limit: limit)
        let page = try await self.target.call { try await $0.list(request) }
        var keys: [ObjectKey] = []
        for case .object(let key, _) in page.entries { keys.append(key) }
        return (keys, page.next != nil)
    }

    func perform(_ request: RoundRequest, in bucket: String) async throws {
        let client = request.step == .point ? self.target.observer.withLock { $0.client } : nil
        try await client?.expect(request)
        try await self.target.send {
            let snapshots = self.target.cluster.features(of: $0).snapshots
            try await snapshots.perform(request, in: BucketReference(PointClient.bucket, id: nil))
        }
        await client?.checkPoints()
    }
}
