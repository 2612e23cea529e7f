import CommandSupport
import Cryptography
import FoundationEssentials
import Glibc
import NIOCore
import NodeSettings
import OutgoingHTTP
import S3Client
import S3Protocol
import StoreModel
import Synchronization

/// Stores an object, copies it by reference and independently, reads all back, and measures it; then runs the
/// ``FolderDemo``, and copies the object again with a killed node.
///
/// The steps use different nodes. Times are measured here; bytes are differences of the nodes' metrics.
struct Demo: Sendable {
    let cluster: LocalCluster
    let content: DemoContent
    /// The path of the folder to store; nil if there is none.
    let folder: String?
    /// The cluster's directory, for the headline.
    let title: String
    /// The buckets of the object and of the folder; both are new, so that no object of a user is replaced.
    private let bucket: String
    private let folderBucket: String

    init(cluster: LocalCluster, content: DemoContent, folder: String?, title: String) async throws {
        self.cluster = cluster
        self.content = content
        self.folder = folder
        self.title = title
        let taken = Set(try await cluster.client(1).buckets())
        var number = 1
        while taken.contains("demo-\(number)") { number += 1 }
        self.folderBucket = "demo-\(number)"
        self.bucket = taken.contains("demo") ? self.folderBucket : "demo"
    }

    /// - Throws: if a step fails, wrong bytes are read, or a copy moves bytes that it should not.
    func run() async throws {
        let count = self.cluster.plan.nodes
        Terminal.print(
            "triolet demo: \(count) nodes, replicas \(min(3, count)), write quorum"
                + " \(min(3, count) / 2 + 1), data in \(self.title)"
        )
        try await self.client(1).createBucket(self.bucket)
        let hash = try self.content.hash()
        try await self.put(hash)
        try await self.copyByReference(to: "copy", isClusterIdle: true)
        try await self.copyIndependently(to: "own")
        var copies = ["copy", "own"]
        for key in copies { try await self.get(key, hash) }
        if let folder {
            try await FolderDemo(cluster: self.cluster, path: folder).run(in: self.folderBucket)
        } else {
            Terminal.print("To copy and roll back a folder, too, name one with --folder.")
        }
        if count >= 3, let process = self.cluster.process(count) {
            process.send(SIGKILL)
            _ = await process.ended(within: .seconds(5))
            Terminal.print("kill -9 n\(count)")
            try await self.copyByReference(to: "copy2", isClusterIdle: false)
            try await self.copyIndependently(to: "own2")
            copies += ["copy2", "own2"]
            for key in copies.suffix(2) { try await self.get(key, hash) }
        }
        Terminal.print("All \(copies.count) copies equal the original.")
    }

    // MARK: Steps

    private func put(_ hash: [UInt8]) async throws {
        let source = Mutex(try self.content.reader())
        let (moved, time) = try await self.measured {
            try await self.client(1).put(
                "original",
                in: self.bucket,
                count: self.content.bytes,
                hash: hash,
                body: { try source.withLock { try $0.next() } }
            )
        }
        let replicas = UInt64(min(3, self.cluster.plan.nodes))
        // A small object has no chunks.
        let stored = moved.written == 0 ? self.content.bytes : moved.written / replicas
        self.say(
            "PUT",
            "original",
            ByteSize.text(bytes: self.content.bytes) + ", compressed to \(ByteSize.text(bytes: stored)) x \(replicas)",
            time
        )
    }

    /// `isClusterIdle` is false if the loss of a node may cause traffic that is not the copy's.
    private func copyByReference(to key: String, isClusterIdle: Bool) async throws {
        // On a busy machine a late replica of the original may arrive during the copy. The copy is then measured again:
        // if it moved content, it would do so every time.
        for attemptsLeft in (0..<10).reversed() {
            let (moved, time) = try await self.measured {
                try await self.client(2).copy("original", in: self.bucket, to: key, in: self.bucket)
            }
            let isQuiet = moved.onTheWire == 0 || !isClusterIdle
            guard moved.through + moved.pulled == 0, isQuiet || attemptsLeft > 0 else {
                throw Failure("a copy by reference moved content: \(moved)")
            }
            if isQuiet { return self.say("COPY", key, "by reference: 0 bytes moved", time) }
        }
    }

