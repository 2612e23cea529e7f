import MetadataStore
import Runtime
import StoreModel

/// Deletions that some directories were copied too early to know.
///
/// A rename or a move is a write of one key, and then the deletion of another. Directories of different times may have
/// the deletion and lack the write. So a deletion after the oldest directory's last write is not believed.
extension Salvage {
    /// A directory records its last write once in this time, in microseconds.
    private static let lastWriteLag: UInt64 = 1_000_000

    func isAfterCutoff(_ time: HybridTime, by margin: UInt64 = 0) -> Bool {
        self.coverage.cutoff.map { time.microseconds.elapsed(since: $0.microseconds) > margin } ?? false
    }

    /// The key as it was before such a deletion; nil if it had none, or its content is gone.
    ///
    /// `record` is that of the newest of `rows`, and `key` is what it shows.
    func undoingLateDeletion(of key: SalvagedKey, _ record: ObjectRecord, rows: [OfflineRows.Row]) async -> SalvagedKey?
    {
        guard record.current == nil, let newest = rows.first else { return nil }
        let time = record.newest?.modified ?? newest.time
        let older = rows.dropFirst().compactMap { $0.value.record(ObjectRecord.self) }.first { $0.current != nil }
        // Without an older row only the times show that a directory has missed the deletion.
        guard self.isAfterCutoff(time, by: older == nil ? Self.lastWriteLag : 0),
            self.sources.count(where: { $0.rows != nil }) > 1
        else { return nil }
        var undone = key
        if record.newest != nil {
            while let last = undone.versions.last?.version, last.isMarker, self.isAfterCutoff(last.modified) {
                undone.versions.removeLast()
            }
        } else if let older {
            undone = await self.resolve(older, of: key.name, in: key.bucket, values: [])
        } else if let version = self.revisionAtCutoff(in: record, of: key.bucket), let whole = await self.whole(version)
        {
            undone.versions = [whole]
        }
        guard undone.versions.last?.version.isMarker == false else { return nil }
        undone.hasReturned = true
        return undone
    }

    /// The last version that snapshots keep, unless it was gone before the last snapshot that all directories have.
    private func revisionAtCutoff(in record: ObjectRecord, of bucket: BucketID) -> Version? {
        let snapshot = self.buckets.first { $0.record.id == bucket }?.record.snapshots.last {
            !self.isAfterCutoff($0.created, by: Self.lastWriteLag)
        }
        return record.revisions.last { $0.generations.upperBound > snapshot?.generation ?? 0 }?.version
    }
}

extension OfflineRows.Row {
    /// When the value was written, or later: ballots follow the clocks.
    var time: HybridTime { HybridTime(microseconds: self.ballot.round) }
}
