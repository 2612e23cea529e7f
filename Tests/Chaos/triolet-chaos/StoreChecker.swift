import Foundation
import NIOCore
import NIOHTTP1
import S3Client
import S3Protocol
import SimulatedRuntime
import Simulation

/// Checks the store's guarantees after all faults have ended.
struct StoreChecker: Sendable {
    let cluster: ChaosCluster
    let recorder: Recorder
    let snapshots: SnapshotWatch
    /// Maximum clock skew of the run: deleted data may be kept for that much longer.
    let skew: Duration
    let say: @Sendable (String) -> Void

    private static let timeout = TimeAmount.seconds(20)
    private static let attempts = 5
    /// Space that a node preallocates, in bytes (docs/decisions/0004-volumes.md).
    private static let preallocatedBytes = 64 << 20

    private var history: History { self.recorder.history }

    private func client() -> ChaosClient {
        ChaosClient(
            recorder: self.recorder,
            nodes: self.cluster.numbers.map {
                self.cluster.client($0, timeout: Self.timeout)
            },
            pause: .zero,
            random: .init(seed: 1)
        )
    }

    private func report(_ kind: Violation.Kind, _ details: String) {
        self.history.report(Violation(kind, details))
    }

    /// Checks reads, replicas and linearizability.
    ///
    /// - Returns: The number of operations checked, and of keys on which the checker gave up.
    func check() async throws -> (checked: Int, gaveUp: Int) {
        await self.readEverything(through: Array(self.cluster.numbers))
        self.say("  read every key through every node")
        try await self.repairAll()
        self.say("  no replica is missing")
        if self.cluster.numbers.count > 2 {
            for down in self.cluster.numbers {
                self.cluster.send(SIGKILL, to: down)
                try await self.cluster.waitForEnd(down)
                await self.readEverything(through: self.cluster.numbers.filter { $0 != down })
                try self.cluster.start(down)
                try await self.cluster.waitUntilReady(down)
            }
        }
        self.say("  read every key with each node down in turn")
        let pending = self.history.pending
        if !pending.isEmpty { self.report(.noProgress, "still in flight: \(pending)") }
        return self.history.check()
    }

    /// Checks only what clients observe.
    func checkReads() async -> (checked: Int, gaveUp: Int) {
        await self.readEverything(through: Array(self.cluster.numbers))
        return self.history.check()
    }

    /// Reads each key through each of the nodes, lists everything, and reads the snapshots.
    private func readEverything(through nodes: [Int]) async {
        await self.snapshots.check(through: nodes[0])
        let keys = self.recorder.keys * self.recorder.generations
        await withDiscardingTaskGroup { group in
            for worker in 0..<4 {
                group.addTask {
                    var client = self.client()
                    for key in stride(from: worker, to: keys, by: 4) {
                        for node in nodes {
                            await self.read(key, at: node, &client)
                        }
                    }
                    guard worker == 0 else { return }
                    for generation in 0..<self.recorder.generations {
                        for node in nodes { _ = await client.list(generation, at: node) }
                    }
                }
            }
        }
    }

    private func read(_ key: Int, at node: Int, _ client: inout ChaosClient) async {
        for attempt in 0..<Self.attempts {
            if await client.get(key, at: node, isWhole: true) == .answered { return }
            try? await Task.sleep(for: .milliseconds(200 << attempt))
        }
        self.report(.noProgress, "k\(key) cannot be read through n\(node)")
    }

    // MARK: Replicas

    private struct RepairState: Decodable {
        struct Repair: Decodable {
            var running = false
            var rounds = 0
            /// Nil during a check.
            var copiesMissing: Int?
            var waiting = 0
        }

        struct Scrub: Decodable {
            var running = false
            var passes = 0
        }

        var repair: Repair
        var scrub: Scrub
    }

