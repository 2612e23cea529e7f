import Register
package import Runtime
import StoreModel
import Synchronization

/// A redo log outside the engine, which makes one accept durable without the engine's sync.
///
/// Its owner repeats the accept after a crash that loses the rows.
/// Source: docs/protocol/content.md, "One message for chunk and manifest".
package struct RedoLog {
    /// Commits the rows of the accept in one batch with the given ones.
    package typealias Commit = @Sendable (RowBatch) async throws(EngineError) -> Void

    private let write: (@escaping Commit) async -> Bool

    /// `write` makes the accept durable and then commits its rows, or returns false.
    ///
    /// It is called at most once, while the row is locked.
    package init(write: @escaping (@escaping Commit) async -> Bool) { self.write = write }

    /// Commits the batch of an accepted row.
    ///
    /// - Returns: false if the batch still needs a durable commit.
    func commit(_ batch: RowBatch, of key: RegisterKey, _ row: AcceptorRow, in store: MetadataStore) async -> Bool {
        let mayLog = store.stored.withLock { !$0.isClosed && row.promised.round < $0.ceiling.round }
        guard mayLog else { return false }
        return await self.write { others throws(EngineError) in
            var both = batch
            for change in others.changes {
                switch change {
                case .put(let family, let key, let value): both.put(family, key, value)
                case .delete(let family, let key): both.delete(family, key)
                }
            }
            // A floor that was raised meanwhile would refuse the repeated accept, so the batch needs a sync of its own.
            // One that is raised later syncs the batch, too.
            try await store.floorLock(of: key.partition).run { () async throws(EngineError) in
                let isBelowFloor = row.accepted <= store.floor(of: FloorDomain(key))
                try await store.engine.commit(both, durable: isBelowFloor)
            }
        }
    }
}
