import Coordinator
import ObjectStore
import SimulatedRuntime
import StoreModel

/// A simulated client: runs one operation after another through any node and records what it observes.
struct Client: Sendable {
    let number: Int
    let cluster: Cluster
    let workload: Workload
    let history: History
    let oracle: BodyOracle
    let log: EventLog
    let large: LargeBodyBudget
    let uploads: KnownUploads
    let tokens: ClientTokens
    /// Whether the client sends requests to this machine.
    let uses: @Sendable (Member) -> Bool

    var simulator: Simulator { self.cluster.simulator }

    func draw<Value>(_ body: (inout SplitMix64) -> Value) -> Value {
        self.simulator.draw(body)
    }

    /// Runs random operations until `end`, in virtual nanoseconds.
    func run(until end: UInt64) async {
        while self.simulator.nanoseconds < end {
            let pause = self.draw { $0.number(in: 0...self.workload.pauseMicroseconds) }
            await self.simulator.sleep(nanoseconds: UInt64(pause) * 1_000)
            let ready = self.cluster.all.filter { $0.coordinator != nil && self.uses($0) }
            guard !ready.isEmpty else {
                await self.simulator.sleep(nanoseconds: 50_000_000)
                continue
            }
            let key = self.draw { $0.number(in: 0...(self.workload.keys - 1)) }
            let member = self.member(for: key, among: ready)
            switch self.draw({ self.workload.kind(&$0) }) {
            case .put: await self.put(key, at: member)
            case .get: await self.get(key, at: member)
            case .head: await self.head(key, at: member)
            case .delete: await self.delete(key, at: member)
            case .copy:
                let target = self.draw { $0.number(in: 0...(self.workload.keys - 1)) }
                await self.copy(key, to: target, at: member)
            case .list: await self.list(at: member)
            case .deleteBucket: await self.deleteBucket(at: member)
            case .upload: await self.upload(key, at: member)
            case .setVersioning: await self.setVersioning(at: member)
            case .deleteVersion: await self.deleteVersion(key, at: member)
            case .rename: await self.rename(key, at: member)
            }
        }
    }
}

extension Client {
    /// The machine that the key has an affinity to, or any.
    private func member(for key: Int, among ready: [Member]) -> Member {
        let own = self.cluster.all[key % self.cluster.all.count]
        let isOwn = self.draw { $0.chance(permille: self.workload.affinityPermille) }
        if isOwn, ready.contains(where: { $0.name == own.name }) { return own }
        return self.draw { $0.pick(ready) }
    }

    /// An in-flight operation.
    struct Call: Sendable {
        let number: Int
        let what: String
        let member: Member
        let start: UInt64

        init(_ number: Int, _ what: String, _ member: Member, _ start: UInt64) {
            self.number = number
            self.what = what
            self.member = member
            self.start = start
        }
    }

    /// Executes an operation on the node's coordinator.
    ///
    /// - Returns: Nil if the node crashes before it responds.
    func execute<Value: Sendable>(
        _ call: Call,
        _ body: @escaping @Sendable (Coordinator) async throws(ClusterError) -> Value
    ) async -> Result<Value, ClusterError>? {
        self.log.record("c\(self.number) #\(call.number) \(call.what) at \(call.member.name)")
        guard let coordinator = call.member.coordinator else { return nil }
        let result: Result<Value, ClusterError>? = await call.member.machine.perform {
            do throws(ClusterError) {
                return .success(try await body(coordinator))
            } catch { return .failure(error) }
        }
        let end =
            switch result {
            case .success?: "done"
            case .failure(let error)?: "\(error)"
            case nil: "node crashed"
            }
        self.log.record("c\(self.number) #\(call.number) \(end)")
        return result
    }

    /// Whether an error proves that nothing was written.
    static func provesNoWrite(_ error: ClusterError) -> Bool {
        switch error.code {
        case .outcomeUnknown, .internalError: false
        default: true
        }
    }

    /// Whether an operation without a success may have written, or may still write.
    static func isUnknown<Value>(_ result: Result<Value, ClusterError>?) -> Bool {
        switch result {
        case .success?: false
        case .failure(let error)?: !Self.provesNoWrite(error)
        case nil: true
        }
    }

    func add(_ call: Call, _ key: Int, _ action: KeyOperation.Action) {
        let operation = KeyOperation(
            number: call.number,
            action,
            invoked: call.start,
            responded: self.simulator.nanoseconds
        )
        self.history.add(operation, key: key)
    }

    /// Records the result of an operation on one key; `count` is nil if the outcome is unknown.
    func record(_ call: Call, _ key: Int, _ action: KeyOperation.Action, _ count: WritableKeyPath<History.Counts, Int>?)
    {
        let operation = KeyOperation(
            number: call.number,
            action,
            invoked: call.start,
            responded: count == nil ? nil : self.simulator.nanoseconds
        )
        self.history.add(operation, key: key)
        self.history.end(call.number, count ?? \.unknown)
    }

    /// Records the result of a put or a copy.
    func recordWrite(
        _ tag: Int,
        _ key: Int,
        _ condition: KeyOperation.Condition,
        _ call: Call,
        _ result: Result<Void, ClusterError>?
    ) {
        switch result {
        case .success?:
            self.recordBucketFound(call)
            self.record(call, key, .write(tag, if: condition), \.succeeded)
        case .failure(let error)? where error.code == .preconditionFailed:
            self.record(call, key, .refused(condition), \.refused)
        case .failure(let error)? where error.code == .objectNotFound:
            self.record(call, key, .missing, \.refused)
        case .failure(let error)? where error.code == .bucketNotFound:
            self.recordBucketMissing(call)
            self.record(call, key, .read(0), \.refused)
        case .failure(let error)? where Self.provesNoWrite(error):
            self.history.end(call.number, \.failed)
        case .failure?, nil: self.record(call, key, .write(tag, if: condition), nil)
        }
    }
}
