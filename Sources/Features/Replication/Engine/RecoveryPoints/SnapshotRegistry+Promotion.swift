import Content
import Coordinator
import Jobs
import MetadataClient
package import ObjectStore
import Runtime
import Snapshots
package import StoreModel

/// Turns a target with recovery points into an ordinary bucket.
///
///     end the replication and fence ─► roll back to the point ─► open ─► settle
///
/// Each step may be repeated. Source: docs/protocol/replication.md, "Promotion".
extension SnapshotRegistry {
    /// Whether all nodes answer, so that a promotion can keep the bucket's current state as a snapshot.
    package func canKeepUndo(of name: BucketName) async throws(ClusterError) -> Bool {
        let bucket = try await self.metadata.writableBucket(name)
        return (try? await self.buckets.checkAllNodesAnswer(for: bucket, name: name)) != nil
    }

    /// Ends the replication for good, and starts the rollback to a point.
    ///
    /// - Parameters:
    ///   - name: A bucket that takes remote copies.
    ///   - label: The name or version of the point; nil opens the bucket as it is.
    ///   - keepsUndo: Whether a new snapshot keeps the present state; that needs all nodes.
    /// - Returns: as ``rollBack(_:isSingleKey:to:keepsUndo:isPromotion:)``; nil without a point.
    /// - Throws: as that function; `snapshotConflict` unless the bucket waits for its promotion.
    package func promote(
        _ name: BucketName,
        to label: String?,
        keepsUndo: Bool
    ) async throws(ClusterError) -> (job: JobRecord, undo: Snapshot?)? {
        try await self.thawIfOver(name)
        let bucket = try await self.metadata.writableBucket(name)
        let reference = BucketReference(name, id: bucket.id)
        let point = try label.map(bucket.sealedSnapshot)
        try bucket.checkHasNoRollback()
        if let point {
            guard point.point != nil else {
                throw ClusterError(.snapshotConflict, "\(point.label) is no recovery point")
            }
            try await self.checkRollback(of: bucket, name: name, keepsUndo: keepsUndo)
        }
        let now = self.metadata.ballots.now()
        let (ended, isApplied) = try await self.buckets.edit(reference) {
            $0.beginPromotion(to: point?.generation, at: now)
        }
        guard isApplied else {
            throw ClusterError(
                .snapshotConflict,
                ended.settings.takesOnlyRemoteCopies
                    ? "the point has expired, or a rollback has begun: repeat the command"
                    : "\(name) is an ordinary bucket already"
            )
        }
        _ = try await self.buckets.withStableLayout { layout throws(ClusterError) in
            try await self.buckets.fence(ended, by: layout, outlastingCaches: true)
        }
        guard let point, let keys = KeyPrefix("", in: name) else {
            try await self.open(reference, from: ended)
            return nil
        }
        return try await self.rollBack(keys, to: point.version, keepsUndo: keepsUndo, isPromotion: true)
    }

    /// Refuses a promotion whose rollback would fail, before the promotion ends the replication.
    private func checkRollback(of bucket: BucketRecord, name: BucketName, keepsUndo: Bool) async throws(ClusterError) {
        do throws(ClusterError) { try self.checkRoomForRollback() } catch {
            guard error.code == .storageFull else { throw error }
            throw ClusterError(
                .snapshotConflict,
                "the cluster is full: delete other points or add disks; or promote the bucket as it is (--current), "
                    + "delete objects, and run: triolet snapshot rollback"
            )
        }
        guard keepsUndo else { return }
        do throws(ClusterError) {
            try await self.buckets.checkAllNodesAnswer(for: bucket, name: name)
        } catch {
            throw ClusterError(
                error.code,
                "\(error.detail); without a snapshot for undoing it, this can go on (--no-undo)"
            )
        }
    }

    /// Opens a bucket to clients once the rollback of its promotion has restored every key; until then it does nothing.
    package func finishPromotion(of name: BucketName) async throws(ClusterError) {
        let bucket = try await self.metadata.writableBucket(name)
        guard let target = bucket.settings.pointTarget, target.state == .promoting, bucket.freeze == nil,
            let point = target.promotion?.point,
            let job = try await self.jobs.jobs().last(where: {
                $0.definition.operation == .rollback && $0.targetBucket == bucket.id
            }), job.definition.snapshot?.generation == point, job.state == .done,
            job.progress.failed.keys + job.progress.skipped.keys == 0
        else { return }
        try await self.open(BucketReference(name, id: bucket.id), from: bucket)
    }

    /// Opens the bucket to clients by setting its state to `promoted`.
    ///
    /// The function does not make other nodes drop their cached copies of the bucket's record (a fence), because a
    /// client's write is never refused on the basis of an outdated cached record.
    private func open(_ bucket: BucketReference, from closed: BucketRecord) async throws(ClusterError) {
        let opened = try await self.buckets.edit(bucket) { record in
            // If the recovery point settings have changed since the caller read `closed`, or writes are frozen, another
            // promotion or a rollback has begun. The edit is then refused, so the bucket goes on rejecting writes of
            // clients.
            guard record.settings[.pointTarget] == closed.settings[.pointTarget], record.freeze == nil else {
                return false
            }
            record.settings.pointTarget?.state = .promoted
            return true
        }
        guard !opened.record.settings.takesOnlyRemoteCopies else {
            throw ClusterError(.snapshotConflict, "another promotion has begun")
        }
    }

