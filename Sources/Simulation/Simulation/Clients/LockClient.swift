import Coordinator
import Jobs
import NIOCore
import Node
import ObjectStore
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization

/// Writes versions with locks, tries to destroy them by every path, and checks that they survive.
///
/// A lifecycle rule expires every noncurrent version after a simulated day of one second. Each writer has a key of its
/// own, so that it knows which locks are in force.
final class LockClient: Sendable {
    /// An acknowledged version, with the protection that it has at least.
    private struct Protected {
        let key: ObjectName
        let name: VersionName
        let mode: Retention.Mode
        /// The end of its retention, in seconds since 1970.
        var until: UInt64
        var isHeld: Bool
        /// Whether a request that may bypass the retention was sent; it may take effect any time.
        var isBypassed = false
    }

    static let writers = 3
    static let bucket = LockClient.key(of: 0).bucket.name

    private let cluster: Cluster
    private let history: History
    /// How far the clocks of a majority may be from the true time, in microseconds.
    private let tolerance: UInt64
    private let trueTime: any TimeSource
    /// The versions of the writers that have ended.
    private let written = Mutex<[Protected]>([])

    init(_ cluster: Cluster, history: History, scenario: Scenario) {
        self.cluster = cluster
        self.history = history
        self.tolerance = scenario.hasRightMajority ? 0 : UInt64(scenario.faults.skewMicroseconds)
        self.trueTime = cluster.simulator.environment().time
    }

    private var simulator: Simulator { self.cluster.simulator }
    private var second: UInt64 { self.trueTime.wallMicroseconds / 1_000_000 }

    static func key(of writer: Int) -> ObjectName {
        guard let bucket = BucketName("locked"), let key = ObjectKey("\(writer)/backup") else {
            preconditionFailure("The names of the simulation are valid.")
        }
        return ObjectName(bucket, key)
    }

    /// - Returns: whether the bucket exists afterwards.
    func createBucket() async -> Bool {
        let result = await self.cluster.execute("create the locked bucket") { coordinator throws(ClusterError) in
            var settings = BucketSettings()
            settings.enableObjectLock()
            let rule = LifecycleRule(id: "old", noncurrent: .init(days: 1))
            settings[.lifecycle] = LifecycleRules([rule]).encoded
            try await coordinator.createBucket(Self.bucket, settings: self.cluster.subscribing(settings))
        }
        if case .failure(let error)? = result { return error.code == .bucketAlreadyOwned }
        return result != nil
    }

    /// Runs random operations until `end`, in virtual nanoseconds.
    func run(writer: Int, until end: UInt64) async {
        var versions: [Protected] = []
        while self.simulator.nanoseconds < end {
            let (pause, kind) = self.simulator.draw {
                ($0.number(in: 1...200), $0.number(in: 0...19))
            }
            await self.simulator.sleep(nanoseconds: UInt64(pause) * 1_000_000)
            guard kind > 4, !versions.isEmpty else {
                if let version = await self.put(Self.key(of: writer)) { versions.append(version) }
                continue
            }
            let index = self.simulator.draw {
                $0.number(in: max(0, versions.count - 6)...versions.count - 1)
            }
            switch kind {
            case 5...8: await self.delete(&versions[index...index])
            case 9...10: await self.delete(&versions[index...])
            case 11...14: await self.edit(&versions[index])
            case 15: await self.startJob(ofWriter: writer)
            case 16: await self.administer()
            default: break
            }
            await self.read(versions[index])
        }
        self.written.withLock { $0 += versions }
    }

    /// Reads all versions.
    func check() async {
        for version in self.written.withLock({ $0 }) { await self.read(version) }
    }

    private func put(_ key: ObjectName) async -> Protected? {
        let (mode, seconds, isHeld, isChunked) = self.simulator.draw {
            (
                $0.pick(Retention.Mode.allCases), $0.pick([0, 1, 2, 3, 1_000]), $0.chance(permille: 150),
                $0.chance(permille: 200)
            )
        }
        let start = self.trueTime.wallMicroseconds
        let retention = seconds == 0 ? nil : Retention(mode, until: self.second + UInt64(seconds))
        let lock = ObjectLock(retention: retention, legalHold: isHeld ? true : nil)
        let bytes = ByteBuffer(repeating: 7, count: isChunked ? Limit.versionedInlineBytes + 1 : 16)
        let body = PiecewiseBody(bytes, self.simulator, pauseMicroseconds: 0)
        let request = PutRequest(
            name: key,
            attributes: ObjectAttributes(metadata: ObjectMetadata(), lock: lock),
            announcedBytes: nil
        )
        let result = await self.cluster.execute("put \(key) with \(lock)") { coordinator throws(ClusterError) in
            try await coordinator.put(request, body: body)
        }
        guard case .success(let stored)? = result, let name = stored.name else { return nil }
        if retention == nil, let until = stored.lock.retention?.until,
            (until - 86_400) * 1_000_000 + self.tolerance < start
        {
            self.report("the default retention of \(key) \(name) has begun before its put")
        }
        let kept = retention ?? stored.lock.retention
        return Protected(key: key, name: name, mode: kept?.mode ?? mode, until: kept?.until ?? 0, isHeld: isHeld)
    }