    private func copyIndependently(to key: String) async throws {
        let (moved, time) = try await self.measured {
            try await self.client(1).copy(
                "original",
                in: self.bucket,
                to: key,
                in: self.bucket,
                headers: [HeaderField("x-triolet-copy-mode", "independent")]
            )
        }
        guard moved.through == 0 else {
            throw Failure("an independent copy went through its coordinator: \(moved)")
        }
        self.say("COPY", key, "independent: \(ByteSize.text(bytes: moved.onTheWire)) from node to node", time)
    }

    private func get(_ key: String, _ hash: [UInt8]) async throws {
        let started = ContinuousClock.now
        let received = try await self.client(2).sha256(of: key, in: self.bucket)
        guard received == hash else { throw Failure("wrong content: SHA-256 of \(key) differs") }
        self.say("GET", key, "sha256 equal", ContinuousClock.now - started)
    }

    // MARK: Measuring

    /// Content that moved between nodes during a step, in bytes as stored.
    private struct Moved: CustomStringConvertible {
        /// From the coordinator to replicas, and from replicas to it.
        let through: UInt64
        /// From replica to replica.
        let pulled: UInt64
        /// Between processes, in all directions.
        let onTheWire: UInt64
        /// By all replicas together.
        let written: UInt64

        var description: String {
            "\(self.through) bytes through a coordinator, \(self.pulled) between replicas,"
                + " \(self.onTheWire) on the wire"
        }
    }

    private func measured(_ step: () async throws -> S3Response) async throws -> (moved: Moved, time: Duration) {
        let before = try await self.quiescentSample()
        let started = ContinuousClock.now
        _ = try await step()
        let time = ContinuousClock.now - started
        let after = try await self.quiescentSample()
        func more(_ name: String, _ labels: [String: String] = [:]) -> UInt64 {
            after.more(than: before, "triolet_" + name, labels)
        }
        return (
            moved: Moved(
                through: more("coordinator_chunk_bytes_total"),
                pulled: more("copy_chunk_bytes_pulled_total"),
                onTheWire: more("peer_body_bytes_total", ["direction": "sent"]),
                // A replica that gets its chunk from a relay counts it as pulled.
                written: more("node_chunk_bytes_written_total") + more("node_chunk_bytes_pulled_total")
            ), time: time
        )
    }

    /// A sample taken while nothing is transferred: the third replica of a chunk may be written after the response.
    private func quiescentSample() async throws -> MetricSample {
        let name = "triolet_peer_body_bytes_total"
        var sample = try await MetricSample.take(from: self.cluster)
        for _ in 0..<1_000 {
            try await Task.sleep(for: .milliseconds(50))
            let next = try await MetricSample.take(from: self.cluster)
            if next.sum(name) == sample.sum(name) { return next }
            sample = next
        }
        throw Failure("timed out waiting for background replication to finish")
    }

    private func client(_ number: Int) -> S3Client {
        self.cluster.client(min(number, self.cluster.plan.nodes))
    }

    private func say(_ verb: String, _ key: String, _ what: String, _ time: Duration) {
        Self.say(verb, "\(self.bucket)/\(key)", what, in: time)
    }

    /// Prints the line of one step, which fits into 80 columns.
    static func say(_ verb: String, _ address: String, _ what: String, in time: Duration) {
        func column(_ text: String, _ width: Int) -> String {
            text + String(repeating: " ", count: max(1, width - text.count))
        }
        Terminal.print(column(verb, 10) + column(address, 17) + column(what, 43) + DurationText.text(time))
    }
}

extension S3Client {
    /// Reads an object, and returns the SHA-256 of its content.
    func sha256(of key: String, in bucket: String) async throws -> [UInt8] {
        try await self.get(key, in: bucket) { _, body in
            var received = Digest(.sha256)
            while let part = try await body.next() { received.update(part) }
            return received.finalize()
        }
    }
}
