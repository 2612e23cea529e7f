import Coordinator
import Import
import Jobs
import MetadataClient
import NIOCore
import Node
import ObjectStore
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization

/// Moves a bucket in from a ``SimulatedRemote``, while both stores have writers.
///
/// Runs follow each other, and some are cancelled. After half of the time the source's writer stops, and the runs try
/// to finish. The keys are judged by docs/protocol/imports.md.
final class ImportClient: Sendable {
    /// What a client has done to a key here; nil stands for a deletion.
    private struct Write {
        let etag: String?
        var isAcknowledged = false
    }

    static let bucket = {
        guard let name = BucketName("moved") else { preconditionFailure("The name is valid.") }
        return name
    }()
    /// Clients write to the first half of these, and the source's lists omit every fifth.
    private static let keys = (10..<26).compactMap { ObjectKey("\($0)") }

    private let cluster: Cluster
    private let history: History
    private let scenario: Scenario
    private let remote: SimulatedRemote
    /// Reads versions, and writes bodies that no other write has.
    private let objects: JobClient
    /// Takes the place of all writers and checks if the import is live.
    private let live: LiveClient?
    private let writes = Mutex<[ObjectKey: Write]>([:])
    /// The ETags of all bodies that the source has ever had.
    private let sourceBodies = Mutex<Set<String>>([])

    init(_ cluster: Cluster, history: History, scenario: Scenario, remote: SimulatedRemote) {
        self.cluster = cluster
        self.history = history
        self.scenario = scenario
        self.remote = remote
        self.objects = JobClient(cluster, history: history, scenario: scenario)
        self.live = scenario.movesLive ? LiveClient(cluster, history: history, seed: scenario.seed) : nil
    }

    private var simulator: Simulator { self.cluster.simulator }
    private var hasVersions: Bool { self.live == nil && self.scenario.seed % 4 >= 2 }
    private var unlisted: [ObjectKey] {
        stride(from: 0, to: Self.keys.count, by: 5).map { Self.keys[$0] }
    }

    /// - Returns: whether the import has begun.
    func begin() async -> Bool {
        var settings = BucketSettings(versioning: self.hasVersions ? .enabled : .never)
        settings[.upstream] =
            Upstream(remote: "old", bucket: "old", includesVersions: self.hasVersions, isLive: self.live != nil).encoded
        settings[.replication] = self.cluster.subscribing()[.replication]
        return await self.execute("begin the import") { [settings] coordinator in
            let remote = try await coordinator.protected(SimulatedRemote.record)
            try await coordinator.changeServers { $0.remotes["old"] = remote }
            try await self.cluster.features(of: coordinator).imports.begin(Self.bucket, settings: settings)
            try await self.cluster.features(of: coordinator).imports.name(self.unlisted, in: Self.bucket)
        } != nil
    }

    /// Plays until `end`, in virtual nanoseconds.
    func run(until end: UInt64) async {
        if let live = self.live { return await self.run(beside: live, until: end) }
        let half = (self.simulator.nanoseconds + end) / 2
        self.remote.withState { state in
            state.keepsVersions = self.hasVersions
            state.unlisted = Set(self.unlisted)
            state.faultPermille = 70
        }
        for key in Self.keys + Self.keys { self.changeSource(at: key) }
        await withDiscardingTaskGroup { group in
            for key in Self.keys.prefix(Self.keys.count / 2) {
                group.addTask { await self.interfere(with: key, until: end) }
            }
            while self.simulator.nanoseconds < end {
                let finishes = self.simulator.nanoseconds >= half
                if !finishes { self.changeSource(at: self.simulator.draw { $0.pick(Self.keys) }) }
                await self.start(finishes ? .finish : .copy)
                await self.checkBodies()
                await self.simulator.sleep(nanoseconds: 100_000_000)
            }
        }
        self.remote.withState { $0.faultPermille = 0 }
    }

