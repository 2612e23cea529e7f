import Foundation
import NIOCore
import OutgoingHTTP
import S3Client

/// Anti-entropy benchmark: a node misses many writes, restarts, and must soon have them all.
///
/// Rows and chunks are counted by the node's own metrics: clients would get missing objects from the other nodes.
struct CatchUp: Sendable {
    /// Maximum time from the kill of a node until it serves an object again.
    static let restartTimeMax = Duration.seconds(2)
    /// Maximum time from the restart of a node until it has all rows and chunks.
    static let recoveryTimeMax = Duration.seconds(60)
    private static let timeout = Duration.seconds(300)
    private static let bucket = "catch-up"
    private static let writers = 16
    /// Large enough for a chunk: shorter bodies are inline.
    private static let bodyBytes = 20 << 10

    let cluster: ChaosCluster
    let writes: Int
    let say: @Sendable (String) -> Void

    /// - Returns: Failed expectations.
    func run() async throws -> [String] {
        for node in self.cluster.numbers { try self.cluster.start(node) }
        for node in self.cluster.numbers { try await self.cluster.waitUntilReady(node) }
        try await self.client(1).createBucket(Self.bucket)
        try await self.write(0, through: [1, 2, 3])
        var complaints: [String] = []
        for node in self.cluster.numbers { complaints += try await self.killAndServe(node) }

        self.cluster.send(SIGKILL, to: 3)
        try await self.cluster.waitForEnd(3)
        let begin = ContinuousClock.now
        try await self.writeAll(through: [1, 2])
        self.say("n3 is down: \(self.writes) writes in \(Self.text(since: begin))")
        complaints += try await self.recover()
        for node in self.cluster.numbers { complaints += try await self.killAndServe(node) }
        complaints += try await self.verify()
        return complaints
    }

    // MARK: Steps

    /// Measures the time from SIGKILL until the node serves an object, including its start.
    private func killAndServe(_ node: Int) async throws -> [String] {
        let begin = ContinuousClock.now
        self.cluster.send(SIGKILL, to: node)
        try await self.cluster.waitForEnd(node)
        try self.cluster.start(node)
        while await !self.reads(0, through: node) {
            guard ContinuousClock.now < begin + Self.timeout else {
                throw ChaosError("n\(node) does not serve after its restart")
            }
            try await Task.sleep(for: .milliseconds(10))
        }
        let time = ContinuousClock.now - begin
        self.say("n\(node): \(Self.text(time)) from kill -9 to the first object served")
        try await self.cluster.waitUntilReady(node)
        guard time > Self.restartTimeMax else { return [] }
        return ["n\(node) served \(Self.text(time)) after its kill"]
    }

    /// Restarts the node and waits until it has all rows and chunks.
    private func recover() async throws -> [String] {
        let begin = ContinuousClock.now
        try self.cluster.start(3)
        try await self.cluster.waitUntilReady(3)
        self.say("n3 is up, ready after \(Self.text(since: begin))")
        let chunks = try await self.cluster.metric("triolet_chunks_stored", of: 1)
        var rowsTime: Duration?
        var chunksTime: Duration?
        while rowsTime == nil || chunksTime == nil {
            guard ContinuousClock.now < begin + Self.timeout else {
                throw ChaosError("n3 is still missing data: \(try await self.counts())")
            }
            try await Task.sleep(for: .milliseconds(50))
            let time = ContinuousClock.now - begin
            if rowsTime == nil, try await self.hasCompared(3) { rowsTime = time }
            let own = try await self.cluster.metric("triolet_chunks_stored", of: 3)
            if chunksTime == nil, own >= chunks { chunksTime = time }
        }
        let rows = Int(try await self.cluster.metric("triolet_anti_entropy_rows_total", of: 3))
        let time = max(rowsTime ?? .zero, chunksTime ?? .zero)
        self.say(
            "n3 is complete after \(Self.text(time)): \(rows) rows (\(Self.text(rowsTime))),"
                + " \(Int(chunks)) chunks in total (\(Self.text(chunksTime)))"
        )
        var complaints: [String] = []
        if rows < self.writes { complaints.append("anti-entropy brought only \(rows) rows") }
        if time > Self.recoveryTimeMax { complaints.append("recovery took \(Self.text(time))") }
        return complaints
    }

