import Content
import MetadataClient
package import ObjectStore
import PeerProtocol
package import Placement
import Register
import Runtime
package import StoreModel

/// Deleting buckets: fence all writes, check that the bucket is empty, then remove its record.
///
/// Source: docs/protocol/registers.md, "Deleting a bucket".
extension BucketRegistry {
    /// Layouts with which a bucket is fenced, one after another, before its deletion is aborted.
    private static let layoutsMax = 4

    /// Deletes an empty bucket.
    package func deleteBucket(_ bucket: BucketReference) async throws(ClusterError) {
        let name = bucket.name
        let begun = try await self.changeActive(bucket) { active throws(ClusterError) in
            guard active.snapshots.isEmpty else {
                throw ClusterError(.bucketNotEmpty, "\(name) has snapshots: delete them first")
            }
            guard !active.settings.hasUnfinishedImport else {
                throw ClusterError(
                    .bucketNotEmpty,
                    "\(name) moves in from another store: finish or abandon that import first"
                )
            }
            guard active.settings.replication?.isDelegated != false else {
                throw ClusterError(
                    .bucketNotEmpty,
                    "\(name) is replicated: an administrator has to delete the replication first"
                )
            }
            return .beginDelete(active.id, generation: active.generation)
        }
        guard case .deleting(let deleting) = begun else { throw ClusterError(.busy) }
        var isEmpty = false
        do throws(ClusterError) {
            isEmpty = try await self.fenceAndCheckIsEmpty(deleting)
        } catch {
            await self.abortDeletion(of: name, deleting)
            throw error
        }
        guard isEmpty else {
            await self.abortDeletion(of: name, deleting)
            throw ClusterError(.bucketNotEmpty, bucket: name)
        }
        let finished = try await self.metadata.writer.change(
            .bucket(name),
            BucketChange.finishDelete(deleting.id, generation: deleting.generation)
        )
        guard finished.outcome == .deleted else { throw ClusterError(.busy) }
    }

    /// Deletes a fork that is discarded, unless a write of its job has appeared meanwhile.
    package func deleteIfEmpty(_ name: BucketName, discarded fork: BucketRecord) async throws(ClusterError) {
        precondition(fork.isDiscarded, "No client can write.")
        guard try await self.fenceAndCheckIsEmpty(fork) else { return }
        let change = BucketChange.finishDelete(fork.id, generation: fork.generation)
        _ = try await self.metadata.writer.change(.bucket(name), change)
    }

    private func fenceAndCheckIsEmpty(_ bucket: BucketRecord) async throws(ClusterError) -> Bool {
        // Both by one layout: after a layout change other nodes may have to be fenced.
        try await self.withStableLayout { layout throws(ClusterError) in
            let fenced = try await self.fence(bucket, by: layout)
            return try await self.isEmpty(bucket, at: fenced, by: layout)
        }
    }

    /// Runs `work` with the layout in force, and again if it fails because the layout has changed.
    package func withStableLayout<Value>(
        _ work: (Layout) async throws(ClusterError) -> Value
    ) async throws(ClusterError) -> Value {
        var attempt = 1
        while true {
            guard let layout = self.metadata.layouts.layout else { throw ClusterError(.notReady) }
            do throws(ClusterError) { return try await work(layout) } catch {
                guard self.metadata.layouts.epoch != layout.epoch, attempt < Self.layoutsMax else { throw error }
            }
            attempt += 1
        }
    }

    private func abortDeletion(of name: BucketName, _ deleting: BucketRecord) async {
        // Best effort: the next write to the bucket aborts the deletion if this fails.
        _ = try? await self.metadata.writer.change(
            .bucket(name),
            BucketChange.abortDelete(deleting.id, generation: deleting.generation)
        )
    }