    /// Leaves the clients alone with the source for a while, and then tries to finish.
    private func run(beside live: LiveClient, until end: UInt64) async {
        live.fill(self.remote)
        self.remote.withState { $0.faultPermille = 70 }
        let wait = end.elapsed(since: self.simulator.nanoseconds) / UInt64(self.simulator.draw { $0.number(in: 2...6) })
        await withDiscardingTaskGroup { group in
            for _ in 0..<4 { group.addTask { await live.run(until: end) } }
            await self.simulator.sleep(nanoseconds: wait)
            self.remote.withState { $0.faultPermille = 20 }
            while self.simulator.nanoseconds < end {
                await self.start(.finish)
                await self.simulator.sleep(nanoseconds: 200_000_000)
            }
        }
        self.remote.withState { $0.faultPermille = 0 }
    }

    private func changeSource(at key: ObjectKey) {
        let (choice, bytes, number) = self.simulator.draw {
            ($0.number(in: 0...9), $0.pick([100, 3_000, Limit.inlineBytes + 2]), $0.number(in: 1_000...1_000_000_000))
        }
        guard choice > 0 else { return self.remote.withState { _ = $0.keys[key]?.popLast() } }
        guard choice > 1 else { return self.remote.write(nil, to: key) }
        let body = BodyOracle(seed: self.scenario.seed).body(of: number, bytes: bytes)
        self.sourceBodies.withLock { _ = $0.insert(BodyOracle.etag(of: body)) }
        self.remote.write(body, to: key, hasETag: choice.isMultiple(of: 2))
    }

    /// Writes or deletes a key once: before its import, during a download of it, or late.
    private func interfere(with key: ObjectKey, until end: UInt64) async {
        let (downloads, deletes) = self.simulator.draw {
            ($0.pick([0, 1, 1, 2]), $0.chance(permille: 500))
        }
        let left = Int(end.elapsed(since: self.simulator.nanoseconds))
        let latest = end - UInt64(self.simulator.draw { $0.number(in: 0...left / 2) })
        while self.simulator.nanoseconds < latest, self.remote.withState({ $0.opened.count { $0 == key } }) < downloads
        {
            await self.simulator.sleep(nanoseconds: 10_000_000)
        }
        let name = ObjectName(Self.bucket, key)
        self.writes.withLock { $0[key] = Write(etag: nil) }
        let write: Write
        if deletes {
            let result = await self.execute("delete \(name)") {
                try await $0.delete(DeleteRequest(name: name))
            }
            write = Write(etag: nil, isAcknowledged: result != nil)
        } else {
            let (content, isAcknowledged) = await self.objects.put(name)
            write = Write(etag: content.etag, isAcknowledged: isAcknowledged)
        }
        self.writes.withLock { $0[key] = write }
    }

    /// Starts a run unless one is active, which is sometimes cancelled instead.
    private func start(_ mode: ImportRun.Mode, mayCancel: Bool = true) async {
        var run = ImportRun(mode)
        run.deletesVanished = mode == .finish
        let cancels = mayCancel && self.simulator.draw { $0.chance(permille: 30) }
        await self.execute("import: \(mode)") { [run] coordinator in
            let runs = try await self.cluster.features(of: coordinator).jobs.jobs().filter { $0.run != nil }
            guard let active = runs.last(where: \.state.isActive) else {
                // The operator accepts that named keys are absent. Once the faults have ended, it also gives up the
                // versions that writes of clients have kept out.
                var run = run
                let problems = runs.last?.failure == .keysFailed ? runs.last?.progress.report.map(\.problem) ?? [] : []
                run.acceptsLoss =
                    !problems.isEmpty && problems.allSatisfy { $0.isSkip && ($0 != .versionsLeftBehind || !mayCancel) }
                _ = try await self.cluster.features(of: coordinator).imports.start(run, into: Self.bucket)
                return
            }
            if cancels { _ = try await self.cluster.features(of: coordinator).jobs.cancel(active.id) }
        }
    }