    /// The state of repair and scrub of a node; starts a round of `work` if it is given.
    private func repairState(_ node: Int, start work: String? = nil) async throws -> RepairState {
        let target = work.map { "/v1/repairs/\($0)" } ?? "/v1/repairs"
        let text = try await self.cluster.admin(node, target, work == nil ? .GET : .POST).text
        do {
            let decoder = JSONDecoder()
            decoder.keyDecodingStrategy = .convertFromSnakeCase
            return try decoder.decode(RepairState.self, from: Data(text.utf8))
        } catch { throw ChaosError("invalid response of n\(node) to \(target): \(text)") }
    }

    /// Runs the scrubber and repair rounds on all nodes until no replica is missing.
    private func repairAll() async throws {
        let deadline = ContinuousClock.now + .seconds(120)
        try await withThrowingDiscardingTaskGroup { group in
            for node in self.cluster.numbers {
                group.addTask { try await self.scrub(node, until: deadline) }
            }
        }
        try await withThrowingDiscardingTaskGroup { group in
            for node in self.cluster.numbers {
                group.addTask { try await self.repair(node, until: deadline) }
            }
        }
    }

    private func scrub(_ node: Int, until deadline: ContinuousClock.Instant) async throws {
        let before = try await self.repairState(node).scrub.passes
        _ = try await self.repairState(node, start: "scrub")
        while true {
            let now = try await self.repairState(node).scrub
            if now.passes > before, !now.running { return }
            guard ContinuousClock.now < deadline else {
                return self.report(.noProgress, "the scrub of n\(node) does not end")
            }
            try await Task.sleep(for: .milliseconds(50))
        }
    }

    private func repair(_ node: Int, until deadline: ContinuousClock.Instant) async throws {
        while true {
            let before = try await self.repairState(node).repair.rounds
            _ = try await self.repairState(node, start: "repair")
            var now = try await self.repairState(node)
            while now.repair.rounds <= before, ContinuousClock.now < deadline {
                try await Task.sleep(for: .milliseconds(50))
                now = try await self.repairState(node)
            }
            if now.repair.copiesMissing == 0, now.repair.waiting == 0 { return }
            guard ContinuousClock.now < deadline else {
                return self.report(.notRepaired, "n\(node) still finds missing replicas: \(now.repair)")
            }
            try await Task.sleep(for: .milliseconds(200))
        }
    }

    // MARK: Leaks

    /// Deletes everything and waits until the nodes have removed all chunks.
    func checkLeaks() async throws {
        try await self.snapshots.deleteAll()
        let client = self.cluster.client(1, timeout: Self.timeout)
        while true {
            let page = try await client.list(ChaosClient.bucket)
            for key in page.keys { try await client.delete(key, in: ChaosClient.bucket) }
            if page.keys.isEmpty { break }
        }
        var uploads = S3Request(.get, ChaosClient.bucket)
        uploads.query = [("uploads", "")]
        for upload in try await client.send(uploads).document().all("Upload") {
            var abort = S3Request(.delete, ChaosClient.bucket, upload["Key"])
            abort.query = [("uploadId", upload["UploadId"] ?? "")]
            _ = try await client.send(abort)
        }
        self.say("  deleted everything; checking for leaks")
        let deadline = ContinuousClock.now + .seconds(180) + self.skew
        while let left = try await self.leftover() {
            guard ContinuousClock.now < deadline else { return self.report(.leak, left) }
            try await Task.sleep(for: .milliseconds(200))
        }
    }

    /// Describes chunks that still exist although all objects are deleted.
    private func leftover() async throws -> String? {
        for node in self.cluster.numbers {
            let chunks = try await self.cluster.metric("triolet_chunks_stored", of: node)
            if chunks > 0 { return "\(Int(chunks)) chunks on n\(node)" }
            for directory in [self.cluster.data(node)] + self.cluster.dataDisks(node) {
                let bytes = Damage.volumeBytes(directory)
                if bytes > Self.preallocatedBytes {
                    return "\(bytes >> 20) MiB of volumes in \(directory)"
                }
            }
        }
        return nil
    }
}
