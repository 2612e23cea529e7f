package import Register
import Runtime
package import StoreModel
import Synchronization
import Wire

/// Reply of a replica to a request of one layout epoch.
package enum ReplicaReply: Hashable, Sendable {
    case reply(RegisterReply)
    /// The node acts under another layout, or is switching to one.
    case otherLayout
    /// The node has joined the partition and does not have its floors yet.
    case awaitsFloor
}

extension MetadataStore {
    /// Rows deleted in one batch.
    package static let dropPageRows = 256

    func acts(under epoch: UInt64) -> Bool {
        let own = self.stored.withLock { $0.epoch }
        #if INJECTED_BUGS
        if self.injects(.fenceIgnored), epoch < own { return true }
        #endif
        return epoch == own
    }

    /// Whether tombstones may be erased: not under a joint layout.
    var mayErase: Bool {
        #if INJECTED_BUGS
        if self.injects(.eraseDuringLayoutChange) { return true }
        #endif
        return self.stored.withLock { $0.layout?.isJoint != true }
    }

    /// Whether the node has joined a partition, and does not have its floors yet.
    package func isJoining(_ partition: PartitionID) -> Bool {
        self.stored.withLock { $0.joining.contains(partition) }
    }

    /// Stores a newer layout, durably; an older or equal one changes nothing.
    ///
    /// On return no request of an older layout is in flight, and none will be executed. Partitions that the node joins
    /// are emptied first: rows from an earlier membership must not count.
    ///
    /// - Throws: ``MetadataError``. The old layout stays in force then; partitions to join may have lost rows, which is
    ///   harmless, since the node is no replica of them.
    package func store(_ layout: LayoutRecord, joining partitions: [PartitionID] = []) async throws(MetadataError) {
        try await self.layoutLock.run { () async throws(MetadataError) in
            let old = self.layout?.epoch ?? 0
            guard layout.epoch > old else { return }
            self.stored.withLock { $0.epoch = layout.epoch }
            await self.locks.drain()
            // Ballots of the old layout are void. Their promises must not be written any more: rows are deleted without
            // locks. One for all registers refuses what they refused.
            self.promises.merge()
            do throws(MetadataError) {
                for partition in partitions {
                    while try await self.dropPage(of: partition) == Self.dropPageRows {}
                }
                var batch = RowBatch()
                batch.put(.node, NodeRow.layout, layout.sealed(under: NodeRow.layout))
                for partition in partitions { batch.put(.node, NodeRow.joining(partition), []) }
                try await self.commit(batch)
            } catch {
                self.stored.withLock { $0.epoch = old }
                throw error
            }
            self.stored.withLock { state in
                state.layout = layout
                let highest = Ballot(round: Ballot.highestRound, node: 0, incarnation: 0, sequence: 0)
                state.switchBallot = layout.isJoint ? highest : .zero
                state.joining.formUnion(partitions)
            }
        }
    }

    /// Deletes one page of rows of a partition that the node is no replica of.
    ///
    /// Their detached segment lists and index entries are deleted, too. Rows with a promise but no accepted value stay:
    /// they can only refuse. Durable with the next durable batch.
    ///
    /// - Precondition: no other task changes rows of the partition.
    /// - Returns: the number of rows deleted; fewer than ``dropPageRows`` at the end.
    package func dropPage(of partition: PartitionID) async throws(MetadataError) -> Int {
        let prefix = PartitionRow.prefix(partition)
        let page = try await self.index(from: prefix, to: PartitionRow.end(of: prefix), limit: Self.dropPageRows)
        defer { self.usage.withLock { $0.remove(partition) } }
        guard !page.isEmpty else { return 0 }
        var batch = RowBatch()
        for (index, accepted) in page {
            let row = PartitionRow.row(of: index)
            batch.delete(.rows, row)
            batch.delete(.deleted, row)
            if DetachedListRow.canExist(at: row) { batch.delete(.detachedLists, row) }
            batch.delete(.partitions, index)
            batch.delete(.partitions, GarbageRow.key(of: row))
            for index in ObjectIndex.all { batch.delete(.partitions, index.key(of: row)) }
            batch.delete(.partitions, TombstoneRow.key(of: row, round: accepted.round))
        }
        let changes = batch
        try await onEngine { () async throws(EngineError) in
            try await self.engine.commit(changes, durable: false)
        }
        self.digests.invalidate(partition)
        return page.count
    }