    /// Reports an object that the source has never had; a later run could hide it.
    private func checkBodies() async {
        let page = await self.execute("list \(Self.bucket)") {
            try await $0.list(ListRequest(bucket: Self.bucket))
        }
        for case .object(let key, let object) in page?.entries ?? []
        where self.writes.withLock({ $0[key] == nil }) && !self.sourceBodies.withLock({ $0.contains(object.etag) }) {
            self.history.report(Violation(.wrongImport, "\(key) has a body that the source never had"))
        }
    }

    /// Finishes the import, judges its keys, and empties the bucket for the search for leaks.
    ///
    /// - Precondition: the faults have ended.
    func check() async {
        guard await self.finish() else {
            return self.history.report(Violation(.noProgress, "the import does not end"))
        }
        await self.live?.check()
        for key in Self.keys where self.live == nil {
            guard let versions = await self.objects.versions(of: ObjectName(Self.bucket, key)),
                let fault = self.fault(of: key, versions: versions.map { $0?.etag })
            else { continue }
            self.history.report(Violation(.wrongImport, "\(key): \(fault)"))
        }
        // A write decides each import whose outcome is still unknown.
        let keys = self.live == nil ? Self.keys : LiveClient.keys
        self.objects.unsettled.withLock { $0 = keys.map { ObjectName(Self.bucket, $0) } }
        await self.objects.empty([Self.bucket])
    }

    private func finish() async -> Bool {
        for _ in 0..<120 {
            let bucket = await self.execute("read \(Self.bucket)") {
                try await $0.bucket(Self.bucket)
            }
            if bucket?.settings.upstreamState == .finished { return true }
            // The last steps of an import need all nodes.
            if [.closed, .clearing].contains(bucket?.settings.upstreamState),
                self.cluster.all.contains(where: \.isRetired)
            {
                return true
            }
            await self.start(.finish, mayCancel: false)
            await self.simulator.sleep(nanoseconds: 1_000_000_000)
        }
        return false
    }

    /// What is wrong with a key; its versions are oldest first, with nil for a delete marker.
    private func fault(of key: ObjectKey, versions: [String?]) -> String? {
        let current = versions.last ?? nil
        if let write = self.writes.withLock({ $0[key] }) {
            return !write.isAcknowledged || current == write.etag ? nil : "a client's change is undone"
        }
        let source = self.remote.withState { $0.keys[key] ?? [] }.map {
            $0.body.map(BodyOracle.etag)
        }
        guard current == source.last ?? nil else { return "it differs from the source" }
        guard !self.unlisted.contains(key) else { return nil }
        // Versions that the source has lost may remain between the others.
        var rest = source[...]
        for version in versions where rest.first == .some(version) { rest.removeFirst() }
        guard rest.isEmpty else { return "versions are missing, or out of order" }
        let objects = versions.compactMap(\.self)
        return Set(objects).count == objects.count ? nil : "a version is there twice"
    }

    /// - Returns: nil after any error.
    @discardableResult
    private func execute<Value: Sendable>(
        _ label: String,
        _ work: @escaping @Sendable (Coordinator) async throws -> Value
    ) async -> Value? {
        let result = await self.cluster.execute(label) { coordinator throws(ClusterError) in
            do { return try await work(coordinator) } catch {
                throw error as? ClusterError ?? ClusterError(.busy, cause: error)
            }
        }
        return try? result?.get()
    }
}

#if INJECTED_BUGS
extension Scenario {
    /// Delays the commits of an import, while clients write to its keys.
    mutating func exposeImportBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .deletionNotRemembered, .importIgnoresState, .importTrustsLength, .importTrustsList:
            self.movesLive = false
        case .conditionIgnoresSource, .outageCountsAsAbsence, .listSurvivesOutage, .listPassesSourcePage,
            .deletionsForgottenEarly, .renameDuringLiveImport:
            self.movesLive = true
        case .missTrustsOldBucket:
            self.movesLive = true
            self.delay(at: .readThrough, 300, 100_000...900_000)
        default: return false
        }
        self.hasImports = true
        self.nodes = 3
        self.faults.kinds = [.lateness]
        self.delay(at: .job, 500, 1_000...200_000)
        return true
    }
}
#endif
