import Logging
import MetadataStore
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel

/// Layout changes: switching to a newer layout, and migration of partitions.
///
/// Source: docs/protocol/layout.md, "Changing the layout".
extension StorageNode {
    /// Makes a newer layout durable, then acts under it.
    func switchLayout(to layout: LayoutRecord) async throws(PeerFailure) -> PeerReply {
        guard layout.epoch > 0 else { throw PeerFailure(.badRequest, "epoch 0 is no layout") }
        return try await self.layoutLock.run { () async throws(PeerFailure) in
            if let own = self.layouts.layout, own.epoch >= layout.epoch {
                if own.epoch > layout.epoch { return .staleLayout(own.record) }
                guard own.record == layout else {
                    throw PeerFailure(.layoutConflict, "another layout of epoch \(layout.epoch)")
                }
                return .done(0)
            }
            let next = Layout(layout)
            await self.environment.failpoint(self.isMember(of: layout) ? .switchLayout : .leave)
            let joined = self.partitionsJoined(by: next)
            try await self.onRows { () async throws(MetadataError) in
                try await self.rows.store(layout, joining: joined)
            }
            let previous = self.layouts.epoch
            assert(next.epoch > previous, "The epoch of a node only grows.")
            assert(self.rows.layout?.epoch == next.epoch, "A layout is durable before it is in force.")
            self.layouts.advance(to: next)
            // Membership logs the change for operators.
            self.logger.debug(
                "layout adopted",
                metadata: [
                    "layout.epoch": "\(next.epoch)",
                    "layout.previous": "\(previous)",
                    "layout.nodes": "\(next.members.count)",
                    "partitions.joined": "\(joined.count)",
                ]
            )
            self.deleteForeignRows()
            // Before the first layout the restart is announced anyway.
            if previous > 0 { self.announceToMembers() }
            return .done(0)
        }
    }

    /// Partitions of which the next layout makes the node a replica.
    ///
    /// Rows from an earlier membership do not count.
    func partitionsJoined(by next: Layout) -> [PartitionID] {
        let epoch = self.layouts.epoch
        return PartitionID.all.filter { partition in
            guard let entry = next.entryEpoch(of: self.id, in: partition) else { return false }
            return entry > max(epoch, 1)
        }
    }

    /// Whether the node stores data under the layout.
    func isMember(of layout: LayoutRecord) -> Bool {
        layout.nodes.contains { $0.id == self.id && $0.capacityBytes > 0 }
    }

    /// The reply to a request during which the layout changed: the newer layout, once it is in force.
    func afterSwitch() async -> PeerReply {
        await self.layoutLock.run {}
        guard let layout = self.layouts.layout else { return .needLayout }
        return .staleLayout(layout.record)
    }

    /// Deletes the rows of partitions that the node is no replica of, in the background, page by page.
    ///
    /// After an error the remaining rows stay until the next layout change or restart.
    func deleteForeignRows() {
        self.environment.background.runLong {
            var rows = 0
            var failure: PeerFailure?
            for partition in PartitionID.all {
                do throws(PeerFailure) {
                    var count = MetadataStore.dropPageRows
                    while count == MetadataStore.dropPageRows, self.isInService {
                        count = try await self.deletePage(of: partition)
                        rows += count
                    }
                } catch { failure = error }
            }
            if let failure {
                self.logger.warning(
                    "rows of partitions on other nodes not deleted: trying again at the next start",
                    metadata: ["error": "\(failure.text)"]
                )
            }
            guard rows > 0 else { return }
            self.logger.info("rows of partitions on other nodes deleted", metadata: ["rows": "\(rows)"])
        }
    }

    /// - Returns: the number of rows deleted; 0 if the node is a replica of the partition.
    private func deletePage(of partition: PartitionID) async throws(PeerFailure) -> Int {
        try await self.layoutLock.run { () async throws(PeerFailure) in
            guard let layout = self.layouts.layout, !layout.replicaSet(of: partition).contains(self.id) else {
                return 0
            }
            return try await self.onRows { () async throws(MetadataError) in
                try await self.rows.dropPage(of: partition)
            }
        }
    }

    // MARK: - Migration

    func heldRows(_ request: HeldRowsRequest) async throws(PeerFailure) -> PeerReply {
        try self.checkReplica(of: request.partition)
        var rows: [ReplicaRow] = []
        var bytes = 0
        for key in request.keys where bytes < HeldRowsRequest.pageBytes {
            let row = try await self.onRows { () async throws(MetadataError) in
                try await self.rows.rows([key])
            }
            let held = ReplicaRow(row.first?.row, withValue: request.withValues)
            if case .row(_, _, let value?) = held { bytes += value.byteCount }
            rows.append(held)
        }
        return .heldRows(rows)
    }

    /// Installs migrated rows, each as a repeated accept; all share syncs.
    func install(_ request: InstallRequest, under epoch: UInt64) async throws(PeerFailure) -> PeerReply {
        try self.checkReplica(of: request.partition)
        var keys: [RegisterKey] = []
        for row in request.rows {
            guard let key = try? RegisterKey(row: row.key), key.partition == request.partition else {
                throw PeerFailure(.badRequest, "a row of another partition")
            }
            keys.append(key)
        }
        let registers = keys
        let answers = await withTaskGroup(of: (Int, Result<ReplicaReply, MetadataError>).self) { group in
            for (place, row) in request.rows.enumerated() {
                group.addTask {
                    (place, await self.install(row, as: registers[place], under: epoch))
                }
            }
            var answers: [Int: Result<ReplicaReply, MetadataError>] = [:]
            for await (place, answer) in group { answers[place] = answer }
            return answers
        }
        await self.heartbeats.measureSpaceIfDue()
        var outcomes: [Bool] = []
        for place in request.rows.indices {
            switch answers[place] {
            case .success(.reply(let reply))?: outcomes.append(reply == .accepted)
            case .success?, nil: return await self.afterSwitch()
            case .failure(let error)?: throw PeerFailure(error)
            }
        }
        assert(outcomes.count == request.rows.count, "Each installed row has an outcome.")
        return .installed(outcomes)
    }

    private func install(
        _ row: InstalledRow,
        as key: RegisterKey,
        under epoch: UInt64
    ) async -> Result<ReplicaReply, MetadataError> {
        let accept = RegisterRequest.accept(row.ballot, row.value, generation: row.generation)
        do throws(MetadataError) {
            return .success(try await self.rows.execute(accept, on: key, under: epoch, isInstall: true))
        } catch { return .failure(error) }
    }

    func fences(after bucket: BucketID?) -> PeerReply {
        let limit = FencePage.fencesMax
        let fences = self.rows.fences(after: bucket, limit: limit)
        return .fences(FencePage(fences: fences, isTruncated: fences.count == limit))
    }

    func raise(_ fences: [BucketFence], under epoch: UInt64) async throws(PeerFailure) -> PeerReply {
        let isRaised = try await self.onRows { () async throws(MetadataError) in
            try await self.rows.raise(fences, under: epoch)
        }
        return isRaised ? .done(0) : await self.afterSwitch()
    }
}
