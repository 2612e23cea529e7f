import Foundation
import NIOCore
import S3Client
import SimulatedRuntime
import Simulation

/// Runs one scenario and checks the store's guarantees.
struct ChaosRun: Sendable {
    let scenario: ChaosScenario
    let name: String
    let seed: UInt64
    let binary: String
    let directory: String
    let environment: [String: String]
    /// Whether the program has an injected bug: the run ends with the first violation.
    let isBroken: Bool
    let say: @Sendable (String) -> Void

    /// Time after which clients use new keys: operations of unknown outcome must not accumulate.
    private static let generationSeconds = 8

    func run() async throws -> RunSummary {
        let cluster = try await ChaosCluster(
            self.scenario,
            binary: self.binary,
            directory: self.directory,
            environment: self.environment
        )
        let disks = Disks(self.scenario)
        let summary: RunSummary
        do {
            try disks.mount(cluster)
            try cluster.networks.setUp()
            summary = try await cluster.serving {
                try await self.play(on: cluster, disks)
            }
        } catch {
            disks.thawAll()
            await cluster.end()
            disks.unmount()
            cluster.networks.tearDown()
            throw error
        }
        await cluster.end()
        disks.unmount()
        cluster.networks.tearDown()
        return summary
    }

    private func play(on cluster: ChaosCluster, _ disks: Disks) async throws -> RunSummary {
        if let keyFile = cluster.environment["TRIOLET_ENCRYPTION_KEY_FILE"] {
            try Command.run(self.binary, "encryption", "new-key", keyFile)
        }
        for node in cluster.numbers { try cluster.start(node) }
        do {
            for node in cluster.numbers { try await cluster.waitUntilReady(node) }
        } catch let error as NotReady { throw ChaosError("before any fault: \(error)") }
        let seconds = Int(self.scenario.lasts / .seconds(1))
        let recorder = Recorder(
            seed: self.seed,
            keys: self.scenario.keys,
            generations: max(1, seconds / Self.generationSeconds)
        )
        let timeout = Int64(self.scenario.timeout / .milliseconds(1))
        let clients = cluster.numbers.map {
            cluster.client($0, timeout: .milliseconds(timeout))
        }
        try await self.createBucket(on: cluster)
        let injector = Injector(
            scenario: self.scenario,
            cluster: cluster,
            disks: disks,
            recorder: recorder,
            windows: Windows(),
            say: self.say
        )
        let begin = recorder.now
        let memory = MemoryWatch(cluster)
        let snapshots = SnapshotWatch(cluster, recorder)
        let readyAfter = try await memory.watching {
            try await self.work(recorder, clients, injector, snapshots)
        }
        var summary = RunSummary()
        summary.seconds = Double(recorder.now - begin) / 1e9
        summary.take(recorder, injector.windows.all)
        summary.memory = memory.nodes
        (summary.checked, summary.gaveUp) = try await self.check(recorder, cluster, snapshots) {
            try await injector.endFaults()
        }
        summary.scenario = self.name
        summary.title = self.scenario.title
        summary.seed = self.seed
        summary.faults = self.scenario.faults
        summary.readyAfter = readyAfter.map { $0 / .seconds(1) }
        summary.violations = recorder.history.violations.map(\.description)
        summary.violations += self.scenario.expectations.flatMap { summary.failures($0) }
        summary.links = Self.text(cluster.links.counts)
        return summary
    }

    private func createBucket(on cluster: ChaosCluster) async throws {
        // A new cluster refuses disks, codes and encryption until all know its format and its key.
        func runWhenAccepted(_ command: [String]) async throws {
            let admin = ["--admin", "\(cluster.networks.host(1)):\(cluster.ports[0].admin)"]
            for _ in 0..<300 {
                if (try? await cluster.run(command + admin)) != nil { return }
                try await Task.sleep(for: .milliseconds(200))
            }
            _ = try await cluster.run(command + admin)
        }
        for node in cluster.numbers where !self.scenario.dataDisks.isEmpty {
            try await runWhenAccepted(["disk", "add", "--node", "n\(node)"] + cluster.dataDisks(node))
        }
        if self.scenario.isCoded {
            try await runWhenAccepted(["code", "enable", "4+2", "--default"])
        }
        let options = self.scenario.isEncrypted ? ["--encrypt"] : []
        try await runWhenAccepted(["bucket", "create", ChaosClient.bucket] + options)
    }

