import Coordinator
import MetadataClient
import NIOCore
import ObjectStore
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization

/// A write that its client gives up, because a node freezes at a random point of it.
///
///     write ─► freeze ─► the client gives up, and writes anew elsewhere ─► continue ─► the newer write is read
///
/// The node that freezes is the coordinator, or another one, which may be executing the forwarded change. Source:
/// docs/protocol/registers.md, "Abandoned writes".
struct AbandonedWrite: Sendable {
    /// The connection of the client, as the gateway shows it to the store.
    private final class Connection: RevocablePermissions {
        let isClosed = Atomic(false)
        private let time: any TimeSource
        private let opened: MonotonicInstant

        init(to machine: SimulatedMachine) {
            self.time = machine.environment.time
            self.opened = self.time.now
        }

        var isAbandoned: Bool { self.isClosed.load(ordering: .relaxed) || self.time.wasSuspended(since: self.opened) }

        func confirm() {}
    }

    private static let bucket = BucketName("abandoned")

    private let drill: Drill
    private let coordinator: Member
    private let frozen: Member
    private let name: ObjectName
    private let source: ObjectName

    init(_ drill: Drill) {
        guard let bucket = Self.bucket, let key = ObjectKey("state"), let source = ObjectKey("source") else {
            preconditionFailure("The names of the simulation are valid.")
        }
        let coordinator = drill.cluster.simulator.draw { $0.pick(drill.members) }
        self.drill = drill
        self.coordinator = coordinator
        self.frozen = drill.cluster.simulator.draw { $0.pick(drill.members + [coordinator]) }
        self.name = ObjectName(bucket, key)
        self.source = ObjectName(bucket, source)
    }

    private var simulator: Simulator { self.drill.cluster.simulator }
    private var others: [Member] { self.drill.members.filter { $0 !== self.frozen } }

    /// - Precondition: there are three nodes or more, and any one of them may fail.
    func run() async {
        let bucket = self.name.bucket.name
        do throws(Violation) {
            try await self.drill.perform("create \(bucket)", through: self.others, accepting: .bucketAlreadyOwned) {
                try await $0.createBucket(bucket)
            }
            for name in [self.name, self.source] {
                try await self.drill.perform("put", through: self.others) { try await self.put(name, bytes: 1, at: $0) }
            }
            try await self.check(after: await self.freezeInWrite())
            try await self.drill.perform("delete \(bucket)", through: self.others, accepting: .bucketNotFound) {
                for name in [self.name, self.source] { _ = try await $0.delete(DeleteRequest(name: name)) }
                try await $0.deleteBucket(bucket)
            }
        } catch { self.drill.history.report(error) }
    }

    /// Starts the write, and returns when its client gives up; the result is the rest of the freeze, in milliseconds.
    private func freezeInWrite() async -> UInt64 {
        guard let coordinator = self.coordinator.coordinator else { return 0 }
        let isOwn = self.frozen === self.coordinator
        let (kind, job, isProxied) = self.simulator.draw {
            ($0.number(in: 0...3), $0.number(in: 1...(isOwn ? 40 : 15)), $0.chance(permille: 500))
        }
        // A change that its coordinator has forwarded cannot be called back before its deadline.
        let (patience, pause): (UInt64, UInt64) = isOwn ? (8_000, 10_000) : (2_500, 6_000)
        self.drill.cluster.log.record("\(self.frozen.name) freezes in write \(kind) at \(self.coordinator.name)")
        let connection = Connection(to: self.coordinator.machine)
        let name = ObjectName(BucketReference(self.name.bucket.name, id: nil, permissions: connection), self.name.key)
        self.frozen.machine.pause(for: .milliseconds(pause), beforeJob: job)
        self.coordinator.machine.environment.background.run {
            switch kind {
            case 0: _ = try? await coordinator.delete(DeleteRequest(name: name))
            case 1: _ = try? await coordinator.copy(CopyRequest(source: self.source, target: name))
            default: try? await self.put(name, bytes: kind == 2 ? 2 : 20_000, at: coordinator)
            }
        }
        await self.drill.sleep(milliseconds: patience)
        // Behind a proxy the node does not see the end of the connection.
        connection.isClosed.store(!isProxied, ordering: .relaxed)
        return pause - patience
    }

    private func check(after milliseconds: UInt64) async throws(Violation) {
        let newer = 3
        try await self.drill.perform("put anew", through: self.others) {
            try await self.put(self.name, bytes: newer, at: $0)
        }
        await self.drill.sleep(milliseconds: milliseconds + 2_000)
        let found = try await self.drill.perform("read", through: self.drill.members, accepting: .objectNotFound) {
            try await $0.open(self.name, version: nil).summary.size
        }
        guard found != UInt64(newer) else { return }
        throw Violation(.notLinearizable, "a write that its client has given up replaces a newer one")
    }

    private func put(_ name: ObjectName, bytes: Int, at coordinator: Coordinator) async throws {
        let request = PutRequest(name: name, metadata: ObjectMetadata(), announcedBytes: UInt64(bytes))
        let body = PiecewiseBody(ByteBuffer(repeating: 7, count: bytes), self.simulator, pauseMicroseconds: 0)
        _ = try await coordinator.put(request, body: body)
    }
}
