import Register
import Runtime
import StoreModel
import Synchronization
import Wire

/// Durable changes of rows, each with its index entries in one batch.
extension MetadataStore {
    /// Writes a row with its detached segment list and index entries, durably.
    func replace(
        _ key: RegisterKey,
        _ before: AcceptorRow,
        _ after: AcceptorRow,
        detachedList: [UInt8]?,
        _ log: RedoLog? = nil
    ) async throws(MetadataError) {
        assert(self.isAllowed(from: before, to: after))
        var batch = RowBatch()
        batch.put(.rows, key.row, after.sealed(under: key.row))
        self.changeDetachedList(of: key.row, from: before, to: after, detachedList, in: &batch)
        batch.updateIndexes(of: key, from: before, to: after)
        let mayBeSettled = before.isTombstone && key.canSettle
        if mayBeSettled { self.tombstoneStore.beginReturn(of: key.row, in: &batch) }
        defer { if mayBeSettled { self.tombstoneStore.endReturn() } }
        self.tombstoneStore.enqueue(after, of: key)
        guard before.accepted != after.accepted else {
            try await self.commit(batch, promising: after.promised)
            return self.promises.forget(key)
        }
        let index = PartitionRow.key(of: key.row, in: key.partition)
        batch.put(.partitions, index, after.accepted.sealed(under: index))
        let sizes = try await self.sizes.change(of: key, from: before, to: after, detachedList)
        var isWritten = false
        if let sizes { self.usage.withLock { $0.begin(key, from: sizes.before) } }
        defer {
            if let (old, new) = sizes {
                self.usage.withLock { $0.end(key, from: old, to: isWritten ? new : old) }
            }
        }
        try await self.change(index, in: key.partition, before: before.accepted, after: after.accepted) {
            () async throws(MetadataError) in
            if await log?.commit(batch, of: key, after, in: self) == true { return }
            try await self.commit(batch, promising: after.promised)
        }
        isWritten = true
        self.space.record(after, replacing: before)
        self.promises.forget(key)
    }

    /// Checks the invariants of each change of a row: it returns true or ends the process.
    private func isAllowed(from before: AcceptorRow, to after: AcceptorRow) -> Bool {
        #if INJECTED_BUGS
        guard self.settings.injectedBugs.isEmpty else { return true }
        #endif
        assert(after.accepted >= before.accepted, "An accepted ballot never decreases.")
        assert(after.promised >= before.promised, "A promise is never taken back.")
        assert(after.promised >= after.accepted, "An accept is a promise, too.")
        assert(after.value != nil || after.accepted == .zero, "An accepted ballot has a value.")
        return true
    }

    /// Maximum number of rows that are locked at once while their tombstones are settled.
    private static let settledAtOnce = 64

    /// Hides tombstones that are chosen from scans (rule L3), unless the layout has changed.
    ///
    /// - Returns: the number of rows that still had these ballots.
    package func settle(_ tombstones: [IndexedRow], under epoch: UInt64) async throws(MetadataError) -> Int {
        var settled = 0
        for start in stride(from: 0, to: tombstones.count, by: Self.settledAtOnce) {
            let some = tombstones[start...].prefix(Self.settledAtOnce)
            settled += try await self.locks.run(rows: some.map(\.row)) { () async throws(MetadataError) in
                guard self.stored.withLock({ $0.epoch == epoch && !$0.isClosed }) else { return 0 }
                return try await onEngine { () async throws(EngineError) in
                    try await self.tombstoneStore.move(some)
                }
            }
        }
        return settled
    }

    /// Erases a tombstone and raises the floor of its domain, in one batch.
    ///
    /// Other erasures under the same floor wait, so that floors reach the disk in order.
    func erase(
        _ key: RegisterKey,
        _ before: AcceptorRow,
        at tombstone: Ballot
    ) async throws(MetadataError) -> RegisterReply {
        let domain = FloorDomain(key)
        return try await self.floorLock(of: domain.partition).run { () async throws(MetadataError) in
            guard self.mayErase else {
                return .conflict(newest: max(before.promised, before.accepted))
            }
            var row = before
            var floor = self.floor(of: domain)
            var reply = row.erase(tombstone, floor: &floor)
            #if INJECTED_BUGS
            if self.injects(.eraseIgnoresPromise) || self.injects(.eraseWithoutFloor) {
                row = before
                floor = self.floor(of: domain)
                reply = row.erase(
                    tombstone,
                    floor: &floor,
                    ignoresPromise: self.injects(.eraseIgnoresPromise),
                    leavesFloor: !self.injects(.eraseWithoutFloor)
                )
            }
            #endif
            guard reply == .erased, before != row else { return reply }
            let index = PartitionRow.key(of: key.row, in: key.partition)
            var batch = RowBatch()
            batch.delete(.rows, key.row)
            if key.canSettle { batch.delete(.deleted, key.row) }
            batch.updateIndexes(of: key, from: before, to: row)
            batch.delete(.partitions, index)
            batch.put(.node, NodeRow.floor(domain), floor.sealed(under: NodeRow.floor(domain)))
            try await self.change(index, in: key.partition, before: before.accepted, after: .zero) {
                () async throws(MetadataError) in
                try await self.commit(batch)
            }
            self.stored.withLock { $0.raiseFloor(of: domain, to: floor) }
            self.promises.forget(key)
            return reply
        }
    }

