import Coordinator
import Import
import Jobs
import MetadataClient
import NIOCore
import Node
import ObjectStore
import Runtime
import SimulatedRuntime
import Snapshots
import StoreModel
import Synchronization

/// A job whose runner freezes in the middle of a write, and continues long after the job's end.
///
///     start ─► freeze ─► cancel or finish ─► a client deletes ─► continue ─► another node fails
///
/// The last step makes reads depend on the rows of the former runner. No deleted object may be back then, and no source
/// may be gone that a cancelled job has left. Source: docs/protocol/jobs.md.
struct FrozenRunner: Sendable {
    /// Longer than all deadlines of a run, and than the takeover of a job.
    private static let frozenSeconds: UInt64 = 15
    private static let keys = (1...4).compactMap { ObjectKey("\($0)") }
    private static let content = ByteBuffer(repeating: 7, count: 100)

    private let operation: JobDefinition.Operation
    private let drill: Drill
    private let remote: SimulatedRemote
    private let runner: Member
    private let source: KeyPrefix
    private let target: KeyPrefix

    init(of operation: JobDefinition.Operation, drill: Drill, remote: SimulatedRemote) {
        func keys(in name: String) -> KeyPrefix {
            guard let keys = BucketName(name).flatMap({ KeyPrefix("", in: $0) }) else {
                preconditionFailure("The names of the simulation are valid.")
            }
            return keys
        }
        self.operation = operation
        self.drill = drill
        self.remote = remote
        self.runner = drill.cluster.simulator.draw { $0.pick(drill.members) }
        self.source = keys(in: "frozen")
        self.target = [.copy, .move, .fork].contains(operation) ? keys(in: "frozen-target") : self.source
    }

    private var simulator: Simulator { self.drill.cluster.simulator }
    private var others: [Member] { self.drill.members.filter { $0 !== self.runner } }
    private var buckets: [BucketName] { Set([self.source.bucket, self.target.bucket]).sorted() }

    /// Whether the job may outlast the freeze of its former runner, without waiting for that node.
    ///
    /// The search of a finish for lost content waits one timeout for the frozen node. Rival runners take the job from
    /// each other faster than that, so each of them begins the search again.
    private var mayOutlastFreeze: Bool {
        self.operation == .import && self.drill.scenario.hasRivalRunners
    }

    /// - Precondition: there are three nodes or more, and any one of them may fail.
    func run() async {
        self.drill.cluster.log.record("\(self.runner.name) freezes in a job: \(self.operation)")
        do throws(Violation) {
            try await self.prepare()
            let (thaw, hasFrozen) = try await self.startAndFreeze()
            try await self.endJob()
            let kept = [.move, .delete].contains(self.operation) ? try await self.objects(in: self.source) : nil
            if self.operation != .delete { try await self.deleteObjects(in: self.target) }
            guard self.simulator.nanoseconds < thaw || !hasFrozen || self.mayOutlastFreeze else {
                throw Violation(.noProgress, "clients wait for the runner of a \(self.operation)")
            }
            if hasFrozen {
                await self.simulator.sleep(nanoseconds: thaw.elapsed(since: self.simulator.nanoseconds))
            }
            try await self.check(keeping: kept)
            try await self.cleanUp()
        } catch { self.drill.history.report(error) }
    }

    private func prepare() async throws(Violation) {
        guard self.operation != .import else { return try await self.beginMove() }
        for bucket in self.operation == .fork ? [self.source.bucket] : self.buckets {
            try await self.perform("create \(bucket)", accepting: .bucketAlreadyOwned) {
                try await $0.createBucket(bucket)
            }
        }
        for key in Self.keys {
            let request = PutRequest(
                name: ObjectName(self.source.bucket, key),
                metadata: ObjectMetadata(),
                announcedBytes: UInt64(Self.content.readableBytes)
            )
            try await self.perform("put \(key)") {
                _ = try await $0.put(request, body: PiecewiseBody(Self.content, self.simulator, pauseMicroseconds: 0))
            }
        }
        guard self.operation == .fork || self.operation == .rollback else { return }
        try await self.perform("create a snapshot", accepting: .snapshotConflict) {
            _ = try await self.drill.cluster.features(of: $0).snapshots.create(
                SnapshotRequest(of: self.source.bucket, name: SnapshotName("old"))
            )
        }
        try await self.deleteObjects(in: self.source)
    }

