package import Register
import Runtime
package import StoreModel
import Synchronization
import Wire

/// Settled tombstones: rows that have moved to the column family `deleted`, where no scan reads them, and the queue of
/// those that may follow.
///
/// A row is in one of the two families; any write moves it back. Source: docs/protocol/registers.md, "Settled
/// tombstones".
package final class TombstoneStore: Sendable {
    /// Tombstones that are queued between two calls of ``takeUnsettled()``.
    ///
    /// Further ones, and those lost in a restart, are queued by the next listing that reads them.
    private static let queuedMax = 32_768

    private let engine: any KeyValueEngine
    private let locks: RowLocks
    private let queue = Mutex((young: [[UInt8]: Ballot](), old: [[UInt8]: Ballot]()))
    /// Sequence lock: counts the writes that may move a row back.
    private let returns = Mutex((begun: 0, ended: 0))

    init(engine: any KeyValueEngine, locks: RowLocks) {
        self.engine = engine
        self.locks = locks
    }

    /// Queues a row if it is a tombstone that listings read.
    package func enqueue(_ row: AcceptorRow, of key: RegisterKey) {
        guard row.isTombstone, key.canSettle else { return }
        self.queue.withLock {
            if $0.young.count < Self.queuedMax { $0.young[key.row] = row.accepted }
        }
    }

    /// Removes the tombstones that were queued before the previous call; in order of keys.
    package func takeUnsettled() -> [IndexedRow] {
        let old = self.queue.withLock { queue in
            defer { queue = (young: [:], old: queue.young) }
            return queue.old
        }
        return old.map { IndexedRow(row: $0, accepted: $1) }.sorted {
            $0.row.lexicographicallyPrecedes($1.row)
        }
    }

    /// The bytes of a row that the caller has locked, in either family; nil if there is none.
    func lockedValue(of row: [UInt8]) async throws(MetadataError) -> [UInt8]? {
        try await onEngine { () async throws(EngineError) in
            if let value = try await self.engine.get(.rows, row) { return value }
            return try await self.engine.get(.deleted, row)
        }
    }

    /// Reads a row from either column family, for a caller that holds no row lock.
    func value(of row: [UInt8]) async throws(MetadataError) -> [UInt8]? {
        let ended = self.returns.withLock { $0.ended }
        if let value = try await self.lockedValue(of: row) { return value }
        // A row that moves back between the two reads is missed by both.
        guard self.returns.withLock({ $0.begun }) != ended else { return nil }
        return try await self.locks.run(row: row) { () async throws(MetadataError) in
            try await self.lockedValue(of: row)
        }
    }

    /// Looks up a row in either column family without blocking.
    func tryValue(of row: [UInt8]) -> RowLookup {
        let ended = self.returns.withLock { $0.ended }
        let live = self.engine.tryGet(.rows, row)
        guard case .known(nil) = live else { return live }
        let settled = self.engine.tryGet(.deleted, row)
        guard case .known(nil) = settled else { return settled }
        return self.returns.withLock { $0.begun } == ended ? .known(nil) : .wouldBlock
    }

    /// Adds the removal of a settled tombstone to the batch that writes its row again.
    ///
    /// The caller calls ``endReturn()`` after the commit.
    func beginReturn(of row: [UInt8], in batch: inout RowBatch) {
        batch.delete(.deleted, row)
        self.returns.withLock { $0.begun += 1 }
    }

    func endReturn() { self.returns.withLock { $0.ended += 1 } }

    /// Moves the locked rows that still have these tombstones; not durably, since either place is correct.
    func move(_ tombstones: ArraySlice<IndexedRow>) async throws(EngineError) -> Int {
        var batch = RowBatch()
        for tombstone in tombstones {
            // A damaged row stays for the scrubber.
            guard let value = try await self.engine.get(.rows, tombstone.row),
                let row = try? AcceptorRow(sealed: value, under: tombstone.row), row.isTombstone,
                row.accepted == tombstone.accepted
            else { continue }
            batch.put(.deleted, tombstone.row, value)
            batch.delete(.rows, tombstone.row)
        }
        if !batch.changes.isEmpty { try await self.engine.commit(batch, durable: false) }
        return batch.changes.count / 2
    }
}

extension RegisterKey {
    /// Whether tombstones of the register are settled: clients list many of its kind.
    var canSettle: Bool {
        switch self {
        case .object, .upload, .deadLetter: true
        case .part, .manifest, .bucket, .layout, .accessKeys, .quotas, .jobs, .signOuts, .clusterKeys, .servers: false
        }
    }
}