    /// Replaces a damaged row by a chosen value, if its ballot is above every promise that this replica can have made.
    func repair(
        _ key: RegisterKey,
        _ ballot: Ballot,
        _ value: RegisterValue
    ) async throws(MetadataError) -> RegisterReply {
        // A damaged row has no detached segment list to keep.
        guard value.detachedList == nil else { return .detachedListMissing }
        let split = value.split(key, from: self.settings.detachedListBytes)
        var ceiling = self.stored.withLock { $0.ceiling.round }
        #if INJECTED_BUGS
        if self.injects(.repairBelowPromises) { ceiling = 0 }
        #endif
        let stored = split?.head ?? value
        guard let row = AcceptorRow.repaired(at: ballot, stored, ceiling: ceiling) else {
            return .conflict(newest: Ballot(round: ceiling, node: 0, incarnation: 0, sequence: 0))
        }
        let index = PartitionRow.key(of: key.row, in: key.partition)
        var batch = RowBatch()
        batch.put(.rows, key.row, row.sealed(under: key.row))
        self.tombstoneStore.beginReturn(of: key.row, in: &batch)
        defer { self.tombstoneStore.endReturn() }
        if let name = row.value?.detachedList, let detachedList = split?.detachedList {
            batch.put(.detachedLists, key.row, DetachedListRow(name, detachedList).sealed(under: key.row))
        } else if DetachedListRow.canExist(at: key.row) {
            batch.delete(.detachedLists, key.row)
        }
        // Index entries of the damaged row may be left; readers of the index skip them.
        batch.updateIndexes(of: key, from: AcceptorRow(), to: row)
        batch.put(.partitions, index, row.accepted.sealed(under: index))
        try await self.commit(batch, promising: row.promised)
        self.promises.forget(key)
        // The digest may include the ballot of the damaged row, which is unknown.
        self.digests.invalidate(key.partition)
        self.sizes.requestRecount()
        self.reportRepair(of: key.row)
        return .accepted
    }

    func repairIndex(_ key: RegisterKey, row: AcceptorRow) async throws(MetadataError) {
        guard row.accepted != .zero else { return }
        let index = PartitionRow.key(of: key.row, in: key.partition)
        var batch = RowBatch()
        batch.put(.partitions, index, row.accepted.sealed(under: index))
        try await self.commit(batch)
        self.digests.invalidate(key.partition)
    }

    /// Executes a change of a row's accepted ballot, and updates the digests.
    private func change(
        _ index: [UInt8],
        in partition: PartitionID,
        before: Ballot,
        after: Ballot,
        _ body: () async throws(MetadataError) -> Void
    ) async throws(MetadataError) {
        self.digests.begin(index, in: partition, before: before)
        do throws(MetadataError) {
            try await body()
        } catch {
            self.digests.end(index, in: partition, after: before)
            throw error
        }
        self.digests.end(index, in: partition, after: after)
    }

    /// Commits a promise, and raises the ceiling in the same batch if the promise reaches it.
    private func commit(_ batch: RowBatch, promising ballot: Ballot) async throws(MetadataError) {
        var batch = batch
        self.writeClock?.stamp(&batch)
        if ballot.round >= self.stored.withLock({ $0.ceiling.round }) {
            let isDone = try await self.ceilingLock.run { () async throws(MetadataError) in
                guard ballot.round >= self.stored.withLock({ $0.ceiling.round }) else { return false }
                let ceiling = PromiseCeiling(above: ballot.round, step: self.settings.ceilingStep)
                batch.put(.node, NodeRow.ceiling, ceiling.sealed(under: NodeRow.ceiling))
                try await self.commit(batch)
                self.stored.withLock { $0.raiseCeiling(to: ceiling) }
                return true
            }
            if isDone { return }
        }
        try await self.commit(batch)
    }
}

extension RowBatch {
    /// Updates the secondary indexes of garbage, objects and tombstones along with a row.
    fileprivate mutating func updateIndexes(of key: RegisterKey, from before: AcceptorRow, to after: AcceptorRow) {
        let row = key.row
        if after.hasGarbage {
            self.put(.partitions, GarbageRow.key(of: row), [])
        } else if before.hasGarbage {
            self.delete(.partitions, GarbageRow.key(of: row))
        }
        guard before.accepted != after.accepted else { return }
        if case .object = key {
            for index in ObjectIndex.all where index.includes(after) != index.includes(before) {
                if index.includes(after) {
                    self.put(.partitions, index.key(of: row), [])
                } else {
                    self.delete(.partitions, index.key(of: row))
                }
            }
        }
        if before.isTombstone {
            self.delete(.partitions, TombstoneRow.key(of: row, round: before.accepted.round))
        }
        if after.isTombstone {
            self.put(.partitions, TombstoneRow.key(of: row, round: after.accepted.round), [])
        }
    }
}
