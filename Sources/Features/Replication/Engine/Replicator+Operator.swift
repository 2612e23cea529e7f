import Content
import Coordinator
import MetadataClient
import ObjectStore
package import StoreModel

/// The operations that an operator can request on any node, whether or not that node sends the bucket.
///
/// A function that changes something throws `cancelled` if the bucket's rules have changed meanwhile.
extension Replicator {
    /// The most pages of an index that one count reads; the count stops earlier once a page has a key to send.
    private static let pagesMax = 100

    /// Counts the pending replications of a bucket now.
    ///
    /// - Returns: `isComplete` is false if there are further pending replications, or if a record cannot be read.
    package func count(
        in name: BucketName,
        bucket: BucketRecord,
        by rules: ReplicationSettings
    ) async throws -> (count: ReplicationBacklog.Count, isComplete: Bool) {
        var entries: [(key: ObjectKey, pending: PendingReplication)] = []
        var isComplete = true
        var unreadable: ObjectKey?
        for failed in [false, true] {
            var position: [UInt8]?
            for _ in 0..<Self.pagesMax {
                let page = try await self.entries(in: name, bucket: bucket, failed: failed, after: position)
                entries += page.entries
                position = page.next
                unreadable = unreadable ?? page.unreadable
                if position == nil || page.entries.contains(where: \.pending.hasWork) { break }
            }
            if position != nil { isComplete = false }
        }
        var order = DeletionOrder(by: rules, hasWalked: false, progress: bucket.settings.resync(of: rules))
        for (_, pending) in entries { order.add(pending) }
        if unreadable != nil { order.addUnreadableKey() }
        let heldFrom = order.heldFrom
        var count = ReplicationBacklog.Count()
        count.unreadable = unreadable
        for (key, pending) in entries { count.add(pending, of: key, heldFrom: heldFrom) }
        return (count, isComplete && unreadable == nil)
    }

    /// Asks the target now whether it is still the store that has received the objects (rule REPL-10).
    ///
    /// - Returns: false if that is not known yet; a resync may have been started.
    /// - Throws: also `RemoteError`.
    package func verify(_ name: BucketName, bucket: BucketRecord, by rules: ReplicationSettings) async throws -> Bool {
        try await BucketResync(self.link(name, bucket: bucket, by: rules)).verify(bucket, readsSample: true)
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

    /// Skips what has failed at a key: versions, an edit or a deletion (rule REPL-11).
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