    private func delete(_ versions: inout ArraySlice<Protected>) async {
        var requests: [DeleteRequest] = []
        for index in versions.indices {
            var request = DeleteRequest(name: versions[index].key, version: versions[index].name)
            request.bypassesGovernance = self.drawBypass(of: &versions[index])
            requests.append(request)
        }
        _ = await self.cluster.execute("delete \(versions.map(\.name))") { [requests] in
            await $0.delete(requests)
        }
        for version in versions.dropFirst() { await self.read(version) }
    }

    /// Extends or removes the retention, or lifts the legal hold.
    private func edit(_ version: inout Protected) async {
        let longer = Retention(version.mode, until: max(version.until, self.second) + 2)
        let edit: VersionEdit
        switch self.simulator.draw({ $0.number(in: 0...3) }) {
        case 0:
            edit = .legalHold(false)
            version.isHeld = false
        case 1: edit = .retention(longer, bypassesGovernance: false)
        default: edit = .retention(nil, bypassesGovernance: self.drawBypass(of: &version))
        }
        let result = await self.cluster.execute("edit \(version.name): \(edit)") {
            [version] coordinator throws(ClusterError) in
            try await coordinator.edit(version.key, version.name, edit, ifStill: nil)
        }
        guard case .success? = result, case .retention(let new, _) = edit else { return }
        if let new {
            version.until = new.until
        } else if self.isRetained(version) {
            self.report("the retention of \(version.key) \(version.name) was removed")
        }
    }

    private func drawBypass(of version: inout Protected) -> Bool {
        let bypasses = self.simulator.draw { $0.chance(permille: 100) }
        if bypasses, version.mode == .governance { version.isBypassed = true }
        return bypasses
    }

    /// Starts a job that deletes all versions of a writer.
    private func startJob(ofWriter writer: Int) async {
        guard let prefix = KeyPrefix("\(writer)/", in: Self.bucket),
            let sender = JobSender(accessKey: "simulation", user: "locks")
        else { return }
        var definition = JobDefinition(.delete, prefix, to: nil)
        definition.includesVersions = true
        _ = await self.cluster.execute("delete \(prefix) by a job") { [definition] coordinator throws(ClusterError) in
            try await self.cluster.features(of: coordinator).jobs.start(
                definition,
                in: definition.source.bucket,
                for: sender
            )
        }
    }

    /// Changes the default retention, or tries to end the bucket's object lock.
    private func administer() async {
        let rule = LockConfiguration.DefaultRetention(.compliance, count: 1, isInYears: false)
        let settings: [BucketSetting] = [
            .versioning(.suspended), .document(.objectLock, nil),
            .document(.objectLock, LockConfiguration(rule).encoded),
            .document(.objectLock, LockConfiguration().encoded),
        ]
        let index = self.simulator.draw { $0.number(in: 0...settings.count - 1) }
        let result = await self.cluster.execute("set \(settings[index])") { coordinator throws(ClusterError) in
            try await coordinator.set(settings[index], of: Self.bucket)
        }
        if index < 2, case .success? = result { self.report("\(settings[index]) was accepted") }
    }

    /// Reports a version that is gone although its lock is in force.
    private func read(_ version: Protected) async {
        let result = await self.cluster.execute("get \(version.key) \(version.name)") {
            coordinator throws(ClusterError) in
            let object = try await coordinator.open(version.key, version: version.name)
            _ = try await object.read(0..<object.summary.size).next()
        }
        guard case .failure(let error)? = result,
            [.versionNotFound, .versionGone, .bucketNotFound].contains(error.code),
            version.isHeld || self.isRetained(version)
        else { return }
        self.report("\(version) is gone at \(self.second)")
    }

    private func isRetained(_ version: Protected) -> Bool {
        !version.isBypassed && self.trueTime.wallMicroseconds + self.tolerance < version.until * 1_000_000
    }

    private func report(_ problem: String) { self.history.report(Violation(.lockBroken, problem)) }
}

extension Scenario {
    /// Adds clients of object lock; in half of the runs with exact clocks, one clock is then ahead.
    package mutating func lockVersions() {
        self.hasLocks = true
        if self.hasExactClocks, self.seed.isMultiple(of: 2) { self.faults.hasFastClock = true }
    }

    /// Whether the wall clocks of a majority of the members show the true time.
    fileprivate var hasRightMajority: Bool {
        !self.faults.has(.skew) && !self.skewsFromStart && (self.nodes > 1 || !self.faults.hasFastClock)
    }

    #if INJECTED_BUGS
    /// Attacks locks while one clock of three is ahead.
    mutating func exposeLockBug(_ bug: InjectedBug) -> Bool {
        let bugs: [InjectedBug] = [
            .deletionIgnoresRetention, .batchIgnoresRetention, .expiryIgnoresRetention, .jobBypassesGovernance,
            .editIgnoresRetention, .lockTrustsOwnClock,
        ]
        guard bugs.contains(bug) else { return false }
        self.hasLocks = true
        self.nodes = 3
        self.skewsFromStart = false
        self.faults.kinds = [.lateness]
        self.faults.hasFastClock = true
        return true
    }
    #endif
}
