import Foundation
import NIOCore
import OutgoingHTTP
import S3Client
import SimulatedRuntime
import Simulation
import Synchronization

/// Creates and deletes snapshots during the faults, and checks that none of them changes.
final class SnapshotWatch: Sendable {
    /// Older snapshots are deleted, so that their content is freed during the faults, too.
    private static let keptMax = 3
    private static let attempts = 5

    private let cluster: ChaosCluster
    private let recorder: Recorder
    /// The snapshots that exist, oldest first; each has its first complete read, once there is one.
    private let kept = Mutex<[(name: String, bodies: [String: ByteBuffer]?)]>([])

    init(_ cluster: ChaosCluster, _ recorder: Recorder) {
        self.cluster = cluster
        self.recorder = recorder
    }

    /// Tries to create and read a snapshot after each `interval`, through the nodes in turn.
    ///
    /// - Returns: The number of snapshots that were created.
    func run(every interval: Duration, for duration: Duration) async throws -> Int {
        let end = ContinuousClock.now + duration
        var (attempts, created) = (0, 0)
        while ContinuousClock.now + interval < end {
            try await Task.sleep(for: interval)
            attempts += 1
            let node = attempts % self.cluster.numbers.count + 1
            let name = "s\(attempts)"
            // A snapshot needs all nodes, so many attempts fail.
            let create = ["create", ChaosClient.bucket, "--name", name]
            guard (try? await self.command(create, at: node)) != nil else { continue }
            created += 1
            let bodies = try? await self.read(name, at: node)
            let oldest = self.kept.withLock { kept in
                kept.append((name, bodies))
                return kept.count > Self.keptMax ? kept.removeFirst().name : nil
            }
            if let oldest { try? await self.delete(oldest, at: node) }
        }
        return created
    }

    /// Reads each snapshot through a node, and compares it with its first read.
    func check(through node: Int) async {
        for (index, snapshot) in self.kept.withLock({ $0 }).enumerated() {
            var bodies: [String: ByteBuffer]?
            for attempt in 0..<Self.attempts where bodies == nil {
                if attempt > 0 { try? await Task.sleep(for: .milliseconds(200 << attempt)) }
                bodies = try? await self.read(snapshot.name, at: node)
            }
            if bodies == nil || bodies != snapshot.bodies ?? bodies {
                let fault = bodies == nil ? "cannot be read" : "has changed"
                self.recorder.history.report(
                    Violation(.wrongSnapshot, "snapshot \(snapshot.name) \(fault) through n\(node)")
                )
            } else {
                self.kept.withLock { $0[index].bodies = bodies }
            }
        }
    }

    /// Deletes all snapshots, also those whose creation had an unknown outcome.
    func deleteAll() async throws {
        struct Listed: Decodable { let version: String }
        let lines = try await self.command(["list", ChaosClient.bucket, "--json"], at: 1)
        for line in lines.split(separator: "\n") where line.hasPrefix("{") {
            let snapshot = try JSONDecoder().decode(Listed.self, from: Data(line.utf8))
            try await self.delete(snapshot.version, at: 1)
        }
    }

    private func delete(_ snapshot: String, at node: Int) async throws {
        _ = try await self.command(["delete", ChaosClient.bucket, snapshot, "--yes"], at: node)
    }

    private func command(_ words: [String], at node: Int) async throws -> String {
        let admin = self.cluster.adminOrigin(node).description
        return try await self.cluster.run(["snapshot"] + words + ["--admin", admin])
    }

    /// The content of each key of a snapshot.
    private func read(_ name: String, at node: Int) async throws -> [String: ByteBuffer] {
        let client = self.cluster.client(node, timeout: .seconds(20))
        let bucket = "\(ChaosClient.bucket)--\(name)"
        var bodies: [String: ByteBuffer] = [:]
        var token: String?
        repeat {
            let page = try await client.list(bucket, after: token)
            for key in page.keys {
                bodies[key] = try await client.get(key, in: bucket) { _, body in
                    var bytes = ByteBuffer()
                    while let part = try await body.next() { bytes.writeImmutableBuffer(part) }
                    return bytes
                }
            }
            token = page.next
        } while token != nil
        return bodies
    }
}
