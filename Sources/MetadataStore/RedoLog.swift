import Register
package import Runtime
import StoreModel
import Synchronization

/// A redo log outside the engine, which makes one accept durable without the engine's sync.
///
/// Its owner repeats the accept after a crash that loses the rows.
/// Source: docs/protocol/content.md, "One message for chunk and manifest".
package struct RedoLog {
    private let write: (RowBatch) async -> Bool

    /// `write` makes the accept durable and then commits its rows, or returns false.
    ///
    /// It is called at most once, while the row is locked.
    package init(write: @escaping (RowBatch) async -> Bool) { self.write = write }

    /// Commits the batch of an accepted row.
    ///
    /// - Returns: false if the batch still needs a durable commit.
    func commit(_ batch: RowBatch, of key: RegisterKey, _ row: AcceptorRow, in store: MetadataStore)
        async -> Bool
    {
        let mayLog = store.stored.withLock { !$0.isClosed && row.promised.round < $0.ceiling.round }
        guard mayLog, await self.write(batch) else { return false }
        // A floor that was raised meanwhile may be durable without the batch, and would refuse the
        // repeated accept. One that is raised after this check syncs the batch, too.
        return await store.floorLock(of: key.partition).run {
            store.floor(of: FloorDomain(key)) < row.accepted
        }
    }
}
