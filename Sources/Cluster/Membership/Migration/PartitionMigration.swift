import Logging
import Maintenance
import MetadataClient
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel
import Synchronization

/// Partition migration: copies the rows of changed partitions to their new replicas.
///
/// Problem: nodes join and leave while clients write. Idea: during a joint layout each write needs a majority of the
/// old and of the new replicas, so only older values have to be copied. The migration remembers the partitions that are
/// done, so that the next attempt continues.
///
///     fences of all buckets ─► rows, page by page ─► floors
///
/// Invariant: rows are read from a majority of old replicas that already act by the joint layout; those have all that
/// was chosen before it.
///
/// Source: docs/protocol/layout.md, "Migrating rows".
final class PartitionMigration: Sendable {
    /// Partitions migrated at once.
    static let parallelPartitions = 16

    private struct State {
        var migrated: Set<PartitionID> = []
        var attempts = 0
    }

    let joint: Layout
    let metadata: MetadataClient
    let logger: Logger
    /// The state of content migration, which follows the rows.
    let content = ContentProgress()
    /// Commits a register's value at a new ballot by the joint layout; false if that fails.
    let recommit: @Sendable (RegisterKey) async -> Bool
    private let log: LayoutChangeLog
    private let state = Mutex(State())
    #if INJECTED_BUGS
    /// Rows that were read before the switch to the joint layout.
    let early = Mutex<[PartitionID: [MigrationBatch]]>([:])
    #endif

    var environment: Environment { self.metadata.environment }
    var settings: MetadataSettings { self.metadata.settings }

    init(
        _ joint: Layout,
        metadata: MetadataClient,
        logger: Logger,
        log: LayoutChangeLog,
        recommit: @escaping @Sendable (RegisterKey) async -> Bool
    ) {
        precondition(joint.isJoint, "A stable layout moves nothing.")
        self.joint = joint
        self.metadata = metadata
        self.logger = logger
        self.log = log
        self.recommit = recommit
    }

    /// Migrates the partitions that have not been migrated yet.
    ///
    /// - Parameter switched: Members that act by the joint layout, durably.
    /// - Returns: true once every changed partition has been migrated.
    func run(switched: Set<NodeID>) async -> Bool {
        #if INJECTED_BUGS
        if self.settings.injects(.noRowMigration) { return true }
        #endif
        let (migrated, attempt) = self.state.withLock { state in
            state.attempts += 1
            return (state.migrated, state.attempts)
        }
        let partitions = self.joint.changedPartitions.filter { !migrated.contains($0) }
        guard !partitions.isEmpty else { return true }
        await self.environment.failpoint(.migration)
        guard let ready = await self.migrateFences(of: partitions, from: switched) else { return false }
        var rest = partitions[...]
        while !rest.isEmpty, !Task.isCancelled {
            let batch = Array(rest.prefix(Self.parallelPartitions))
            rest = rest.dropFirst(batch.count)
            let outcomes = await gather(
                from: batch,
                background: self.environment.background,
                request: { partition -> Bool? in
                    let task = self.task(for: partition, switched, ready, attempt: attempt)
                    return await self.logger.attempt("migrate partition \(partition)") {
                        try await self.migrate(task)
                    }
                },
                enough: { _ in false }
            )
            let count = self.state.withLock { state in
                state.migrated.formUnion(outcomes.filter { $0.reply == true }.map(\.node))
                return state.migrated.count
            }
            self.log.recordRows(count, of: self.joint)
        }
        return self.state.withLock { state in
            partitions.allSatisfy { state.migrated.contains($0) }
        }
    }

    func task(for partition: PartitionID, _ switched: Set<NodeID>, _ ready: Set<NodeID>, attempt: Int) -> MigrationTask
    {
        let old = self.joint.oldReplicaSet(of: partition) ?? []
        let present = old.filter { switched.contains($0) }
        // Each attempt reads another majority, in case a node of the last one does not respond.
        let first = present.isEmpty ? 0 : (attempt - 1) % present.count
        let new = self.joint.newReplicaSet(of: partition)
        return MigrationTask(
            partition: partition,
            sources: Array((present[first...] + present[..<first]).prefix(old.count / 2 + 1)),
            targets: new.filter { ready.contains($0) },
            majority: new.count / 2 + 1,
            epoch: self.joint.epoch
        )
    }

    private func migrate(_ task: MigrationTask) async throws(PeerCallError) -> Bool {
        guard task.targets.count >= task.majority else { return false }
        assert(
            task.sources.count > (self.joint.oldReplicaSet(of: task.partition)?.count ?? 0) / 2,
            "The sources are a majority of the old replicas."
        )
        let floors = try await self.floors(of: task)
        #if INJECTED_BUGS
        if let isDone = try await self.installEarly(task, floors: floors) { return isDone }
        #endif
        var reader = MigrationReader(task, self, floors: floors)
        while let batch = try await reader.next() {
            await self.environment.failpoint(.install)
            guard await self.install(batch, task) else { return false }
        }
        return await self.raiseFloors(to: floors, task)
    }
}

