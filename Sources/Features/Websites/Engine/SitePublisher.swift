import Content
import Coordinator
import MetadataClient
package import ObjectStore
import Runtime
package import Snapshots
package import StoreModel

/// Publishes web sites atomically: it chooses the snapshot that the site of a bucket serves.
///
/// Problem: a site that is uploaded key by key is half old and half new meanwhile. Idea: the site serves a snapshot,
/// and a `Publication` in the bucket's record names it, so one change of that register switches all pages. Invariant:
/// the record has the snapshot that its publication names.
///
/// Source: docs/protocol/websites.md.
package struct SitePublisher: Sendable {
    /// The result of a publication.
    package struct Published: Sendable {
        /// The bucket directly after the change.
        package let bucket: BucketRecord
        /// The snapshot that the site serves.
        package let snapshot: Snapshot
        /// The snapshot that the site served at the start of the call; nil if there was none.
        package let previous: Snapshot?
        /// The snapshots of earlier publications that were deleted, newest first.
        package var pruned: [Snapshot] = []
    }

    /// How many of its own snapshots a publication keeps by default, including the new one.
    package static let keptByDefault = 5
    /// The valid numbers of kept snapshots; they leave half of the protected ones to schedules and administrators.
    package static let keptRange = 1...Limit.snapshots / 2

    private let snapshots: SnapshotRegistry

    package init(snapshots: SnapshotRegistry) { self.snapshots = snapshots }

    private var buckets: BucketRegistry { self.snapshots.buckets }
    private var metadata: MetadataClient { self.snapshots.metadata }

    /// Creates a snapshot, serves it, and deletes the snapshots of earlier publications beyond `kept`.
    ///
    /// The served snapshot has all writes that were acknowledged before the call. It is that of another call if both
    /// have run at the same time, and the other one's is newer.
    ///
    /// `isAbandoned` returns whether the caller has given up. It may then have begun its next upload, of which the
    /// snapshot would have a part, so nothing is published.
    ///
    /// - Throws: the errors of `SnapshotRegistry.create`; `snapshotConflict` if the site was set back, unpublished or
    ///   disabled meanwhile; `cancelled`. The site is unchanged after each error but `outcomeUnknown`.
    package func publish(_ name: BucketName, keeping kept: Int, isAbandoned: () async -> Bool = { false })
        async throws(ClusterError) -> Published
    {
        precondition(Self.keptRange.contains(kept), "The caller has validated the number.")
        let before = try await self.site(name)
        let bucket = BucketReference(name, id: before.id)
        let snapshot = try await self.createSnapshot(of: bucket)
        await self.metadata.environment.failpoint(.publish)
        if await isAbandoned() {
            try await self.snapshots.delete(snapshot.version, of: bucket, asAdministrator: true)
            throw ClusterError(.cancelled)
        }
        let record = try await self.serve(new: snapshot, of: bucket, after: before)
        guard let served = record.servedSnapshot else { preconditionFailure("A published site has its snapshot.") }
        assert(served.generation >= snapshot.generation, "The site has all writes that precede the call.")
        var published = Published(bucket: record, snapshot: served, previous: before.servedSnapshot)
        for old in Self.expired(in: record, previous: before.servedSnapshot, keeping: kept) {
            // A snapshot that a job reads, or that the site serves again by now, stays until a later publication.
            guard (try? await self.snapshots.delete(old.version, of: bucket, asAdministrator: true)) != nil else {
                continue
            }
            published.pruned.append(old)
        }
        return published
    }

    /// Serves an existing snapshot, given its name or version; a quorum suffices, and nothing is deleted.
    ///
    /// - Throws: `snapshotNotFound`; `snapshotConflict` if the bucket has no web site.
    package func publish(_ name: BucketName, snapshot label: String) async throws(ClusterError) -> Published {
        let before = try await self.site(name)
        let snapshot = try before.sealedSnapshot(label)
        let publication = Publication(generation: snapshot.generation, time: self.metadata.ballots.now())
        let edit = try await self.buckets.edit(BucketReference(name, id: before.id)) { record in
            guard record.snapshot(closing: snapshot.generation) != nil else { return false }
            record.settings.publication = publication
            return true
        }
        guard edit.isApplied else { throw ClusterError(.snapshotNotFound, facts: ["snapshot": label]) }
        return Published(bucket: edit.record, snapshot: snapshot, previous: before.servedSnapshot)
    }

    /// Lets the site serve the bucket's present objects again; all snapshots stay.
    ///
    /// - Returns: the bucket directly after the change.
    @discardableResult
    package func unpublish(_ name: BucketName) async throws(ClusterError) -> BucketRecord {
        try await self.buckets.edit(name.reference) { record in
            record.settings.publication = nil
            return true
        }.record
    }

    /// Reads a bucket that has a web site.
    private func site(_ name: BucketName) async throws(ClusterError) -> BucketRecord {
        try await self.buckets.checkFormat(.third)
        let record = try await self.metadata.writableBucket(name)
        guard record.settings[.website] != nil else {
            throw ClusterError(.snapshotConflict, "\(name) has no web site (see: triolet website enable --help)")
        }
        return record
    }

    private func createSnapshot(of bucket: BucketReference) async throws(ClusterError) -> Snapshot {
        let number = self.metadata.environment.random.next() % 9_000 + 1_000
        let name = SnapshotName("site-", at: self.metadata.ballots.now().seconds, suffix: "-\(number)")
        var request = SnapshotRequest(of: bucket, name: name, isProtected: true)
        request.isOfSite = true
        do throws(ClusterError) { return try await self.snapshots.create(request).snapshot } catch {
            // The snapshot may exist, and a later publication prunes it then. The site certainly has not changed.
            throw error.code == .outcomeUnknown ? Self.unpublished : error
        }
    }

    private static let unpublished = ClusterError(.snapshotUnavailable, "nothing was published: too few nodes answered")

    /// Serves a snapshot that this call has created, or deletes it again.
    ///
    /// `before` is the bucket at the start of the call.
    ///
    /// - Returns: a record whose site serves this snapshot, or a newer one.
    private func serve(
        new snapshot: Snapshot,
        of bucket: BucketReference,
        after before: BucketRecord
    ) async throws(ClusterError) -> BucketRecord {
        let publication = Publication(generation: snapshot.generation, time: self.metadata.ballots.now())
        let failure: ClusterError
        do throws(ClusterError) {
            let edit = try await self.buckets.edit(bucket) { $0.advance(to: publication, from: before) }
            if edit.isApplied { return edit.record }
            failure = ClusterError(
                .snapshotConflict,
                "nothing was published: another command has changed the site meanwhile"
            )
        } catch { failure = error }
        // The deletion also decides an edit whose outcome is unknown: it is refused if that edit has taken effect, and
        // otherwise the edit can no longer take effect.
        let record: BucketRecord
        do throws(ClusterError) {
            record = try await self.buckets.edit(bucket) { record in
                record.removeUnserved(snapshot)
                return true
            }.record
        } catch { throw failure }
        guard failure.code == .outcomeUnknown else { throw failure }
        guard record.serves(atLeast: snapshot.generation) else { throw Self.unpublished }
        return record
    }

    /// The snapshots that publications have created before the served one, and that exceed `kept`; newest first.
    ///
    /// The one that the site served before is kept first, since it is the way back.
    static func expired(in record: BucketRecord, previous: Snapshot?, keeping kept: Int) -> [Snapshot] {
        let served = record.settings.publication?.generation ?? 0
        let older = record.snapshots.reversed().filter { $0.isOfSite && $0.isVisible && $0.generation < served }
        let isPrevious = { (snapshot: Snapshot) in snapshot.generation == previous?.generation }
        let keptOnes = (older.filter(isPrevious) + older.filter { !isPrevious($0) }).prefix(kept - 1)
        return older.filter { !keptOnes.contains($0) }
    }
}

