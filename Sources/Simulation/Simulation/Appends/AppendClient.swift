import Coordinator
import NIOCore
import ObjectStore
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization

/// Appends records to shared logs and to copies of these, and checks that the logs are linearizable.
///
/// Each record begins with the number of its operation, so content shows which appends it has. A log only grows, so its
/// last record is its state, and an append is a write on condition of that record.
final class AppendClient: Sendable {
    /// Content as a client has read it.
    struct View: Sendable {
        /// The number of its last record; 0 if the key has no object.
        var last = 0
        var summary: ObjectSummary?

        var size: UInt64 { self.summary?.size ?? 0 }
    }

    struct State {
        /// The offset and the length of each record that was sent, by its number.
        var records: [Int: (offset: UInt64, bytes: Int)] = [:]
        /// The operations on each log.
        var operations: [ObjectName: [KeyOperation]] = [:]
        /// The highest value of a tag that the first log has acknowledged.
        var tag = 0
        /// Whether an edit of that tag may still be in flight, and replace a later one.
        var isTagUnknown = false
        var tokens = 0
    }

    static let writers = 3
    /// About this many operations of each writer fit into a run, at most.
    private static let operations = 50
    /// The first log has only appends by offset, and a tag; the second one also grows by part copies.
    static let logs = ["tagged", "mixed"].map(AppendClient.name)
    /// One key for each writer, which gets copies of the logs and appends of its own.
    static let copies = (0..<AppendClient.writers).map { AppendClient.name("copy-\($0)") }
    static let bucket = AppendClient.logs[0].bucket.name

    let cluster: Cluster
    let history: History
    let oracle: BodyOracle
    let state = Mutex(State())

    init(_ cluster: Cluster, history: History, seed: UInt64) {
        self.cluster = cluster
        self.history = history
        self.oracle = BodyOracle(seed: seed)
    }

    var simulator: Simulator { self.cluster.simulator }

    private static func name(_ key: String) -> ObjectName {
        guard let bucket = BucketName("appends"), let key = ObjectKey(key) else {
            preconditionFailure("The names of the simulation are valid.")
        }
        return ObjectName(bucket, key)
    }

    /// - Returns: whether the bucket exists afterwards.
    func createBucket() async -> Bool {
        let result = await self.cluster.execute("create the bucket of appends") { coordinator throws(ClusterError) in
            try await coordinator.createBucket(Self.bucket, settings: self.cluster.subscribing(BucketSettings()))
        }
        if case .failure(let error)? = result { return error.code == .bucketAlreadyOwned }
        return result != nil
    }

    /// Runs random operations until `end`, in virtual nanoseconds.
    func run(writer: Int, until end: UInt64) async {
        // Each append reads its whole log, so a long run has longer pauses instead of more operations.
        let pauseMax = max(150, Int((end - min(end, self.simulator.nanoseconds)) / 1_000_000) * 2 / Self.operations)
        while self.simulator.nanoseconds < end {
            let (pause, kind, log) = self.simulator.draw {
                ($0.number(in: 1...pauseMax), $0.number(in: 0...19), $0.pick(Self.logs))
            }
            await self.simulator.sleep(nanoseconds: UInt64(pause) * 1_000_000)
            switch kind {
            case 0: await self.copy(log, to: Self.copies[writer])
            case 1...2: await self.append(to: Self.copies[writer], byParts: kind == 1)
            case 3...7 where writer == 0: await self.editTag()
            case 8...11: await self.append(to: Self.logs[1], byParts: true)
            default: await self.append(to: log, byParts: false)
            }
        }
    }

    /// Reads all keys, and checks the histories of the logs.
    func check() async {
        for name in Self.logs + Self.copies where await self.read(name, attempts: 3) == nil {
            self.history.report(Violation(.contentAtRisk, "\(name) cannot be read"))
        }
        let (operations, numbers) = self.state.withLock { ($0.operations, $0.records.keys) }
        let bodies = Dictionary(uniqueKeysWithValues: numbers.map { ($0, $0) })
        for log in Self.logs {
            guard case .violation(let details) = Linearizability.check(operations[log] ?? [], bodies: bodies) else {
                continue
            }
            self.history.report(Violation(.notLinearizable, "\(log): \(details)"))
        }
    }