    /// Runs the clients during the faults.
    ///
    /// - Returns: Times from the start of a process until it was ready.
    private func work(
        _ recorder: Recorder,
        _ clients: [S3Client],
        _ injector: Injector,
        _ snapshots: SnapshotWatch
    ) async throws -> [Duration] {
        try await withThrowingTaskGroup(of: [Duration].self) { group in
            for number in 0..<self.scenario.clients {
                group.addTask {
                    var client = ChaosClient(
                        recorder: recorder,
                        nodes: clients,
                        pause: self.scenario.pause,
                        attemptsMax: self.scenario.attempts,
                        random: .init(seed: self.seed &* 1_000 &+ UInt64(number))
                    )
                    await client.run(for: self.scenario.lasts)
                    return []
                }
            }
            group.addTask { try await injector.run() }
            if let interval = self.scenario.snapshotInterval {
                group.addTask {
                    let count = try await snapshots.run(every: interval, for: self.scenario.lasts)
                    self.say("  created \(count) snapshots")
                    if count == 0 {
                        recorder.history.report(Violation(.noProgress, "no snapshot was created"))
                    }
                    return []
                }
            }
            return try await group.reduce(into: []) { $0 += $1 }
        }
    }

    /// Ends all faults and checks the store; stops at a violation that prevents further checks.
    ///
    /// - Returns: The number of operations checked, and of keys on which the checker gave up.
    private func check(
        _ recorder: Recorder,
        _ cluster: ChaosCluster,
        _ snapshots: SnapshotWatch,
        endFaults: () async throws -> Void
    ) async throws -> (checked: Int, gaveUp: Int) {
        let history = recorder.history
        var result = (checked: 0, gaveUp: 0)
        do {
            try await endFaults()
            self.say("  all faults have ended; checking")
            let checker = StoreChecker(
                cluster: cluster,
                recorder: recorder,
                snapshots: snapshots,
                skew: self.scenario.skew,
                say: self.say
            )
            if self.isBroken {
                result = await checker.checkReads()
                if !history.violations.isEmpty { return result }
            }
            result = try await checker.check()
            try await checker.checkLeaks()
        } catch let error as NotReady {
            // The other checks need all nodes.
            history.report(Violation(.cannotOpen, "\(error)"))
        } catch  where !history.violations.isEmpty { self.say("  the checks end early: \(error)") }
        return result
    }

    private static func text(_ counts: Links.Counts) -> String {
        [
            ("connections", counts.connections), ("MiB", counts.bytes >> 20), ("broken", counts.broken),
            ("half closed", counts.halfClosed), ("bits flipped", counts.bitsFlipped),
            ("packets retransmitted", counts.late), ("duplicate connections", counts.duplicates),
            ("packets dropped", counts.dropped),
        ].filter { $0.1 > 0 }.map { "\($0.1) \($0.0)" }.joined(separator: ", ")
    }
}

extension ChaosScenario {
    /// The maximum clock skew.
    var skew: Duration {
        let seconds = self.events.map { event in
            if case .skew(_, let seconds) = event.action { abs(seconds) } else { 0 }
        }
        return .seconds(seconds.max() ?? 0)
    }

    /// Number of faults; starts and replacements are none.
    var faults: Int {
        self.events.reduce(0) { sum, event in
            switch event.action {
            case .kill(let nodes), .stop(let nodes), .pause(let nodes), .empty(let nodes), .skew(let nodes, _),
                .fill(let nodes), .slowDisk(let nodes, _), .hangDisk(let nodes), .cutPower(let nodes):
                sum + nodes.count
            case .flip(let bits, _, let nodes): sum + bits * nodes.count
            case .link(let links, _): sum + links.count
            case .start, .replace, .writeBack: sum
            }
        }
    }
}
