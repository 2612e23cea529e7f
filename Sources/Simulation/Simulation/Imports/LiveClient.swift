import Coordinator
import NIOCore
import ObjectStore
import SimulatedRuntime
import StoreModel
import Synchronization

/// Uses the bucket of a live import; each key's history has to be linearizable across the finish.
///
/// A history begins with the source's object. A key's state is the number of its body, and a list counts as a read of
/// each key that its page covers.
final class LiveClient: Sendable {
    private struct State {
        var operations: [ObjectKey: [KeyOperation]] = [:]
        /// The common prefixes that lists have shown; each needs a key with an object.
        var folders: [(keys: [ObjectKey], operation: KeyOperation)] = []
        /// Body number n is at index n - 1.
        var bodies: [(etag: String, bytes: ByteBuffer)] = []
        var sourceBodies: [ObjectKey: Int] = [:]
    }

    static let keys = (0..<6).flatMap { ["\($0).x", "\($0)/a", "\($0)/b/c"] }.compactMap {
        ObjectKey($0)
    }

    private let cluster: Cluster
    private let history: History
    private let seed: UInt64
    private let state = Mutex(State())

    init(_ cluster: Cluster, history: History, seed: UInt64) {
        self.cluster = cluster
        self.history = history
        self.seed = seed
    }

    private var simulator: Simulator { self.cluster.simulator }

    /// Gives most keys an object at the source; in some runs one is longer than a chunk.
    func fill(_ remote: SimulatedRemote) {
        for key in Self.keys where self.simulator.draw({ $0.chance(permille: 750) }) {
            let (number, body) = self.newBody(isLong: key == Self.keys.last && self.seed.isMultiple(of: 4))
            remote.write(body, to: key)
            self.state.withLock { $0.sourceBodies[key] = number }
            self.record(.write(number, if: .none), of: key, during: (0, 0))
        }
        remote.withState { $0.pageEntries = self.seed.isMultiple(of: 3) ? 100 : 3 }
    }

    /// Sends one request after the other until `end`, in virtual nanoseconds.
    func run(until end: UInt64) async {
        while self.simulator.nanoseconds < end {
            let (choice, key, other) = self.simulator.draw {
                ($0.number(in: 0...12), $0.pick(Self.keys), $0.pick(Self.keys))
            }
            switch choice {
            case 0...2: await self.read(key)
            case 3: await self.put(key)
            case 4...5: await self.delete(key)
            case 6: await self.copy(other, to: key)
            case 7: await self.rename(key)
            default: await self.list(after: key)
            }
            await self.simulator.sleep(nanoseconds: UInt64(self.simulator.draw { $0.number(in: 1...200) }) * 1_000_000)
        }
    }

    /// Reads all keys once more, and judges the histories.
    func check() async {
        for key in Self.keys { await self.read(key) }
        let state = self.state.withLock { $0 }
        func fault(of key: ObjectKey, with further: [KeyOperation] = []) -> String? {
            let verdict = Linearizability.check(state.operations[key, default: []] + further, bodies: [:])
            return if case .violation(let details) = verdict { details } else { nil }
        }
        for key in Self.keys {
            guard let details = fault(of: key) else { continue }
            return self.history.report(Violation(.notLinearizable, "\(key) of the live import: \(details)"))
        }
        for (keys, operation) in state.folders where keys.allSatisfy({ fault(of: $0, with: [operation]) != nil }) {
            self.history.report(Violation(.phantomKey, "the live import has listed the empty folder of \(keys)"))
        }
    }

    // MARK: - Requests

    private func read(_ key: ObjectKey) async {
        let (result, span) = await self.execute("get \(key)") { coordinator throws(ClusterError) in
            let object = try await coordinator.open(Self.name(key))
            let size = object.summary.size
            let reader = object.read(size - min(size, 1_000)..<size)
            var tail = ByteBuffer()
            while let bytes = try await reader.next() { tail.writeImmutableBuffer(bytes) }
            return (etag: object.summary.etag, tail: tail)
        }
        switch result {
        case .success(let found):
            let body = self.state.withLock { $0.bodies.first { $0.etag == found.etag }?.bytes }
            let isIntact = body?.readableBytesView.suffix(1_000) == found.tail.readableBytesView
            self.record(.read(isIntact ? self.number(of: found.etag) : -1), of: key, during: span)
        case .failure(let error):
            if error.code == .objectNotFound { self.record(.read(0), of: key, during: span) }
        }
    }

    private func put(_ key: ObjectKey) async {
        let (number, body) = self.newBody()
        let condition = self.drawCondition(on: key)
        let request = PutRequest(
            name: Self.name(key),
            metadata: ObjectMetadata(),
            condition: self.sent(condition),
            announcedBytes: UInt64(body.readableBytes)
        )
        let (result, span) = await self.execute("put \(key)") { coordinator throws(ClusterError) in
            _ = try await coordinator.put(request, body: PiecewiseBody(body, self.simulator, pauseMicroseconds: 0))
        }
        self.record(.write(number, if: condition), if: condition, of: key, result: result, during: span)
    }

    private func delete(_ key: ObjectKey) async {
        let drawn = self.drawCondition(on: key)
        let condition = drawn == .absent ? .none : drawn
        let request = DeleteRequest(name: Self.name(key), condition: self.sent(condition))
        let (result, span) = await self.execute("delete \(key)") { coordinator throws(ClusterError) in
            _ = try await coordinator.delete(request)
        }
        self.record(.deleteIf(condition), if: condition, of: key, result: result, during: span)
    }

