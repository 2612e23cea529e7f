package import Register
package import StoreModel

/// Drops all entries of a key whose bucket was deleted: versions, the version of a pending rename, and uploads.
///
/// Entries without room in the garbage list stay for the next such change. Source: docs/protocol/registers.md,
/// "Deleting a bucket".
package struct PurgeKeyChange: RegisterChange {
    private let writesAlways: Bool

    /// With `writesAlways` it also writes a record that has nothing to drop.
    ///
    /// That supersedes a late write which only a replica outside its quorum has.
    package init(writesAlways: Bool = false) { self.writesAlways = writesAlways }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Void> {
        let before = try ObjectRecord(value)
        var record = before
        record.importState = nil
        record.outbox = KeyOutbox()
        record.replication = nil
        if let ceiling = record.prune(at: ballot, { _ in true }) { return .retry(above: ceiling) }
        var isComplete = record.revisions.isEmpty
        switch record.replacePages(by: [], at: ballot) {
        case .dropped: break
        case .above(let ceiling): return .retry(above: ceiling)
        case .refused: return .keep(())
        }
        for var version in record.liveHolders {
            // Only an empty bucket is deleted, so the write of this version was never acknowledged.
            version.lock = ObjectLock()
            switch record.drop(version, at: ballot) {
            case .dropped:
                // Dropped only once, even if another entry finds no room.
                if version.id == before.incoming?.version.id { record.pending = nil }
            case .above(let ceiling): return .retry(above: ceiling)
            case .refused: isComplete = false
            }
        }
        if isComplete { record.pending = nil }
        assert(!isComplete || record.holders.isEmpty, "No version is left.")
        guard record != before || self.writesAlways else { return .keep(()) }
        return record.decision(()).checked(after: value, at: ballot)
    }
}