    /// Completes a promotion by undoing replicated writes that its rollback may have missed (rule POINT-11).
    ///
    /// A node that was down during the promotion may hold a write that the source sent after the chosen recovery point.
    /// Each key that was last changed between that point and the promotion is restored to the point.
    ///
    /// - Throws: `snapshotUnavailable` while a node is down.
    func settlePromotion(of name: BucketName) async throws(ClusterError) {
        let bucket = try await self.metadata.writableBucket(name)
        guard bucket.needsSettling, let promotion = bucket.settings.pointTarget?.promotion,
            let point = promotion.point.flatMap(bucket.snapshot(closing:))
        else { return }
        let reference = BucketReference(name, id: bucket.id)
        try await SnapshotBarrier(of: bucket, name: name, registry: self.buckets).sealEarlierGenerations()
        let undone = point.generation + 1..<promotion.generation
        var request = ListRequest(bucket: reference)
        repeat {
            let page = try await self.jobs.operations.lister.changes(since: JobSnapshot(point), request)
            let outcomes = await self.metadata.inBatches(page.keys.map(\.key)) { key in
                await outcome { () throws(ClusterError) in
                    let location = ObjectLocation(name: ObjectName(reference, key), bucket: bucket)
                    try await self.restore(location, to: point.generation, ifChangedIn: undone)
                }
            }
            guard outcomes.count == page.keys.count else { throw ClusterError(.cancelled) }
            for (_, outcome) in outcomes { try outcome.get() }
            request.after = page.next
        } while request.after != nil
        try await self.buckets.edit(reference) { record in
            record.settings.pointTarget?.promotion?.isSettled = true
            return true
        }
    }

    /// Restores one key to the recovery point, if the key was last changed between that point and the promotion.
    ///
    /// `undone` is that range of bucket generations. The write is conditional on it, so whatever a client has written
    /// since the promotion is kept.
    private func restore(
        _ target: ObjectLocation,
        to point: UInt64,
        ifChangedIn undone: Range<UInt64>
    ) async throws(ClusterError) {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.promotionNotSettled) { return }
        #endif
        let record = try await self.metadata.record(target)
        guard undone.contains(record.since) else { return }
        let name = target.name
        do throws(ClusterError) {
            guard let version = record.version(at: point) else {
                try await self.metadata.snapshots.check(point, of: name.bucket, id: target.bucket.id)
                let owner = target.bucket.settings.access.owner
                _ = try await self.jobs.operations.deleter.delete(
                    DeleteRequest(name: name, condition: .changed(in: undone), owner: owner)
                )
                return
            }
            var copy = CopyRequest(
                source: ObjectName(name.bucket, name.key, snapshot: point),
                target: name,
                storageClass: version.storageClass,
                metadata: version.metadata,
                condition: .changed(in: undone),
                sizeMax: .max
            )
            copy.access = version.access
            copy.keepsEncryption = true
            _ = try await self.jobs.operations.copier.copy(copy)
        } catch {
            guard error.code == .preconditionFailed else { throw error }
        }
    }
}

extension BucketRecord {
    /// Whether the bucket was promoted, but still has to be checked for late writes of its former replication source.
    ///
    /// A node that was down during the promotion may hold such a write. `settlePromotion(of:)` restores the affected
    /// keys once all nodes are up.
    var needsSettling: Bool {
        self.settings.pointTarget.map { $0.state == .promoted && $0.heldPoint != nil } ?? false
    }

    /// Ends the replication in the bucket's record, and protects the recovery point with this generation from deletion;
    /// pure.
    fileprivate mutating func beginPromotion(to point: UInt64?, at now: HybridTime) -> Bool {
        let bound = self.settings.pointTarget
        guard bound?.state != .promoted, bound != nil || self.settings.acceptedSource != nil, self.freeze == nil else {
            return false
        }
        var target =
            bound ?? PointTarget(of: .unstored, epoch: Epoch(incarnation: 0, number: 0), seconds: 0, since: now)
        if let point {
            guard let index = self.snapshots.firstIndex(where: { $0.generation == point }) else { return false }
            // A deletion of a snapshot fails if the snapshot's `jobStarts` changes while the deletion is in progress.
            // Incrementing it therefore keeps a concurrent deletion from removing the recovery point that the promotion
            // needs.
            self.snapshots[index].jobStarts &+= 1
        }
        var promotion =
            target.promotion
            ?? PointTarget.Promotion(user: self.settings.acceptedSource?.user ?? "", generation: self.generation + 1)
        promotion.point = point
        target.promotion = promotion
        // A target bucket without recovery points (`bound` is nil) skips the state `promoting`, in which writes of
        // clients are refused. Such a bucket was never closed to clients, so they may already be writing to it.
        target.state = bound == nil ? .promoted : .promoting
        self.settings.pointTarget = target
        self.settings[.acceptedSource] = nil
        return true
    }
}
