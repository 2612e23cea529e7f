import Cryptography
import NIOCore
package import ObjectStore
package import Replication
import SimulatedRuntime
package import StoreModel
import Synchronization

/// The second site of a run: it is down for seconds, is slow, and loses answers.
///
/// As a Triolet it checks all conditions, and as another store none.
package final class SimulatedTarget: TargetConnector, TargetStore {
    /// One write; the log of a key keeps all of them, also if the target has no versions.
    struct Entry: Sendable {
        let state: TargetState
        var version: Version?
        /// The version with the tags and the lock of each update.
        var edits: [Version] = []
        var md5: [UInt8] = []
        /// In virtual nanoseconds.
        var arrived: UInt64 = 0
    }

    static let remote = "site2"

    package var profile: TargetProfile { self.present.withLock { $0 } }
    let hasFaults = Atomic(true)
    let isDown = Atomic(false)
    /// The keys that have got a copy of other content.
    let wrongCopies = Mutex<[ObjectKey]>([])
    /// The next read of this key fails.
    let failsOnce = Mutex<RemoteCopyName?>(nil)
    /// The target refuses to store these keys, and versions with these ETags.
    let refused = Mutex<(names: Set<RemoteCopyName>, etags: Set<String>)>(([], []))
    /// The ids of the buckets whose keys the checks name.
    let ids = Mutex<[BucketName: BucketID]>([:])
    private let present: Mutex<TargetProfile>
    private let simulator: Simulator
    private let logs = Mutex<[RemoteCopyName: [Entry]]>([:])

    init(_ simulator: Simulator, isTriolet: Bool, keepsVersions: Bool) {
        var profile = TargetProfile()
        profile.isTriolet = isTriolet
        profile.keepsVersions = keepsVersions
        profile.hasObjectLock = true
        self.present = Mutex(profile)
        self.simulator = simulator
    }

    /// All buckets share one target, whose keys differ by their source; clients may delete them.
    package static var rules: ReplicationSettings {
        var rules = ReplicationSettings(
            to: ReplicationTarget(remote: Self.remote, bucket: "replicas"),
            allowsDeletions: true,
            isDelegated: true,
            at: HybridTime(microseconds: 0)
        )
        rules.scope = .originals
        rules.rules = [ReplicationRule(id: "all")]
        rules.rules[0].passesDeletions = true
        return rules
    }

    func name(of object: ObjectName) -> RemoteCopyName {
        let id = self.ids.withLock { $0[object.bucket.name] } ?? .unstored
        guard let name = RemoteCopyName(of: object.key, in: id, named: object.bucket.name, at: Self.rules.target) else {
            preconditionFailure("The target has no prefix.")
        }
        return name
    }

    /// Oldest first.
    func log(of object: ObjectName) -> [Entry] {
        self.logs.withLock { $0[self.name(of: object)] ?? [] }
    }

    /// A client of the target writes an `unmarked` object, or leaves its key `empty`.
    func write(_ state: TargetState, at object: ObjectName) {
        self.logs.withLock { $0[self.name(of: object), default: []].append(Entry(state: state)) }
    }

    /// Loses these keys like a store that is built anew; only a Triolet shows that it is another.
    func rebuild(losing objects: [ObjectName]) {
        for object in objects { self.write(.empty, at: object) }
        self.present.withLock { if $0.isTriolet { $0.identity += 1 } }
    }

    package func open(
        _ target: ReplicationTarget,
        at remote: RemoteRecord,
        throttle: UploadThrottle?
    ) async throws(RemoteError) -> any TargetStore {
        try await self.travel()
        return self
    }

    package func find(_ name: RemoteCopyName, version: String?) async throws -> TargetObject {
        try await self.travel()
        if self.failsOnce.withLock({ $0 == name ? $0.take() : nil }) != nil {
            throw RemoteError(.sourceUnavailable, "503")
        }
        let log = self.logs.withLock { $0[name] ?? [] }
        guard let index = version.flatMap({ Int($0) }) ?? log.indices.last,
            self.profile.keepsVersions || log[index].state != .deleted
        else { return TargetObject(name, state: .empty) }
        let object = log[index].version.map { version in
            var object = RemoteObject(etag: version.etag, size: version.size, modified: version.lastModified)
            object.versionID = "\(index)"
            object.checksum = version.checksums.first
            return object
        }
        return TargetObject(name, state: log[index].state, object: object)
    }

    package func versions(of name: RemoteCopyName) async throws -> [RemoteVersion] {
        try await self.travel()
        return self.logs.withLock { $0[name] ?? [] }.enumerated().compactMap { index, entry in
            entry.version.map {
                RemoteVersion(id: "\(index)", size: $0.size, modified: $0.lastModified)
            }
        }
    }

    package func put(
        _ version: Version,
        content: any ObjectHandle,
        twin: TargetObject?,
        replacing old: TargetObject
    ) async throws {
        if self.refused.withLock({ $0.names.contains(old.name) || $0.etags.contains(version.etag) }) {
            throw RemoteError(.sourceDenied, "403 QuotaExceeded")
        }
        var digest = Digest(.md5)
        let reader = content.read(0..<version.size)
        while let buffer = try await reader.next() {
            unsafe buffer.withUnsafeReadableBytes { unsafe digest.update($0) }
        }
        let md5 = digest.finalize()
        if let twin, self.logs.withLock({ $0[twin.name]?[Self.index(of: twin)].md5 }) != md5 {
            self.wrongCopies.withLock { $0.append(old.name.key) }
        }
        let mark = RemoteCopyMark(source: old.name.source, version: version.id, time: version.modified)
        try await self.append(Entry(state: .replica(mark), version: version, md5: md5), after: old)
    }

    package func update(_ replica: TargetObject, to version: Version, keepsEdits: Bool) async throws {
        try await self.travel()
        if keepsEdits { return }
        self.logs.withLock { $0[replica.name]?[Self.index(of: replica)].edits.append(version) }
    }

    package func delete(_ replica: TargetObject, at time: HybridTime) async throws {
        try await self.append(Entry(state: .deleted), after: replica)
    }

    package func keys(
        of bucket: String,
        after position: ObjectKey?,
        limit: Int
    ) -> (keys: [ObjectKey], isTruncated: Bool) {
        preconditionFailure("The profile has no points.")
    }

    package func perform(_ request: RoundRequest, in bucket: String) {
        preconditionFailure("The profile has no points.")
    }

    private static func index(of replica: TargetObject) -> Int {
        Int(replica.object?.versionID ?? "") ?? 0
    }

    private func append(_ entry: Entry, after old: TargetObject) async throws {
        try await self.travel()
        let present = self.logs.withLock { $0[old.name]?.last?.state } ?? .empty
        guard !self.profile.isTriolet || present == old.state || Set([present, old.state]) == [.empty, .deleted] else {
            throw RemoteError(.targetChanged, "412")
        }
        var entry = entry
        entry.arrived = self.simulator.nanoseconds
        self.logs.withLock { $0[old.name, default: []].append(entry) }
        try await self.travel()
    }

    /// The way of a request, or that of its answer.
    private func travel() async throws(RemoteError) {
        let fate = self.hasFaults.load(ordering: .relaxed) ? self.simulator.draw { $0.number(in: 0...19) } : 19
        await self.simulator.sleep(nanoseconds: fate == 0 ? 2_000_000_000 : UInt64(fate) * 1_000_000)
        guard fate == 1 || self.isDown.load(ordering: .relaxed) else { return }
        throw RemoteError(.sourceUnavailable, "the connection is lost")
    }
}