    private func beginMove() async throws(Violation) {
        self.remote.withState { $0 = SimulatedRemote.State() }
        for key in Self.keys { self.remote.write(Self.content, to: key) }
        try await self.perform("begin a move") { coordinator in
            var settings = BucketSettings()
            settings[.upstream] = Upstream(remote: "old", bucket: "old", includesVersions: false, isLive: false).encoded
            let remote = try await coordinator.protected(SimulatedRemote.record)
            try await coordinator.changeServers { $0.remotes["old"] = remote }
            try await self.drill.cluster.features(of: coordinator).imports.begin(self.source.bucket, settings: settings)
        }
    }

    /// - Returns: when the runner continues, in nanoseconds; and whether it has frozen at all.
    private func startAndFreeze() async throws(Violation) -> (thaw: UInt64, hasFrozen: Bool) {
        try await self.perform("start", through: [self.runner]) { try await self.start(at: $0) }
        let (place, count) = self.simulator.draw {
            ($0.pick([Failpoint.job, .accept]), $0.number(in: 1...(self.operation == .move ? 8 : 3)))
        }
        let state = Mutex((left: count, thaw: UInt64(0)))
        let machine = self.runner.machine
        machine.setFailpointHandler { failpoint in
            guard failpoint == place else { return }
            let isDue = state.withLock { state in
                state.left -= 1
                return state.left == 0
            }
            guard isDue else { return }
            state.withLock {
                $0.thaw = self.simulator.nanoseconds + Self.frozenSeconds * 1_000_000_000
            }
            self.freeze()
            await machine.environment.time.sleep(for: .microseconds(1))
        }
        defer { machine.setFailpointHandler(nil) }
        for _ in 0..<Drill.attemptsMax where state.withLock({ $0.thaw == 0 }) {
            await self.drill.sleep(milliseconds: 10)
        }
        return state.withLock { ($0.thaw, $0.thaw > 0) }
    }

    private func freeze() {
        let network = self.drill.cluster.network
        self.runner.machine.pause(for: .seconds(Self.frozenSeconds))
        // Mostly its connections time out, so it never gets the fences and writes of that time.
        guard self.simulator.draw({ $0.chance(permille: 800) }) else { return }
        for other in self.others { network.cut(from: other.machine, to: self.runner.machine) }
        self.simulator.after(.seconds(Self.frozenSeconds)) { network.restoreLinks() }
    }

    private func start(at coordinator: Coordinator) async throws {
        let bucket = self.source.bucket
        switch self.operation {
        case .import:
            _ = try await self.drill.cluster.features(of: coordinator).imports.start(ImportRun(.copy), into: bucket)
        case .rollback:
            _ = try await self.drill.cluster.features(of: coordinator).snapshots.rollBack(
                self.source,
                to: "old",
                keepsUndo: false
            )
        case .fork:
            _ = try await self.drill.cluster.features(of: coordinator).snapshots.fork(
                bucket,
                at: "old",
                as: self.target.bucket,
                for: .administrator,
                policy: { _, _ in nil }
            )
        case .copy, .move, .delete:
            let definition = JobDefinition(
                self.operation,
                self.source,
                to: self.operation == .delete ? nil : self.target
            )
            _ = try await self.drill.cluster.features(of: coordinator).jobs.start(
                definition,
                in: bucket,
                for: .administrator
            ).get()
        }
    }