extension BucketRecord {
    /// The snapshot that the web site serves; nil if it serves the present objects.
    package var servedSnapshot: Snapshot? {
        self.settings.publication.flatMap { self.snapshot(closing: $0.generation) }
    }

    fileprivate func serves(atLeast generation: UInt64) -> Bool {
        self.settings.publication.map { $0.generation >= generation } ?? false
    }

    /// Serves a new snapshot, unless a newer one is served already (rule SITE-3).
    ///
    /// - Returns: false if the snapshot is deleted, or the site was set back, unpublished or disabled meanwhile.
    fileprivate mutating func advance(to publication: Publication, from before: BucketRecord) -> Bool {
        guard self.settings[.website] != nil else { return false }
        if self.serves(atLeast: publication.generation) { return true }
        let isUnchanged = self.settings.publication == before.settings.publication
        let hasAdvanced = self.serves(atLeast: (before.settings.publication?.generation ?? 0) + 1)
        guard isUnchanged || hasAdvanced,
            self.snapshot(closing: publication.generation) != nil
        else { return false }
        self.settings.publication = publication
        return true
    }

    /// Deletes a snapshot, unless the site serves it or a job has begun to read it.
    fileprivate mutating func removeUnserved(_ snapshot: Snapshot) {
        _ = SnapshotChange(.delete(snapshot), of: self.id).apply(to: &self)
    }
}