    // MARK: - Migration

    /// Complete rows, promises included, for a migration to other nodes; nil if a row is damaged.
    package func rows(_ keys: [[UInt8]]) async throws(MetadataError) -> [(key: [UInt8], row: AcceptorRow?)] {
        var rows: [(key: [UInt8], row: AcceptorRow?)] = []
        for key in keys {
            let promise = self.promises.promise(beyond: key)
            rows.append((key: key, row: try await self.wholeRow(key)?.promising(promise)))
        }
        return rows
    }

    package func floors(of partition: PartitionID) -> PartitionFloors {
        self.stored.withLock { state in
            func floor(_ isManifests: Bool) -> Ballot {
                state.floors[FloorDomain(partition, isManifests: isManifests)] ?? .zero
            }
            return PartitionFloors(
                objects: floor(false),
                manifests: floor(true),
                isComplete: !state.joining.contains(partition)
            )
        }
    }

    /// Raises the floors of a partition to those of other replicas, durably.
    ///
    /// From then on the node refuses values that were erased before it joined.
    package func raise(_ floors: PartitionFloors, of partition: PartitionID) async throws(MetadataError) {
        try await self.floorLock(of: partition).run { () async throws(MetadataError) in
            var batch = RowBatch()
            var raised: [(domain: FloorDomain, floor: Ballot)] = []
            for (isManifests, ballot) in [(false, floors.objects), (true, floors.manifests)] {
                let domain = FloorDomain(partition, isManifests: isManifests)
                guard ballot > self.floor(of: domain) else { continue }
                batch.put(.node, NodeRow.floor(domain), ballot.sealed(under: NodeRow.floor(domain)))
                raised.append((domain: domain, floor: ballot))
            }
            let ends = floors.isComplete && self.isJoining(partition)
            if ends { batch.delete(.node, NodeRow.joining(partition)) }
            guard ends || !raised.isEmpty else { return }
            try await self.commit(batch)
            self.stored.withLock { state in
                for (domain, floor) in raised { state.raiseFloor(of: domain, to: floor) }
                if ends { state.joining.remove(partition) }
            }
        }
    }

    /// All fences after a bucket, in order, at most `limit`.
    package func fences(after bucket: BucketID?, limit: Int) -> [BucketFence] {
        let fences = self.stored.withLock { $0.fences }
        let later = fences.keys.filter { key in bucket.map { $0 < key } ?? true }
        return later.sorted().prefix(limit).map {
            BucketFence(bucket: $0, generation: fences[$0] ?? 0)
        }
    }

    /// Raises fences, durably.
    ///
    /// On return no accept that they forbid is in flight. With an `epoch`, fences of a sender with another layout are
    /// not acknowledged: a quorum of fences counts replies of one layout.
    ///
    /// - Returns: false if the node acts under another layout.
    @discardableResult
    package func raise(_ fences: [BucketFence], under epoch: UInt64? = nil) async throws(MetadataError) -> Bool {
        self.stored.withLock { state in
            for fence in fences { state.raiseFence(of: fence.bucket, to: fence.generation) }
        }
        // From here on a migration reads them.
        if let epoch, self.stored.withLock({ $0.epoch != epoch }) { return false }
        await self.locks.drain()
        #if INJECTED_BUGS
        if self.injects(.fenceLostByRestart) { return true }
        #endif
        try await self.fenceLock.run { () async throws(MetadataError) in
            var batch = RowBatch()
            for fence in fences {
                let key = NodeRow.fence(fence.bucket)
                let generation = self.stored.withLock { $0.fences[fence.bucket] ?? 0 }
                batch.put(.node, key, Fence(generation: generation).sealed(under: key))
            }
            try await self.commit(batch)
        }
        return true
    }
}
