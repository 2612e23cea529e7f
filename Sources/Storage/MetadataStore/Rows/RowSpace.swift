import Register
import Runtime
import StoreModel
import Synchronization

/// What the rows do to the free space of the disk, and whether they may still grow.
///
/// Source: docs/protocol/full-disk.md.
package final class RowSpace: Sendable {
    private let exhausted = Atomic(false)
    private let written = Atomic(0)
    private let obsolete = Atomic(0)

    /// Whether the space that is left belongs to deletions and garbage collection.
    package var isExhausted: Bool {
        get { self.exhausted.load(ordering: .relaxed) }
        set { self.exhausted.store(newValue, ordering: .relaxed) }
    }

    /// Bytes of all values that were written since the start.
    package var writtenBytes: Int { self.written.load(ordering: .relaxed) }

    /// Bytes of all values that were replaced since the start; a compaction frees them.
    package var obsoleteBytes: Int { self.obsolete.load(ordering: .relaxed) }

    func record(_ after: AcceptorRow, replacing before: AcceptorRow) {
        self.written.add(after.value?.byteCount ?? 0, ordering: .relaxed)
        self.obsolete.add(before.value?.byteCount ?? 0, ordering: .relaxed)
    }
}

extension MetadataStore {
    /// Bytes by which a deletion can lengthen a record: a delete marker, a mask or a fence.
    private static let deletionBytesMax = 512

    /// Whether a change of a row adds data, so that a node with an exhausted reserve refuses it.
    func refusesInReserve(_ key: RegisterKey, from before: AcceptorRow, to after: AcceptorRow) -> Bool {
        #if INJECTED_BUGS
        if self.injects(.rowsIgnoreReserve) { return false }
        #endif
        // A few bounded rows, without which an operator could not add a node.
        guard key.partition != .system else { return false }
        // A promise alone adds a row that nothing removes if the accept is refused.
        guard let value = after.value else { return !PromiseTable.covers(key) }
        guard let body = value.body, body != before.value?.body else { return false }
        let old = before.value?.body
        var growth = body.count - (old?.count ?? 0)
        guard case .object = key else {
            return growth > Self.deletionBytesMax || old == nil && !value.hasGarbage
        }
        // The events of deletions must pass, or a full disk could not be emptied (rule FEED-7).
        growth -= (try? ObjectRecord.outboxBytes(in: body))?.count ?? 0
        growth += (try? ObjectRecord.outboxBytes(in: old))?.count ?? 0
        guard let record = try? ObjectRecord(decoding: body) else { return true }
        let known = old.flatMap { try? ObjectRecord(decoding: $0) }
        // A full cluster can still get its second site.
        growth -= (record.replication?.encoded.count ?? 0) - (known?.replication?.encoded.count ?? 0)
        let versions = Set(known?.liveHolders.map(\.id) ?? [])
        let archived = known?.archive?.highestArchived ?? 0
        // A deletion keeps its version in a revision, which may double the record.
        let isRevised = record.revisions.count > known?.revisions.count ?? 0 && record.current?.id != known?.current?.id
        let added = record.liveHolders.filter { !$0.isMarker && !versions.contains($0.id) }
        // A deletion of the newest version brings the next one back from the archive.
        guard archived > 0, !added.isEmpty else {
            return growth > Self.deletionBytesMax && !isRevised || !added.isEmpty
        }
        return added.contains { $0.sequence > archived }
    }
}
