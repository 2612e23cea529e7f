import Content
import Coordinator
import MetadataClient
import ObjectStore
package import StoreModel

/// The operations that an operator can request on any node, whether or not that node sends the bucket.
///
/// A function that changes something throws `cancelled` if the bucket's rules have changed meanwhile.
extension Replicator {
    /// The most pages that `count(in:bucket:by:)` reads from each of the two lists of pending replications: those that
    /// have failed, and those that have not.
    ///
    /// It stops reading a list earlier, after the first page that contains a key with something to send.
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

    /// Checks now that the target is still the store that has received the bucket's objects, by probing it and looking
    /// for a sample of those objects (rule REPL-10).
    ///
    /// - Returns: false if the check could not confirm that, for example because the target may have lost objects and a
    ///   resync has been started.
    /// - Throws: `RemoteError` if the probe of the target fails, as well as errors of this cluster.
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

    /// Gives up replicating the change that has failed for a key, which may be versions, a change of tags or locks, or
    /// a deletion (rule REPL-11).
    ///
    /// - Returns: false, with nothing changed, if the key has no recorded failure or has changed meanwhile.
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