/// The migration of one partition.
struct MigrationTask: Sendable {
    let partition: PartitionID
    /// A majority of its old replicas.
    let sources: [NodeID]
    /// New replicas that have all fences.
    let targets: [NodeID]
    /// New replicas that must have each row.
    let majority: Int
    /// The layout by which the sources answer.
    var epoch: UInt64
}

// MARK: - Floors and fences

extension PartitionMigration {
    /// The floors of each source.
    func floors(of task: MigrationTask) async throws(PeerCallError) -> [PartitionFloors] {
        var floors: [PartitionFloors] = []
        for node in task.sources {
            floors.append(
                try await self.retryingOnce { () async throws(PeerCallError) in
                    try await self.metadata.caller.floors(
                        of: task.partition,
                        on: node,
                        under: task.epoch,
                        within: self.settings.registerTimeout
                    )
                }
            )
        }
        return floors
    }

    /// Raises the floors of the new replicas to the highest of the old ones.
    ///
    /// The last step: rows that are older than the floor can no longer be installed.
    ///
    /// - Returns: whether a majority of the new replicas has them.
    func raiseFloors(to floors: [PartitionFloors], _ task: MigrationTask) async -> Bool {
        var highest = PartitionFloors()
        for found in floors { highest.merge(found) }
        let raised = highest
        let nodes = await self.nodes(among: task.targets) { node throws(PeerCallError) in
            try await self.metadata.caller.raiseFloors(
                of: task.partition,
                to: raised,
                on: node,
                under: self.joint.epoch,
                within: self.settings.registerTimeout
            )
        }
        return nodes.count >= task.majority
    }

    /// Copies the bucket fences that a majority of the old replicas has to the new ones.
    ///
    /// - Returns: the new replicas that have them all; nil if too few old ones respond.
    private func migrateFences(of partitions: [PartitionID], from switched: Set<NodeID>) async -> Set<NodeID>? {
        var fences: [BucketID: UInt64] = [:]
        var sources: Set<NodeID> = []
        for node in self.joint.members where switched.contains(node) {
            let found = await self.logger.attempt("read fences of \(node.short)") {
                try await self.fences(of: node)
            }
            guard let found else { continue }
            sources.insert(node)
            for fence in found {
                fences[fence.bucket] = max(fences[fence.bucket] ?? 0, fence.generation)
            }
        }
        guard self.joint.hasOldMajorities(sources) else { return nil }
        let sorted = fences.sorted { $0.key < $1.key }.map {
            BucketFence(bucket: $0.key, generation: $0.value)
        }
        let new = Set(partitions.flatMap { self.joint.newReplicaSet(of: $0) })
        var ready = self.joint.members.filter { new.contains($0) }
        var rest = sorted[...]
        // At least one request, even without fences: it shows which nodes respond.
        repeat {
            let page = Array(rest.prefix(FencePage.fencesMax))
            rest = rest.dropFirst(page.count)
            ready = await self.nodes(among: ready) { node throws(PeerCallError) in
                try await self.metadata.caller.raiseFences(
                    page,
                    on: node,
                    under: self.joint.epoch,
                    within: self.settings.registerTimeout
                )
            }
        } while !rest.isEmpty
        return Set(ready)
    }

    private func fences(of node: NodeID) async throws(PeerCallError) -> [BucketFence] {
        var fences: [BucketFence] = []
        while true {
            let last = fences.last?.bucket
            let page = try await self.retryingOnce { () async throws(PeerCallError) in
                try await self.metadata.caller.fences(
                    after: last,
                    on: node,
                    under: self.joint.epoch,
                    within: self.settings.registerTimeout
                )
            }
            fences += page.fences
            if !page.isTruncated { return fences }
        }
    }
}

// MARK: - Requests

extension PartitionMigration {
    /// Repeats a request once if it times out.
    func retryingOnce<Value: Sendable>(
        _ request: () async throws(PeerCallError) -> Value
    ) async throws(PeerCallError) -> Value {
        do throws(PeerCallError) { return try await request() } catch {
            guard error == .network(.timedOut) else { throw error }
            return try await request()
        }
    }

    /// Sends a request to some nodes at once.
    ///
    /// - Returns: those that have executed it, in the given order.
    private func nodes(
        among nodes: [NodeID],
        _ request: @escaping @Sendable (NodeID) async throws(PeerCallError) -> Void
    ) async -> [NodeID] {
        let replies = await gather(
            from: nodes,
            background: self.environment.background,
            request: { node in
                await self.logger.attempt("send fences or floors to \(node.short)") {
                    try await self.retryingOnce { () async throws(PeerCallError) in
                        try await request(node)
                    }
                }
            },
            enough: { _ in false }
        )
        let done = Set(replies.filter { $0.reply != nil }.map(\.node))
        return nodes.filter { done.contains($0) }
    }
}