    private func copy(_ source: ObjectKey, to key: ObjectKey) async {
        let seen = Mutex<Int?>(nil)
        let condition = self.drawCondition(on: key)
        let request = CopyRequest(source: Self.name(source), target: Self.name(key), condition: self.sent(condition)) {
            summary in
            seen.withLock { $0 = self.number(of: summary.etag) }
        }
        let (result, span) = await self.execute("copy \(source) to \(key)") { coordinator throws(ClusterError) in
            _ = try await coordinator.copy(request)
        }
        if case .failure(let error) = result, error.code == .sourceNotFound {
            self.record(.read(0), of: source, during: span)
        }
        guard let number = seen.withLock({ $0 }) else { return }
        self.record(.read(number), of: source, during: span)
        self.record(.write(number, if: condition), if: condition, of: key, result: result, during: span)
    }

    /// Renames a key to itself, which is refused or amounts to a read.
    private func rename(_ key: ObjectKey) async {
        let (result, span) = await self.execute("rename \(key)") { coordinator throws(ClusterError) in
            try await coordinator.rename(RenameRequest(key, to: key, in: ImportClient.bucket))
        }
        if case .failure(let error) = result, error.code == .sourceNotFound {
            self.record(.read(0), of: key, during: span)
        }
    }

    private func list(after marker: ObjectKey) async {
        let folder = Array(marker.bytes.prefix(2))
        let request = self.simulator.draw {
            ListRequest(
                bucket: ImportClient.bucket,
                prefix: $0.pick([[], [], [], folder]),
                delimiter: $0.pick([nil, Array("/".utf8)]),
                after: $0.pick([nil, marker.bytes, folder]),
                limit: $0.pick([1, 4, 100, 100])
            )
        }
        let (result, span) = await self.execute("list") { coordinator throws(ClusterError) in
            try await coordinator.list(request)
        }
        guard case .success(let page) = result else { return }
        var covered = Self.keys.filter { key in
            let name = request.group(of: key.bytes) ?? key.bytes
            return name.starts(with: request.prefix) && name != request.after
                && (request.after ?? []).lexicographicallyPrecedes(key.bytes)
                && page.next?.lexicographicallyPrecedes(name) != true
        }
        for entry in page.entries {
            switch entry {
            case .object(let key, let object):
                self.record(.read(covered.contains(key) ? self.number(of: object.etag) : -1), of: key, during: span)
                covered.removeAll { $0 == key }
            case .commonPrefix(let prefix):
                let keys = covered.filter { $0.bytes.starts(with: prefix) }
                let operation = KeyOperation(number: 0, .present, invoked: span.start, responded: span.end)
                self.state.withLock { $0.folders.append((keys, operation)) }
                covered.removeAll(where: keys.contains)
            }
        }
        for key in covered { self.record(.read(0), of: key, during: span) }
    }

    // MARK: - The history

    /// Virtual nanoseconds; a request of unknown outcome has no end.
    private typealias Span = (start: UInt64, end: UInt64?)

    private static func name(_ key: ObjectKey) -> ObjectName {
        ObjectName(ImportClient.bucket, key)
    }

    private func newBody(isLong: Bool = false) -> (number: Int, bytes: ByteBuffer) {
        let size = isLong ? Limit.chunkBytes + 1 : self.simulator.draw { $0.pick([100, 3_000, Limit.inlineBytes + 2]) }
        return self.state.withLock { state in
            let body = BodyOracle(seed: self.seed).body(of: state.bodies.count + 1, bytes: size)
            state.bodies.append((BodyOracle.etag(of: body), body))
            return (state.bodies.count, body)
        }
    }

    /// No write explains the number -1.
    private func number(of etag: String) -> Int {
        self.state.withLock { $0.bodies.firstIndex { $0.etag == etag } }.map { $0 + 1 } ?? -1
    }

    private func drawCondition(on key: ObjectKey) -> KeyOperation.Condition {
        let body = self.state.withLock { $0.sourceBodies[key] ?? 1 }
        return self.simulator.draw { $0.pick([.none, .absent, .body(of: body)]) }
    }

    private func sent(_ condition: KeyOperation.Condition) -> WriteCondition {
        switch condition {
        case .none: .none
        case .absent: .absent
        case .body(let number): .matches(etag: self.state.withLock { $0.bodies[number - 1].etag })
        }
    }

    private func execute<Value: Sendable>(
        _ label: String,
        _ work: @escaping @Sendable (Coordinator) async throws(ClusterError) -> Value
    ) async -> (Result<Value, ClusterError>, Span) {
        let start = self.simulator.nanoseconds
        let result = await self.cluster.execute("live: \(label)", work)
        return (result ?? .failure(ClusterError(.outcomeUnknown)), (start, self.simulator.nanoseconds))
    }

    private func record(
        _ change: KeyOperation.Action,
        if condition: KeyOperation.Condition,
        of key: ObjectKey,
        result: Result<Void, ClusterError>,
        during span: Span
    ) {
        guard case .failure(let error) = result else {
            return self.record(change, of: key, during: span)
        }
        switch error.code {
        case .preconditionFailed: self.record(.refused(condition), of: key, during: span)
        case .objectNotFound: self.record(.missing, of: key, during: span)
        case .outcomeUnknown, .internalError:
            self.record(change, of: key, during: (span.start, nil))
        default: break
        }
    }

    private func record(_ action: KeyOperation.Action, of key: ObjectKey, during span: Span) {
        self.state.withLock { state in
            let number = state.operations[key]?.count ?? 0
            state.operations[key, default: []].append(
                KeyOperation(number: number, action, invoked: span.start, responded: span.end)
            )
        }
    }
}
