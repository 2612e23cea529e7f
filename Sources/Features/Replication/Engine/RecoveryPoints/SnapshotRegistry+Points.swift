import Content
import Coordinator
import Jobs
import MetadataClient
package import ObjectStore
import Runtime
import Snapshots
package import StoreModel

/// Manages recovery points at the target: it begins epochs, takes points, and deletes expired points.
///
/// Source: docs/protocol/replication.md, rules POINT-1 to POINT-3.
extension SnapshotRegistry {
    /// Executes a source's request for a step of a round.
    ///
    /// - Throws: `snapshotConflict` with the reason if the target refuses the step; the errors of ``create(_:)``.
    package func perform(_ request: RoundRequest, in bucket: BucketReference) async throws(ClusterError) {
        try await self.buckets.checkFormat()
        let record = try await self.metadata.writableBucket(bucket)
        if let refusal = self.refusal(of: request, by: record, name: bucket.name) { throw refusal }
        switch request.step {
        case .begin: try await self.begin(request, in: bucket, record: record)
        case .point: try await self.takePoint(request, in: bucket, record: record)
        }
    }

    /// Lets this target bucket accept replication again from a source that was restored from a backup (rule POINT-9).
    ///
    /// The restored source may overwrite newer data here. So the bucket's current state is first saved in a protected
    /// snapshot, and its newest recovery point is pinned.
    ///
    /// - Returns: the snapshot of the bucket's current state.
    package func acceptAgain(_ name: BucketName) async throws(ClusterError) -> Snapshot {
        let bucket = try await self.metadata.writableBucket(name)
        let reference = BucketReference(name, id: bucket.id)
        guard let epoch = bucket.settings.pointTarget?.epoch, bucket.settings.acceptedSource != nil else {
            throw ClusterError(.snapshotConflict, "\(name) has had no source with points")
        }
        let present = try await self.createUndo(of: name, bucket)
        let edit = try await self.buckets.edit(reference) { record in
            guard record.settings.pointTarget?.epoch == epoch else { return false }
            record.settings.pointTarget?.mayRebind = true
            record.editNewestPoint { $0.isPinned = true }
            return true
        }
        guard edit.isApplied else {
            try await self.delete(present.version, of: reference, asAdministrator: true)
            throw ClusterError(.snapshotConflict, "the source of \(name) is still sending")
        }
        return present
    }

    /// Makes a bucket stop accepting the objects that another cluster replicates into it.
    ///
    /// If the bucket has recovery points, clients still cannot write to it afterwards, and the points are retained for
    /// as long as the revoked source's settings had specified.
    package func revokeSource(of name: BucketName) async throws(ClusterError) {
        try await self.buckets.edit(name.reference) { record in
            if let source = record.settings.acceptedSource {
                record.settings.pointTarget?.formerRetention = source.retention
            }
            record.settings[.acceptedSource] = nil
            return true
        }
    }

    private func refusal(of request: RoundRequest, by bucket: BucketRecord, name: BucketName) -> ClusterError? {
        func refusal(_ reason: String) -> ClusterError { ClusterError(.snapshotConflict, reason) }
        let target = bucket.settings.pointTarget
        guard target?.promotion == nil else { return refusal(PointTarget.promotedMessage) }
        guard bucket.settings.acceptedSource?.identity(of: bucket.id) == request.identity else {
            return refusal("the target has been replaced")
        }
        guard let target else {
            return request.epoch.isOdd ? refusal("the epoch has not begun") : nil
        }
        guard target.source == request.source else {
            return refusal("\(name) has the recovery points of another bucket")
        }
        if request.step == .point {
            return target.epoch == request.epoch ? nil : refusal("the epoch has ended")
        }
        guard !self.target(target, for: request).admits(request.epoch) else { return nil }
        return refusal(
            target.epoch.incarnation == request.epoch.incarnation
                ? "the epoch has ended" : PointTarget.recoveredMessage(for: name.text)
        )
    }

