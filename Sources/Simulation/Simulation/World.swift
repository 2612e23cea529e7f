import ChunkClient
import Content
import Coordinator
import Import
import Jobs
import Maintenance
import Manifests
import Membership
import MetadataClient
import Node
import Replication
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization

/// Runs a simulated cluster with clients and faults, and checks its guarantees.
///
/// A run has three phases of equal length: light faults, heavy faults, and recovery without faults. Then all operations
/// must finish and every object must be readable through every node. After garbage collection and repair, each chunk
/// must be on exactly its primary replicas.
package struct World: Sendable {
    /// Timeout for everything after the faults have ended, in virtual time.
    private static let timeout = Duration.seconds(60)
    /// A run with more steps counts as a livelock.
    ///
    /// Six nodes that collect garbage every 100 ms, beside one that is lost, take 25 million.
    private static let stepsMax: UInt64 = 60_000_000
    /// Maximum number of waits of 20 s for orphan searches and garbage collection.
    private static let cleanupWaitsMax = 10

    private let scenario: Scenario
    let cluster: Cluster
    let history: History
    private let faults: FaultInjector
    private let clients: [Client]
    private let changer: LayoutChanger?
    private let versions = VersionModel()
    private let expiry: ExpiryClient?
    private let jobs: JobClient?
    private let imports: ImportClient?
    private let events: EventClient?
    private let replication: ReplicationClient?
    private let points: PointClient?
    private let locks: LockClient?
    private let appends: AppendClient?
    private let snapshots: SnapshotClient?
    private let drill: Drill
    private let remote: SimulatedRemote

    private init(_ scenario: Scenario, _ simulator: Simulator, _ log: EventLog) {
        let remote = SimulatedRemote(simulator)
        let settings = Self.settings(scenario)
        var features = Self.features(scenario)
        features.importSources = remote
        let receivers = SimulatedReceivers(simulator)
        if scenario.hasEvents {
            features.events = receivers.settings(seed: scenario.seed)
            features.webhooks = receivers.connector
        }
        let target = SimulatedTarget(
            simulator,
            isTriolet: !scenario.seed.isMultiple(of: 3),
            keepsVersions: scenario.seed % 5 < 3
        )
        let thirdSite = SimulatedTarget(simulator, isTriolet: true, keepsVersions: false)
        let secondSite =
            scenario.hasPoints
            ? ClusterTarget(
                PointClient.secondSite(
                    simulator,
                    scenario,
                    settings: settings,
                    features: features,
                    thirdSite: thirdSite,
                    log: log
                ),
                others: target
            ) : nil
        if scenario.replicates || scenario.hasPoints {
            features.replicationTargets = secondSite ?? target
            features.replication.retryPauseMax = .seconds(10)
            features.replication.pageEntries = 10
        }
        let cluster = Cluster(simulator, scenario, settings: settings, features: features, log: log)
        let history = History(keys: scenario.workload.allKeys)
        let large = LargeBodyBudget(scenario.workload.largeBodies)
        let uploads = KnownUploads()
        self.scenario = scenario
        self.cluster = cluster
        self.history = history
        self.faults = FaultInjector(scenario.faults, simulator, cluster.network, cluster.all, log) { cluster.start($0) }
        cluster.setInjectedDelays(InjectedDelays(faults: self.faults, plan: scenario.injectedDelays))
        if scenario.faults.has(.resettingClocks) { simulator.clockTick = 100_000 }
        self.jobs = scenario.hasJobs ? JobClient(cluster, history: history, scenario: scenario) : nil
        self.imports =
            scenario.hasImports ? ImportClient(cluster, history: history, scenario: scenario, remote: remote) : nil
        self.events =
            scenario.hasEvents ? EventClient(cluster, history: history, seed: scenario.seed, receivers: receivers) : nil
        self.replication =
            scenario.replicates ? ReplicationClient(cluster, history: history, scenario: scenario, target: target) : nil
        self.points = secondSite.map {
            PointClient(cluster, target: $0, thirdSite: thirdSite, history: history, seed: scenario.seed)
        }
        self.locks = scenario.hasLocks ? LockClient(cluster, history: history, scenario: scenario) : nil
        self.appends = scenario.hasAppends ? AppendClient(cluster, history: history, seed: scenario.seed) : nil
        self.snapshots = scenario.hasSnapshots ? SnapshotClient(cluster, history: history, scenario: scenario) : nil
        self.expiry =
            scenario.expiresObjects
            ? ExpiryClient(cluster, history: history, areClocksExact: scenario.hasExactClocks) : nil
        self.remote = remote
        self.drill = Drill(cluster, history: history, scenario: scenario)
        self.changer = scenario.layoutChanges.map { LayoutChanger($0, cluster, history) }
        let uses: @Sendable (Member) -> Bool = { [faults] in !faults.isIdle($0) }
        let tokens = ClientTokens(scenario)
        // Two more: one writes the idle keys, the last one checks everything at the end.
        self.clients = (1...(scenario.workload.clients + 2)).map { number in
            Client(
                number: number,
                cluster: cluster,
                workload: scenario.workload,
                history: history,
                oracle: BodyOracle(seed: scenario.seed),
                log: log,
                large: large,
                uploads: uploads,
                tokens: tokens,
                uses: uses
            )
        }
    }

    private static func features(_ scenario: Scenario) -> FeatureConfiguration {
        var features = FeatureConfiguration()
        features.jobs.pageEntries = 5
        features.imports.refetchesAllContent = scenario.seed % 4 >= 2
        features.jobs.interval = .milliseconds(200)
        features.jobs.takeoverDelay = .milliseconds(scenario.hasRivalRunners ? 100 : 1_000)
        return features
    }

    /// Intervals and timeouts short enough for a run of a few seconds.
    private static func settings(_ scenario: Scenario) -> CoordinatorSettings {
        var settings = CoordinatorSettings()
        settings.metadata.registerTimeout = scenario.registerTimeout
        settings.chunks.chunkTimeout = .seconds(1)
        settings.metadata.changeDeadline = scenario.changeDeadline
        settings.suspicion = .milliseconds(500)
        settings.chunks.pullTimeout = .seconds(3)
        settings.chunks.pullRetryDelay = .milliseconds(100)
        settings.chunks.openManifestBytes = UInt64(Limit.blockBytes)
        if !scenario.piggybacksManifests { settings.chunks.piggybackBytes = 0 }
        if scenario.relaysChunks {
            settings.chunks.piggybackBytes = 0
            settings.chunks.directBodyBytes = 0
            settings.chunks.directChunkBytes = 0
            settings.chunks.relayExclusion = .milliseconds(300)
        }
        settings.maintenance.releaseGrace = scenario.releaseGrace
        // The checker does not support pages that end within a common prefix.
        settings.metadata.emptyPageTimeout = .seconds(3_600)
        settings.maintenance.collectionInterval =
            scenario.erasesEarly && scenario.collectionPause == nil
            ? min(.milliseconds(100), scenario.tombstoneAge) : .seconds(3)
        // Operations may take longer than half of that; they do not trust missing rows.
        settings.metadata.tombstoneAge = scenario.erasesEarly ? scenario.tombstoneAge : .seconds(2)
        // A tombstone remembers requests for longer than clients retry.
        if scenario.hasRetries || scenario.hasJobs && !scenario.erasesEarly {
            settings.metadata.tombstoneAge = .seconds(60)
        }
        settings.maintenance.antiEntropyInterval = .seconds(4)
        if scenario.expiresObjects || scenario.hasLocks {
            settings.maintenance.lifecycleDay = ExpiryClient.day
        }
        settings.partBytesMin = 0
        settings.maintenance.compaction.versions = 4
        settings.maintenance.compaction.pages = 2
        settings.maintenance.compaction.masks = 2
        settings.manifests.pageCacheBytes = scenario.seed.isMultiple(of: 2) ? 4_096 : 0
        settings.shortPartBytes = 20_000
        settings.maintenance.orphanSearchInterval = .seconds(3)
        settings.maintenance.orphanAge = .zero
        settings.maintenance.sparesInFlight = scenario.sparesInFlight
        settings.manifests.references = scenario.referenceLimits
        settings.metadata.detachedListBytes = scenario.detachedListBytes
        settings.maintenance.repairInterval = .seconds(15)
        settings.maintenance.probeInterval = scenario.checksCleanup ? .seconds(2) : .seconds(3_600)
        settings.maintenance.repairRetry = .seconds(4)
        settings.maintenance.chunkScrubPeriod = .seconds(40)
        settings.maintenance.chunkScrubPause = .seconds(2)
        if scenario.seed.isMultiple(of: 3) { settings.maintenance.positionPause = .milliseconds(1) }
        settings.maintenance.repairPause = .milliseconds(500)
        settings.membership.contentTimeout = .seconds(5)
        settings.membership.isAutomatic = scenario.layoutChanges?.isAutomatic == true
        settings.membership.layoutRecoveryInterval = .seconds(2)
        settings.membership.layoutRecoveryTurn = .seconds(4)
        settings.metadata.forwardAfter = scenario.forwardAfter
        // Short chunks, so that small bodies have stripes of all sizes.
        settings.chunks.codedChunkBlocks = 2
        if scenario.seed.isMultiple(of: 2) { settings.chunks.replicatedBytesMax = 30_000 }
        // Short steps, so that a small object is longer than the read-ahead.
        if scenario.hasLongTransfers { settings.chunks.readBlocks = 1 }
        if let bytes = scenario.uploadBytes { settings.chunks.uploadBytes = bytes }
        if scenario.repairsOften {
            settings.maintenance.repairInterval = .seconds(1)
            settings.maintenance.repairRetry = .seconds(1)
            settings.maintenance.probeInterval = .milliseconds(500)
        }
        #if INJECTED_BUGS
        settings.injectedBugs = scenario.injectedBug?.hooks ?? []
        #endif
        return settings
    }

    /// Runs a scenario to its end.
    package static func run(_ scenario: Scenario) -> RunReport {
        var (report, leaks) = Self.result(of: scenario)
        report.leakedObjects = leaks.names
        return report
    }

    /// Runs a scenario and shuts the cluster down.
    private static func result(of scenario: Scenario) -> (RunReport, LeakReport) {
        let simulator = Simulator(seed: scenario.seed)
        let log = EventLog(simulator)
        let world = World(scenario, simulator, log)
        do {
            try simulator.run(steps: Self.stepsMax) { await world.play() }
        } catch {
            let pending = world.history.pending.joined(separator: ", ")
            world.history.report(Violation(.noProgress, "\(error); pending: \(pending)"))
        }
        world.finalClient.recordCompletions()
        let (checked, gaveUp) = world.history.check(pairs: world.workload.partner(of:))
        let counts = world.history.counts
        let report = RunReport(
            scenario: scenario,
            violations: world.history.violations,
            operations: counts.total,
            copies: counts.copies,
            succeeded: counts.succeeded,
            unknown: counts.unknown,
            checked: checked,
            gaveUp: gaveUp,
            layoutChanges: world.changer?.completed ?? 0,
            crashes: world.cluster.all.reduce(0) { $0 + $1.machine.crashes },
            drills: world.drill.failures,
            writes: world.cluster.all.reduce(WriteCounts()) { $0 + $1.writes },
            steps: simulator.steps,
            virtualSeconds: simulator.nanoseconds / 1_000_000_000,
            traceHash: simulator.traceHash,
            events: log.lines
        )
        return (report, world.cluster.end(with: world.points?.site2))
    }

    private var simulator: Simulator { self.cluster.simulator }

    var workload: Workload { self.scenario.workload }

    private var inspection: Inspection {
        Inspection(cluster: self.cluster, history: self.history) {
            [damages = self.scenario.faults.damagesReplicas, changer = self.changer] in
            damages || changer?.lacksReplicas == true ? 1 : 0
        }
    }

    private var keyOperator: KeyOperator? {
        self.scenario.encrypts ? KeyOperator(cluster: self.cluster, history: self.history) : nil
    }

    private var codeOperator: CodeOperator? {
        guard self.scenario.codesContent, self.scenario.nodes >= 3 else { return nil }
        return CodeOperator(cluster: self.cluster, history: self.history)
    }

    /// The client that checks everything at the end.
    private var finalClient: Client { self.clients[self.clients.count - 1] }

    private var versionClient: VersionClient {
        VersionClient(client: self.finalClient, model: self.versions)
    }

    private func play() async {
        let plan = self.scenario.faults
        self.cluster.log.record(
            "\(self.scenario.nodes) nodes, \(self.scenario.workload.clients) clients, "
                + "\(self.scenario.workload.keys) keys, faults: "
                + (plan.kinds.isEmpty ? "none" : plan.kinds.map(\.rawValue).joined(separator: " "))
        )
        self.keyOperator?.install()
        if self.scenario.formsUnderFaults { self.faults.disturbFormation() }
        for site in [self.cluster, self.points?.site2].compactMap(\.self) {
            for member in site.members { site.start(member) }
        }
        guard await self.cluster.waitUntilReady(within: Self.timeout) else {
            self.history.report(Violation(.noProgress, "the cluster does not form"))
            return
        }
        guard await self.keyOperator?.waitFor(version: 1) != false else { return }
        guard await self.codeOperator?.enable() != false else { return }
        guard await self.createBucket() else { return }
        await self.runPhases()
        guard await self.waitForNodes() else { return }
        self.checkRetired()
        self.faults.state.withLock { $0.violations }.forEach(self.history.report)
        self.checkUninterrupted()
        self.checkReplays()
        await self.readEverything()
        await self.writeEverywhere()
        await self.jobs?.check()
        await self.imports?.check()
        await self.locks?.check()
        await self.appends?.check()
        await self.snapshots?.check()
        await self.events?.check(self.inspection)
        await self.points?.check()
        await self.replication?.check()
        guard self.scenario.checksCleanup else { return await self.finishLayoutChanges() }
        // A member that is lost for good keeps the old key active, and allows no further failure.
        if !self.cluster.all.contains(where: \.isRetired) {
            await self.keyOperator?.retire(version: 1, self.inspection, keys: self.workload.allKeys)
            await self.runDrills()
        }
        await self.abortUploads(in: self.cluster.bucket)
        if let appends = self.appends {
            await self.abortUploads(in: AppendClient.bucket)
            await appends.deleteLog()
        }
        // Replicas collect garbage in turn; this is the delay of the last one.
        await self.simulator.sleep(nanoseconds: 65_000_000_000)
        await self.readEverything()
        await self.expiry?.check(self.inspection)
        await self.locks?.check()
        await self.appends?.check()
        await self.snapshots?.check()
        await self.events?.check(self.inspection)
        let inspection = self.inspection
        await inspection.checkReferences(keys: self.scenario.workload.allKeys)
        await inspection.checkContent(keys: self.scenario.workload.allKeys)
        // Chunks that a permanently lost node may need are not removed.
        guard !self.cluster.all.contains(where: \.isRetired) else { return }
        await inspection.checkRepaired(keys: self.scenario.workload.allKeys)
        await inspection.checkDecided()
        inspection.checkLayouts()
        if let snapshots = self.snapshots {
            await inspection.checkSizes()
            await snapshots.deleteAll()
        }
        await self.checkLeaks(inspection)
        await inspection.checkSizes()
    }

    /// Runs the drills, and then one more rotation, which meets the rows that they have left.
    private func runDrills() async {
        guard !self.scenario.drills.isEmpty || !self.scenario.frozenJobs.isEmpty || self.scenario.abandonedWrites > 0
        else { return }
        for _ in 0..<Int(Self.timeout.components.seconds) where self.changer?.isRunning == true {
            await self.simulator.sleep(nanoseconds: 1_000_000_000)
        }
        await self.drill.freezeRunners(importingFrom: self.remote)
        await self.drill.abandonWrites()
        guard !self.scenario.drills.isEmpty else { return }
        await self.drill.run {
            self.keyOperator?.rotate(to: 3)
            await self.keyOperator?.retire(version: 2, self.inspection, keys: self.workload.allKeys)
        }
    }

    /// Checks that no operation has failed, if the scenario has layout changes as its only event.
    private func checkUninterrupted() {
        let counts = self.history.counts
        guard self.scenario.expectsNoFailure, counts.failed + counts.unknown > 0 else { return }
        self.history.report(Violation(.noProgress, "\(counts.failed + counts.unknown) operations have failed"))
    }

    /// Waits for the last layout change and reads everything again.
    private func finishLayoutChanges() async {
        let inspection = self.inspection
        for _ in 0..<Int(Self.timeout.components.seconds) where inspection.isLayoutJoint {
            await self.simulator.sleep(nanoseconds: 1_000_000_000)
        }
        inspection.checkLayouts()
        await self.readEverything()
    }

    /// Reports leaks that remain after orphan searches and garbage collection.
    private func checkLeaks(_ inspection: Inspection) async {
        let keys = self.scenario.workload.allKeys
        var leaks = await inspection.leaks(keys: keys)
        for _ in 0..<Self.cleanupWaitsMax where !leaks.isEmpty {
            await self.simulator.sleep(nanoseconds: 20_000_000_000)
            leaks = await inspection.leaks(keys: keys)
        }
        for leak in leaks { self.history.report(Violation(.leak, leak)) }
        guard !leaks.isEmpty else { return }
        self.cluster.log.record("\(leaks.count) leaks")
    }

    /// Creates the bucket, with retries.
    private func createBucket() async -> Bool {
        for _ in 0..<Int(Self.timeout.components.seconds) {
            for member in self.cluster.members where member.coordinator != nil {
                if self.workload.versions.clients > 0, await !self.versionClient.createBucket() {
                    continue
                }
                if await self.expiry?.createBucket() == false { continue }
                if await self.jobs?.createBuckets() == false { continue }
                if await self.imports?.begin() == false { continue }
                if await self.events?.createBucket() == false { continue }
                if await self.replication?.createBucket() == false { continue }
                if await self.points?.createBuckets() == false { continue }
                if await self.locks?.createBucket() == false { continue }
                if await self.appends?.createBucket() == false { continue }
                if await self.snapshots?.createBucket() == false { continue }
                if await self.finalClient.createBucket(at: member) { return true }
            }
            await self.simulator.sleep(nanoseconds: 1_000_000_000)
        }
        self.history.report(Violation(.noProgress, "the bucket cannot be created"))
        return false
    }

    /// Runs the three phases until every client has finished.
    private func runPhases() async {
        let phase = UInt64(self.scenario.phase.milliseconds) * 1_000_000
        let start = self.simulator.nanoseconds
        let environment = self.simulator.environment()
        let finished = CompletionCount(
            self.workload.clients + self.workload.versions.clients
                + [
                    self.jobs != nil, self.imports != nil, self.snapshots != nil, self.events != nil,
                    self.replication != nil, self.points != nil,
                ].count { $0 } + (self.appends == nil ? 0 : AppendClient.writers)
        )
        if let imports = self.imports {
            environment.background.run {
                await imports.run(until: start + 3 * phase)
                finished.add()
            }
        }
        if let replication = self.replication {
            environment.background.run {
                await replication.run(until: start + 3 * phase)
                finished.add()
            }
        }
        if let points = self.points {
            environment.background.run {
                await points.run(until: start + 3 * phase)
                finished.add()
            }
        }
        if let events = self.events {
            environment.background.run {
                await events.run(until: start + 3 * phase)
                finished.add()
            }
        }
        if let jobs = self.jobs {
            environment.background.run {
                await jobs.run(until: start + 3 * phase)
                finished.add()
            }
        }
        if let snapshots = self.snapshots {
            environment.background.run {
                await snapshots.run(until: start + 3 * phase)
                finished.add()
            }
        }
        for _ in 0..<self.workload.versions.clients {
            environment.background.run {
                await self.versionClient.run(until: start + 3 * phase)
                finished.add()
            }
        }
        for client in self.clients.prefix(self.scenario.workload.clients) {
            environment.background.run {
                await client.run(until: start + 3 * phase)
                finished.add()
            }
        }
        if let expiry = self.expiry {
            for writer in 1...ExpiryClient.writers {
                environment.background.run {
                    await expiry.run(writer: writer, until: start + 3 * phase)
                }
            }
        }
        if let locks = self.locks {
            for writer in 1...LockClient.writers {
                environment.background.run {
                    await locks.run(writer: writer, until: start + 3 * phase)
                }
            }
        }
        if let appends = self.appends {
            for writer in 0..<AppendClient.writers {
                environment.background.run {
                    await appends.run(writer: writer, until: start + 3 * phase)
                    finished.add()
                }
            }
        }
        if self.scenario.searchesOrphans {
            var inspection = self.inspection
            inspection.readsPages = false
            let searcher = OrphanSearcher(
                cluster: self.cluster,
                inspection: inspection,
                keys: self.scenario.workload.allKeys
            )
            environment.background.run { await searcher.run(until: start + 3 * phase) }
        }
        if let pause = self.scenario.collectionPause {
            environment.background.run {
                await self.runMaintenance(every: pause, until: start + 3 * phase) {
                    _ = await $0.maintenance.garbage.collect()
                    await $0.maintenance.tombstones.settle()
                }
            }
        }
        if let pause = self.scenario.orphanSearchPause {
            environment.background.run {
                await self.runMaintenance(every: pause, until: start + 3 * phase) {
                    _ = await $0.maintenance.orphans.search()
                }
            }
        }
        if let codes = self.codeOperator {
            if !self.workload.deletesBuckets, !self.scenario.expectsNoFailure {
                environment.background.run { await codes.run(until: start + 2 * phase) }
            }
            // Repair soon hides a stripe that has lacked its spare under faults.
            environment.background.run {
                await self.simulator.sleep(nanoseconds: 2 * phase - phase / 10)
                await self.inspection.checkContent(keys: self.workload.allKeys)
            }
        }
        if let changer = self.changer {
            environment.background.run { await changer.run(until: start + 2 * phase) }
        }
        if self.scenario.faults != .none {
            self.faults.beginLightPhase()
            await self.simulator.sleep(nanoseconds: phase)
            let writer = self.clients[self.scenario.workload.clients]
            environment.background.run { await writer.writeIdleKeys(until: start + 2 * phase) }
            self.keyOperator?.rotate(to: 2)
            await self.faults.runHeavyPhase(until: start + 2 * phase)
        } else {
            await self.simulator.sleep(nanoseconds: 2 * phase)
            self.keyOperator?.rotate(to: 2)
        }
        self.faults.endFaults()
        // All nodes are up, and results of the heavy phase are not overwritten yet.
        _ = await self.cluster.waitUntilReady(within: Self.timeout)
        for key in 0..<self.scenario.workload.allKeys {
            await self.finalClient.get(key, at: self.simulator.draw { $0.pick(self.cluster.members) }, isWhole: true)
        }
        await self.inspection.checkReferences(keys: self.scenario.workload.allKeys)
        await self.inspection.checkContent(keys: self.scenario.workload.allKeys)
        await self.inspection.checkUploads(keys: self.scenario.workload.allKeys)
        await self.simulator.sleep(nanoseconds: phase)
        for _ in 0..<Int(Self.timeout.components.seconds) where !finished.isComplete {
            await self.simulator.sleep(nanoseconds: 1_000_000_000)
        }
        if !finished.isComplete {
            let pending = self.history.pending.joined(separator: ", ")
            self.history.report(Violation(.noProgress, "operations do not end: \(pending)"))
        }
    }

    /// Runs a maintenance task on all nodes, more often than their own schedule, until `end`, in virtual nanoseconds.
    private func runMaintenance(
        every pause: Duration,
        until end: UInt64,
        _ work: @escaping @Sendable (Coordinator) async -> Void
    ) async {
        let microseconds = Int(pause.milliseconds) * 1_000
        let environment = self.simulator.environment()
        for member in self.cluster.members {
            environment.background.run {
                while self.simulator.nanoseconds < end {
                    let wait = self.simulator.draw { $0.number(in: 1...(2 * microseconds)) }
                    await self.simulator.sleep(nanoseconds: UInt64(wait) * 1_000)
                    guard let coordinator = member.coordinator else { continue }
                    await member.machine.perform { await work(coordinator) }
                }
            }
        }
    }

    /// Checks that recovery has restored the manifests that only volumes had durably.
    ///
    /// Clients would rarely notice: anti-entropy soon fetches the row from another replica.
    private func checkReplays() {
        guard !self.scenario.faults.has(.bitFlips), !self.scenario.faults.has(.lostDisks) else { return }
        for member in self.cluster.all where !member.isRetired {
            guard let row = member.forgottenRows.first, let key = try? RegisterKey(row: row) else { continue }
            self.history.report(Violation(.forgottenAccept, "\(member.name) has lost \(key)"))
        }
    }

    /// Waits until all nodes are ready.
    ///
    /// - Returns: False if one is not.
    private func waitForNodes() async -> Bool {
        if await self.cluster.waitUntilReady(within: Self.timeout) { return true }
        for member in self.cluster.members where member.coordinator == nil {
            self.history.report(Violation(.cannotOpen, "\(member.name): \(member.failure ?? "still starting")"))
        }
        return false
    }

    /// Reads every key through every node, and lists the bucket: nothing may fail.
    private func readEverything() async {
        if await !self.versionClient.readEverything() {
            self.history.report(Violation(.contentAtRisk, "old versions cannot be read"))
        }
        for member in self.cluster.members {
            for key in 0..<self.scenario.workload.allKeys {
                guard await !self.finalClient.get(key, at: member, isWhole: true) else { continue }
                self.history.report(Violation(.contentAtRisk, "k\(key) cannot be read through \(member.name)"))
            }
            let failed = self.history.counts.failed
            await self.finalClient.listAll(at: member)
            if self.history.counts.failed > failed {
                self.history.report(Violation(.noProgress, "the bucket cannot be listed through \(member.name)"))
            }
        }
    }

    /// Aborts all open uploads of a bucket.
    private func abortUploads(in bucket: BucketName) async {
        await self.inspection.checkUploads(keys: self.scenario.workload.allKeys)
        // With retries, as clients do: an old promise can leave one write uncertain.
        for _ in 0..<3 where await self.finalClient.abortUploads(in: bucket, at: self.cluster.members[0]) {
            return
        }
        self.history.report(Violation(.noProgress, "uploads cannot be aborted"))
    }

    /// Puts and copies through every node; each must succeed, with one retry.
    ///
    /// A retry is needed if a replica is being replaced and an old promise leaves one write uncertain (seed
    /// 67732147058). Through a node with a slow clock more may be needed: until the clock has caught up, its manifests
    /// are below the floor that others have raised.
    private func writeEverywhere() async {
        for (number, member) in self.cluster.members.enumerated() {
            var isDone = false
            for attempt in 0..<(self.isSkewed ? 12 : 2) where !isDone {
                if attempt > 0 { await self.simulator.sleep(nanoseconds: 1_000_000_000) }
                isDone = await self.write(number % self.scenario.workload.keys, at: member)
            }
            guard !isDone else { continue }
            self.history.report(Violation(.noProgress, "\(member.name) cannot write although the cluster is healthy"))
        }
    }

    private var isSkewed: Bool {
        self.scenario.faults.has(.skew) || self.scenario.faults.has(.resettingClocks)
            || self.scenario.faults.hasFastClock
    }

    /// - Returns: Whether a put and a copy succeeded or were correctly refused.
    private func write(_ key: Int, at member: Member) async -> Bool {
        let before = self.history.counts
        await self.finalClient.put(key, at: member)
        await self.finalClient.copy(key, to: (key + 1) % self.scenario.workload.keys, at: member)
        let after = self.history.counts
        return after.failed == before.failed && after.unknown == before.unknown
    }
}

extension Scenario {
    /// Whether nodes take jobs from runners that are merely slow, between two of their heartbeats.
    var hasRivalRunners: Bool { self.seed.isMultiple(of: 2) }
}