    /// Has a majority of the replicas of every partition refuse writes of older generations.
    ///
    /// With `outlastingCaches` it also waits until every member has the fence, which invalidates its cached bucket, or
    /// until the caches of the others have expired.
    ///
    /// - Returns: the fenced nodes.
    /// - Throws: `quorumUnavailable` if too few nodes reply; some may be fenced.
    package func fence(
        _ bucket: BucketRecord,
        by layout: Layout,
        outlastingCaches: Bool = false
    ) async throws(ClusterError) -> [NodeID] {
        let sets = layout.distinctReplicaSets
        func isFenced(_ nodes: [NodeID]) -> Bool {
            sets.allSatisfy { set in set.count { nodes.contains($0) } > set.count / 2 }
        }
        // Nil stands for the expiry of the caches.
        let nodes: [NodeID?] = layout.members + (outlastingCaches ? [nil] : [])
        let replies = await gather(
            from: nodes,
            background: self.metadata.environment.background,
            request: { node -> Bool? in
                guard let node else {
                    await self.metadata.environment.time.sleep(for: self.metadata.settings.bucketCacheAge)
                    return nil
                }
                do throws(PeerCallError) {
                    try await self.metadata.caller.raiseFence(
                        of: bucket.id,
                        to: bucket.generation,
                        on: node,
                        under: layout.epoch,
                        within: self.metadata.settings.registerTimeout
                    )
                    return true
                } catch { return nil }
            },
            enough: { replies in
                let fenced = replies.filter { $0.reply != nil }.compactMap(\.node)
                let haveExpired = !outlastingCaches || replies.contains { $0.node == nil }
                return fenced.count == layout.members.count || haveExpired && isFenced(fenced)
            }
        )
        // A cancelled task has not waited for the caches.
        guard !Task.isCancelled else { throw ClusterError(.cancelled) }
        let fenced = replies.filter { $0.reply != nil }.compactMap(\.node)
        guard isFenced(fenced) else {
            throw ClusterError(
                .quorumUnavailable,
                facts: ["fenced": "\(fenced.count)", "nodes": "\(layout.members.count)"]
            )
        }
        return fenced
    }

    /// Whether the bucket has no version and no open upload, and cannot get any.
    ///
    /// An accept that is chosen after the fence is on a fenced node already: each majority has one, which accepted it
    /// before it was fenced. So all fenced nodes are scanned, and each live row that one of them has is committed
    /// again: a majority without the row proves nothing.
    private func isEmpty(
        _ deleting: BucketRecord,
        at fenced: [NodeID],
        by layout: Layout
    ) async throws(ClusterError) -> Bool {
        let listing = self.metadata.listing()
        // An upload that is open could not be completed any more. Old versions and delete markers count as well.
        // Uploads come first: deciding a completion may add its version.
        let subjects: [ScanRequest.Subject] = [
            .uploads(deleting.id, prefix: [], delimiter: nil), .versions(deleting.id, prefix: [], delimiter: nil),
        ]
        for subject in subjects {
            let isEmpty = try await listing.isEmpty(subject, at: fenced, by: layout) { key throws(ClusterError) in
                try await self.isDeleted(key, deleting: deleting)
            }
            guard isEmpty else { return false }
        }
        return true
    }

    /// Whether a bucket that refuses all writes has no current object, and cannot get one.
    ///
    /// It fences the older generations, and then decides as a deletion of the bucket does.
    package func hasNoObject(_ bucket: BucketRecord) async throws(ClusterError) -> Bool {
        try await self.withStableLayout { layout throws(ClusterError) in
            let fenced = try await self.fence(bucket, by: layout, outlastingCaches: true)
            return try await self.metadata.listing().isEmpty(
                .objects(bucket.id, prefix: [], delimiter: nil),
                at: fenced,
                by: layout
            ) { key throws(ClusterError) in
                let record = try await self.recommit(key, deleting: bucket, ObjectRecord.init(_:))
                return record.current == nil && record.incoming == nil
            }
        }
    }

    /// Decides a register, and returns whether it is a closed upload or a key without versions.
    private func isDeleted(_ key: RegisterKey, deleting: BucketRecord) async throws(ClusterError) -> Bool {
        if case .upload(let bucket, let object, let id) = key {
            // The key first: it forgets a completion only after the upload is closed.
            if try await self.recommit(.object(bucket, object), deleting: deleting, ObjectRecord.init(_:)).hasClosed(id)
            {
                return true
            }
            return try await self.recommit(key, deleting: deleting) {
                try UploadRecord($0)?.isClosed ?? true
            }
        }
        var record = try await self.recommit(key, deleting: deleting, ObjectRecord.init(_:))
        if let incoming = record.incoming {
            // A committed rename may have its version at neither key yet.
            let pending = PendingRename.incoming(incoming)
            try await self.metadata.end(pending, at: key, generation: deleting.generation)
            record = try await self.recommit(key, deleting: deleting, ObjectRecord.init(_:))
        }
        return record.liveHolders.isEmpty
    }

    private func recommit<Record>(
        _ key: RegisterKey,
        deleting: BucketRecord,
        _ decode: (RegisterValue?) throws -> Record
    ) async throws(ClusterError) -> Record {
        let state: RegisterState
        do throws(RegisterError) {
            state = try await self.metadata.proposer.recommit(
                key,
                generation: deleting.generation,
                deadline: self.metadata.settings.changeDeadline
            )
        } catch {
            throw ClusterError(error)
        }
        return try self.metadata.records.decoding(key) { try decode(state.value) }
    }
}