    /// After another restart of all nodes, checks that anti-entropy finds no difference, that no chunk is missing, and
    /// that each object is readable without either of the other nodes.
    private func verify() async throws -> [String] {
        var complaints: [String] = []
        let deadline = ContinuousClock.now + Self.timeout
        while try await !self.hasCompared(3) {
            guard ContinuousClock.now < deadline else { throw ChaosError("n3 does not compare") }
            try await Task.sleep(for: .milliseconds(50))
        }
        let rows = Int(try await self.cluster.metric("triolet_anti_entropy_rows_total", of: 3))
        if rows > 0 { complaints.append("\(rows) rows were missing") }
        for node in self.cluster.numbers {
            let missing = Int(try await self.cluster.metric("triolet_chunk_repairs_waiting", of: node))
            if missing > 0 { complaints.append("n\(node): \(missing) chunks await repair") }
        }
        for down in [1, 2] {
            self.cluster.send(SIGKILL, to: down)
            try await self.cluster.waitForEnd(down)
            let bad = try await self.readAll(through: 3)
            if bad > 0 { complaints.append("\(bad) objects cannot be read without n\(down)") }
            try self.cluster.start(down)
            try await self.cluster.waitUntilReady(down)
        }
        self.say(
            "n3 compared its rows again: \(rows) missing; read all \(self.writes) objects through"
                + " it, without n1 and without n2"
        )
        return complaints
    }

    // MARK: State

    /// Whether anti-entropy has compared all rows of the node since its start.
    private func hasCompared(_ node: Int) async throws -> Bool {
        let text = try await self.cluster.admin(node, "/metrics").text
        return text.split(separator: "\n").contains { line in
            line.hasPrefix("triolet_row_comparisons_total{result=\"complete\"}")
                && line.split(separator: " ").last.flatMap { Double($0) } ?? 0 > 0
        }
    }

    private func counts() async throws -> String {
        var words: [String] = []
        for node in self.cluster.numbers {
            let chunks = try await self.cluster.metric("triolet_chunks_stored", of: node)
            words.append("n\(node) has \(Int(chunks)) chunks")
        }
        return words.joined(separator: ", ")
    }

    // MARK: Objects

    private func client(_ node: Int) -> S3Client {
        self.cluster.client(node, timeout: .seconds(10))
    }

    private static func name(_ number: Int) -> String { "object-\(number)" }

    /// A different body for each number.
    private static func body(_ number: Int) -> ByteBuffer {
        let line = "object \(number); "
        let text = String(repeating: line, count: Self.bodyBytes / line.utf8.count + 1)
        return ByteBuffer(bytes: text.utf8.prefix(Self.bodyBytes))
    }

    private func write(_ number: Int, through nodes: [Int]) async throws {
        var request = S3Request(.put, Self.bucket, Self.name(number))
        request.body = S3Request.Body(Self.body(number))
        var node = nodes[number % nodes.count]
        for attempt in 0... {
            do {
                _ = try await self.client(node).send(request)
                return
            } catch {
                if attempt == 3 { throw error }
                node = nodes[(number + attempt + 1) % nodes.count]
                try await Task.sleep(for: .milliseconds(100))
            }
        }
    }

    private func writeAll(through nodes: [Int]) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for worker in 0..<Self.writers {
                group.addTask {
                    for number in stride(from: worker, to: self.writes, by: Self.writers) {
                        try await self.write(number, through: nodes)
                    }
                }
            }
        }
    }

    private func reads(_ number: Int, through node: Int) async -> Bool {
        let found = try? await self.client(node).get(Self.name(number), in: Self.bucket) { _, body in
            var bytes = ByteBuffer()
            while let part = try await body.next() { bytes.writeImmutableBuffer(part) }
            return bytes
        }
        return found == Self.body(number)
    }

    /// - Returns: The number of objects that are missing or have wrong content.
    private func readAll(through node: Int) async throws -> Int {
        await withTaskGroup(of: Int.self) { group in
            for worker in 0..<Self.writers {
                group.addTask {
                    var bad = 0
                    for number in stride(from: worker, to: self.writes, by: Self.writers)
                    where await !self.reads(number, through: node) { bad += 1 }
                    return bad
                }
            }
            return await group.reduce(0, +)
        }
    }

    private static func text(since begin: ContinuousClock.Instant) -> String {
        self.text(ContinuousClock.now - begin)
    }

    private static func text(_ time: Duration?) -> String {
        String(format: "%.2f s", (time ?? .zero) / .seconds(1))
    }
}