    private func endJob() async throws(Violation) {
        if self.operation == .copy, self.simulator.draw({ $0.chance(permille: 500) }) {
            // The next runner then does not know the keys of the frozen one.
            try await self.deleteObjects(in: self.source)
        }
        try await self.perform("cancel") { coordinator in
            let active = try await self.activeJobs(at: coordinator)
            for job in active { _ = try await self.drill.cluster.features(of: coordinator).jobs.cancel(job.id) }
            try await self.drill.cluster.features(of: coordinator).snapshots.thawIfOver(self.source.bucket)
            guard active.isEmpty || self.operation == .rollback else { throw ClusterError(.busy) }
        }
        guard self.operation == .import else { return }
        try await self.deleteObjects(in: self.target)
        let mode = self.simulator.draw { $0.pick([ImportRun.Mode.finish, .abandon]) }
        try await self.perform("\(mode)") { coordinator in
            guard try await coordinator.bucket(self.source.bucket).settings.upstreamState == .open else { return }
            _ = try await self.drill.cluster.features(of: coordinator).imports.start(
                ImportRun(mode),
                into: self.source.bucket
            )
            throw ClusterError(.busy)
        }
    }

    private func activeJobs(at coordinator: Coordinator) async throws -> [JobRecord] {
        try await self.drill.cluster.features(of: coordinator).jobs.jobs().filter {
            $0.state.isActive && $0.definition.source == self.source
        }
    }

    private func check(keeping kept: [ObjectKey]?) async throws(Violation) {
        await self.drill.sleep(milliseconds: self.simulator.draw { $0.pick([100, 1_000]) })
        let failing = self.simulator.draw { $0.pick(self.others) }
        _ = failing.crash(self.drill.cluster.network)
        let revived = self.operation == .delete ? [] : try await self.objects(in: self.target)
        let left = try await self.objects(in: self.source)
        await self.drill.start([failing])
        let kind: Violation.Kind = self.operation == .import ? .wrongImport : .wrongJob
        guard revived.isEmpty else {
            throw Violation(kind, "an ended \(self.operation) revives the deleted keys \(revived)")
        }
        guard left == kept ?? left else {
            throw Violation(kind, "an ended \(self.operation) deletes more: \(left) are left")
        }
    }

    /// Waits for the clean-up that needs all nodes, and deletes the buckets.
    private func cleanUp() async throws(Violation) {
        try await self.perform("clean up", accepting: .bucketNotFound) { coordinator in
            guard try await self.activeJobs(at: coordinator).isEmpty,
                try await coordinator.metadata.bucketRecord(self.target.bucket).undecidedBelow == nil
            else { throw ClusterError(.busy) }
        }
        try await self.perform("delete the snapshot", accepting: .snapshotNotFound) {
            try await self.drill.cluster.features(of: $0).snapshots.delete(
                "old",
                of: self.source.bucket,
                asAdministrator: true
            )
        }
        try await self.deleteObjects(in: self.source)
        for bucket in self.buckets {
            try await self.perform("delete \(bucket)", accepting: .bucketNotFound) {
                try await $0.deleteBucket(bucket)
            }
        }
    }

    /// The error of a bucket that may be gone: a fork is removed if the cancellation has come before its end.
    private func absence(of keys: KeyPrefix) -> ClusterError.Code? {
        self.operation == .fork && keys == self.target ? .bucketNotFound : nil
    }

    private func deleteObjects(in keys: KeyPrefix) async throws(Violation) {
        let requests = Self.keys.map { DeleteRequest(name: ObjectName(keys.bucket, $0)) }
        try await self.perform("empty \(keys.bucket)", accepting: self.absence(of: keys)) {
            for result in await $0.delete(requests) { _ = try result.get() }
        }
    }

    private func objects(in keys: KeyPrefix) async throws(Violation) -> [ObjectKey] {
        let page = try await self.perform("list \(keys.bucket)", accepting: self.absence(of: keys)) {
            try await $0.list(ListRequest(bucket: keys.bucket))
        }
        return (page?.entries ?? []).compactMap {
            if case .object(let key, _) = $0 { key } else { nil }
        }
    }

    /// Repeats a step until it succeeds, by default through the nodes that do not freeze.
    ///
    /// - Returns: nil after the `accepted` error.
    @discardableResult
    private func perform<Value: Sendable>(
        _ label: String,
        through members: [Member]? = nil,
        accepting accepted: ClusterError.Code? = nil,
        _ step: @escaping @Sendable (Coordinator) async throws -> Value
    ) async throws(Violation) -> Value? {
        let label = "frozen \(self.operation): \(label)"
        return try await self.drill.perform(label, through: members ?? self.others, accepting: accepted, step)
    }
}