    /// Returns the stored replication state of a target bucket, with its interval between recovery points replaced by
    /// the interval in the source's request.
    private func target(_ stored: consuming PointTarget, for request: RoundRequest) -> PointTarget {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.recoveredSourceAccepted) { stored.mayRebind = true }
        #endif
        stored.seconds = request.seconds
        return stored
    }

    private func begin(
        _ request: RoundRequest,
        in bucket: BucketReference,
        record: BucketRecord
    ) async throws(ClusterError) {
        let name = bucket.name
        // In an epoch with an odd number, the source makes this bucket equal to one snapshot, which then becomes a
        // recovery point. Such an epoch is begun only if all nodes answer, because all of them are needed below to rule
        // out late writes of the previous epoch. Without that, no point could be taken in the new epoch, and beginning
        // it would only make the target refuse the transfers in progress.
        if request.epoch.isOdd {
            try await self.buckets.checkAllNodesAnswer(for: record, name: name)
        }
        // A bucket that already has objects is refused here, before its record is changed. Attaching a source checks
        // this again, but blocks the clients' writes while it does so, even if the check then fails.
        if record.settings.pointTarget == nil,
            try await !self.jobs.operations.lister.list(ListRequest(bucket: bucket, limit: 1)).entries.isEmpty
        {
            throw Self.notEmpty
        }
        let now = self.metadata.ballots.now()
        let (begun, isApplied) = try await self.buckets.edit(bucket) { record in
            guard self.refusal(of: request, by: record, name: name) == nil, record.freeze == nil else { return false }
            var target = self.target(
                record.settings.pointTarget
                    ?? PointTarget(of: request.source, epoch: request.epoch, seconds: request.seconds, since: now),
                for: request
            )
            target.begin(request.epoch)
            record.settings.pointTarget = target
            return record.settings.conflictOfPoints == nil
        }
        guard isApplied, let target = begun.settings.pointTarget else {
            throw self.refusal(of: request, by: begun, name: name)
                ?? ClusterError(
                    .snapshotConflict,
                    "\(name) has an import, a rollback or its own target, and so gets no points"
                )
        }
        // A new source is attached only if the bucket has no objects (`isBound`). If a source is attached again, or an
        // odd epoch begins, in which the source makes this bucket equal to one snapshot, the code waits until no
        // earlier write can still take effect. An even epoch, in which changes are sent freely, needs no such wait: a
        // late write of the preceding odd epoch does no harm in it.
        var isBound = true
        if target.state == .binding {
            isBound = try await self.buckets.hasNoObject(begun)
        } else if target.state == .rebinding || request.epoch.isOdd {
            try await SnapshotBarrier(of: begun, name: name, registry: self.buckets).sealEarlierGenerations()
        }
        guard target.state != .following else { return }
        let bound = try await self.buckets.edit(bucket) { [isBound] record in
            guard var present = record.settings.pointTarget, present.epoch == target.epoch,
                present.state == target.state
            else { return false }
            present.state = .following
            record.settings.pointTarget = isBound ? present : nil
            return true
        }
        guard isBound else { throw Self.notEmpty }
        let present = bound.record.settings.pointTarget
        guard present?.state == .following, present?.epoch == request.epoch else {
            throw ClusterError(.busy, "another request has changed the epoch")
        }
    }

    private static var notEmpty: ClusterError {
        ClusterError(.snapshotConflict, "only a bucket without objects can get recovery points")
    }

    private func takePoint(
        _ request: RoundRequest,
        in bucket: BucketReference,
        record: BucketRecord
    ) async throws(ClusterError) {
        let now = self.metadata.ballots.now()
        let ticket = request.epoch.ticket
        // A point never gets an earlier time than the previous point, whatever age the source claims.
        let earliest = record.snapshots.points.last?.point?.time ?? record.settings.pointTarget?.since
        let time = max(HybridTime(microseconds: now.microseconds.elapsed(since: request.age)), earliest ?? now)
        if let earlier = record.snapshots.last(where: { $0.point?.ticket == ticket }) {
            guard !earlier.isSealed else {
                let renewal = try await self.buckets.edit(bucket) { record in
                    guard self.refusal(of: request, by: record, name: bucket.name) == nil,
                        record.snapshots.points.last?.point?.ticket == ticket
                    else { return false }
                    record.settings.pointTarget?.seconds = request.seconds
                    return record.editNewestPoint { $0.time = max($0.time, time) }
                }
                guard renewal.isApplied else {
                    throw ClusterError(.snapshotConflict, "the epoch has ended")
                }
                return try await self.expirePoints(of: bucket)
            }
            try await self.buckets.change(.delete(earlier), of: bucket.name, id: record.id)
        }
        // Expired points are deleted first, because after a shortened retention the bucket may have no room for another
        // point.
        try await self.expirePoints(of: bucket)
        let name = SnapshotName(RecoveryPoint.prefix, at: now.seconds, suffix: "-\(request.epoch.number / 2 % 10_000)")
        var creation = SnapshotRequest(of: bucket, name: name, isProtected: true)
        creation.point = RecoveryPoint(ticket: ticket, time: time)
        _ = try await self.create(creation)
        try await self.expirePoints(of: bucket)
    }

    private func retention(of bucket: BucketRecord) -> PointRetention? {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.pointsDisplaceOldOnes) {
            return PointRetention(last: 2, hourly: 0, daily: 0)
        }
        #endif
        return bucket.settings.acceptedSource?.retention
    }

    /// Deletes the recovery points that the retention does not keep; a point that a job is reading is deleted later.
    private func expirePoints(of bucket: BucketReference) async throws(ClusterError) {
        let record = try await self.metadata.bucketRecord(bucket)
        let expired = self.retention(of: record)?.expired(among: record.snapshots) ?? []
        guard !expired.isEmpty else { return }
        let read = try await self.jobs.jobs().filter {
            $0.state.isActive && $0.sourceBucket == record.id
        }.compactMap(\.definition.snapshot?.generation)
        // A job, a pin or a promotion may have started to use a point since the reads above. Deleting is still safe:
        // each of them first changes the point's entry in the bucket's record, and the deletion fails if that entry has
        // changed.
        for point in expired where !read.contains(point.generation) {
            try await self.buckets.change(.delete(point), of: bucket.name, id: record.id)
        }
    }
}
