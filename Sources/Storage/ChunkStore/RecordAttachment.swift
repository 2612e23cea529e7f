package import Runtime
package import StoreModel

/// A change of rows that becomes durable with the sync of a chunk: the record is its redo log.
///
/// The rows are committed with the chunk's index row, without a sync of the engine. If a crash loses both, recovery
/// finds the record and replays the change.
/// Source: docs/format/volumes.md, "Attachments".
package struct RecordAttachment: Sendable {
    /// Repeats the change of an entry durably, at recovery.
    ///
    /// It may also get entries that have been applied long ago, or whose write has failed.
    package typealias Replay = @Sendable (ChunkName, [UInt8]) async throws(ChunkStoreError) -> Void

    /// Commits the changed rows in one batch with the given ones; it need not sync.
    package typealias Commit = @Sendable (RowBatch) async throws(EngineError) -> Void

    /// The redo entry: what ``Replay`` needs.
    let entry: [UInt8]
    /// Called once the record is durable.
    let commit: Commit

    package init(entry: [UInt8], commit: @escaping Commit) {
        self.entry = entry
        self.commit = commit
    }
}