    /// Deletes the second log, whose content its copies still need.
    func deleteLog() async {
        let start = self.simulator.nanoseconds
        let result = await self.cluster.execute("delete \(Self.logs[1])") { coordinator throws(ClusterError) in
            try await coordinator.delete(Self.logs[1], condition: .none)
        }
        guard case .success? = result else {
            return self.record(.delete, of: 0, at: Self.logs[1], since: start, isKnown: false)
        }
        self.record(.delete, of: 0, at: Self.logs[1], since: start)
    }

    func record(_ action: KeyOperation.Action, of number: Int, at name: ObjectName, since: UInt64, isKnown: Bool = true)
    {
        let operation = KeyOperation(
            number: number,
            action,
            invoked: since,
            responded: isKnown ? self.simulator.nanoseconds : nil
        )
        self.state.withLock { $0.operations[name, default: []].append(operation) }
    }

    private func copy(_ log: ObjectName, to target: ObjectName) async {
        _ = await self.cluster.execute("copy \(log) to \(target)") { coordinator throws(ClusterError) in
            try await coordinator.copy(CopyRequest(source: log, target: target))
        }
    }

    /// Raises the tag of the first log; one writer does that.
    private func editTag() async {
        let value = self.state.withLock { $0.tag } + 1
        let result = await self.cluster.execute("tag \(Self.logs[0]) with \(value)") {
            coordinator throws(ClusterError) in
            try await coordinator.edit(Self.logs[0], nil, .tags([Tag(key: "edit", value: "\(value)")]), ifStill: nil)
        }
        self.state.withLock { state in
            if case .success? = result { state.tag = value }
            if Client.isUnknown(result) { state.isTagUnknown = true }
        }
    }

    /// Reads and verifies a key; nil if that fails.
    func read(_ name: ObjectName, attempts: Int = 1) async -> View? {
        let start = self.simulator.nanoseconds
        let tag = self.state.withLock { $0.tag }
        let result = await self.cluster.execute("get \(name)") { coordinator throws(ClusterError) in
            let object = try await coordinator.open(name)
            let reader = object.read(0..<object.summary.size)
            var bytes = ByteBuffer()
            while var piece = try await reader.next() { bytes.writeBuffer(&piece) }
            return (summary: object.summary, bytes: bytes)
        }
        var view = View()
        switch result {
        case .success(let found)?:
            view = View(last: self.lastRecord(in: found.bytes, of: name), summary: found.summary)
            let shown = found.summary.tags.first.flatMap { Int($0.value) } ?? 0
            if name == Self.logs[0], shown < tag, !self.state.withLock({ $0.isTagUnknown }) {
                self.history.report(Violation(.wrongVersions, "\(name) has the tag \(shown) after \(tag)"))
            }
        case .failure(let error)? where error.code == .objectNotFound: break
        default: return attempts > 1 ? await self.read(name, attempts: attempts - 1) : nil
        }
        self.record(.read(view.last), of: 0, at: name, since: start)
        return view
    }

    /// Reports content that does not consist of whole records at their offsets.
    private func lastRecord(in content: ByteBuffer, of name: ObjectName) -> Int {
        var rest = content
        var last = 0
        while rest.readableBytes > 0 {
            let offset = UInt64(content.readableBytes - rest.readableBytes)
            last = Int(rest.getInteger(at: rest.readerIndex, endianness: .little, as: UInt32.self) ?? 0)
            guard let record = self.state.withLock({ $0.records[last] }), record.offset == offset,
                rest.readSlice(length: record.bytes) == self.oracle.body(of: last, bytes: record.bytes)
            else {
                self.history.report(Violation(.wrongBytes, "\(name) has no valid record at \(offset)"))
                break
            }
        }
        return last
    }
}

extension Scenario {
    #if INJECTED_BUGS
    /// Appends while replaced manifests are deleted at once.
    mutating func exposeAppendBug(_ bug: InjectedBug) -> Bool {
        let bugs: [InjectedBug] = [
            .ownerSkippedAsLender, .lenderReferencedAfterCommit, .fullLenderTakenForReferenced, .appendIgnoresVersion,
            .appendKeepsStaleTags, .mergeReadsOtherRange, .appendRetryIgnoresBytes,
        ]
        guard bugs.contains(bug) else { return false }
        self.contendForKeys(under: [.lateness])
        self.workload.clients = 1
        self.hasAppends = true
        self.collectionPause = .milliseconds(100)
        self.releaseGrace = .zero
        if bug == .fullLenderTakenForReferenced { self.versionReferences = 1 }
        self.delay(at: .reference, 300, 20_000...200_000)
        return true
    }
    #endif
}
