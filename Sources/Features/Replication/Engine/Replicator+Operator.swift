import Content
import Coordinator
import MetadataClient
import ObjectStore
package import StoreModel

/// What an operator asks of any node, which need not be the bucket's sender.
///
/// A function that changes something throws `cancelled` if the bucket has other rules by now.
extension Replicator {
    /// A count reads further pages of an index only while it has found no work, and at most these.
    private static let pagesMax = 100

    /// Counts the notes of a bucket now.
    ///
    /// - Returns: `isComplete` is false if there are further notes, or if a record cannot be read.
    package func count(
        in name: BucketName,
        bucket: BucketRecord,
        by rules: ReplicationSettings
    ) async throws -> (count: ReplicationBacklog.Count, isComplete: Bool) {
        var notes: [(key: ObjectKey, note: PendingReplication)] = []
        var isComplete = true
        var unreadable: ObjectKey?
        for failed in [false, true] {
            var position: [UInt8]?
            for _ in 0..<Self.pagesMax {
                let page = try await self.notes(in: name, bucket: bucket, failed: failed, after: position)
                notes += page.notes
                position = page.next
                unreadable = unreadable ?? page.unreadable
                if position == nil || page.notes.contains(where: \.note.hasWork) { break }
            }
            if position != nil { isComplete = false }
        }
        var order = DeletionOrder(by: rules, hasWalked: false, progress: bucket.settings.comparison(of: rules))
        for (_, note) in notes { order.add(note) }
        if unreadable != nil { order.addUnreadableKey() }
        let heldFrom = order.heldFrom
        var count = ReplicationBacklog.Count()
        count.unreadable = unreadable
        for (key, note) in notes { count.add(note, of: key, heldFrom: heldFrom) }
        return (count, isComplete && unreadable == nil)
    }

    /// Asks the target now whether it is the one that has got the objects (rule REPL-10).
    ///
    /// - Returns: false if that is not known yet; a comparison may have been started.
    /// - Throws: also `RemoteError`.
    package func verify(_ name: BucketName, bucket: BucketRecord, by rules: ReplicationSettings) async throws -> Bool {
        try await BucketComparison(self.link(name, bucket: bucket, by: rules)).verify(bucket, readsSample: true)
    }

    /// Asks the sender for a recovery point with all writes that were acknowledged before the call.
    ///
    /// - Returns: the request's number; the point exists once `RoundState.answered` reaches it.
    package func requestPoint(
        of name: BucketName,
        bucket: BucketRecord,
        by rules: ReplicationSettings
    ) async throws -> UInt64 {
        let edit = try await self.operations.buckets.edit(BucketReference(name, id: bucket.id)) { record in
            var state = record.settings.rounds(of: rules)
            state.requested += 1
            record.settings[.rounds] = state.encoded
            return record.settings.replication == rules
        }
        guard edit.isApplied else { throw ClusterError(.cancelled) }
        return edit.record.settings.rounds(of: rules).requested
    }

    /// Gives up what has failed at a key (rule REPL-11).
    ///
    /// - Returns: false, with nothing changed, if the key has no problem.
    package func skip(
        _ key: ObjectKey,
        in name: BucketName,
        bucket: BucketRecord,
        by rules: ReplicationSettings
    ) async throws -> Bool {
        try await KeyReplicator(key, link: self.link(name, bucket: bucket, by: rules)).skip()
    }

    private func link(_ name: BucketName, bucket: BucketRecord, by rules: ReplicationSettings) -> TargetLink {
        TargetLink(of: name, id: bucket.id, by: rules, replicator: self, logsOutages: false)
    }
}
