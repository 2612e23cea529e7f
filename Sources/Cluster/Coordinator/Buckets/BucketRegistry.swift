import Content
import Membership
package import MetadataClient
package import ObjectStore
import Register
import Runtime
package import StoreModel

/// Creates, configures and deletes buckets.
package final class BucketRegistry: Sendable {
    package let metadata: MetadataClient
    private let membership: Membership

    /// Serializes the creations of each owner, so that those of one node keep its quota of buckets.
    private let creations = KeyedMutex<String>()

    init(metadata: MetadataClient, membership: Membership) {
        self.metadata = metadata
        self.membership = membership
    }

    func buckets(keeping kinds: [BucketDocument.Kind]) async throws(ClusterError) -> [BucketSummary] {
        try await self.metadata.listing().buckets(keeping: kinds).map {
            BucketSummary($0.0, $0.1)
        }
    }

    /// - Throws: `bucketAlreadyOwned`, `tooManyBuckets`, `storageFull`.
    package func createBucket(_ bucket: some BucketSelector, settings: BucketSettings) async throws(ClusterError) {
        let name = bucket.reference.name
        try await self.withRoom(for: name, of: settings.access.owner) { () throws(ClusterError) in
            try await bucket.reference.confirmPermissions()
            try await self.create(name, settings: settings)
        }
    }

    /// Runs the creation of a bucket if its name and its owner's quota of buckets allow it.
    package func withRoom<Value: Sendable>(
        for name: BucketName,
        of owner: String,
        _ create: () async throws(ClusterError) -> Value
    ) async throws(ClusterError) -> Value {
        if name.hasDashBesideDot, try await self.existingBucket(name) == nil {
            throw ClusterError(.invalidBucketName, bucket: name)
        }
        try await self.checkHidesNoSnapshot(name, of: owner)
        let quota = try await self.metadata.quotas().first { $0.subject == .user(owner) }
        guard let limit = quota?.buckets ?? (owner.isEmpty ? nil : Limit.userBuckets) else { return try await create() }
        return try await self.creations.run(for: owner) { () async throws(ClusterError) in
            let buckets = try await self.metadata.listing().readableBuckets().buckets
            guard !buckets.contains(where: { $0.0 == name }) else {
                throw ClusterError(.bucketAlreadyOwned, bucket: name)
            }
            guard buckets.count(where: { $0.1.settings.access.owner == owner }) < limit else {
                throw ClusterError(.tooManyBuckets, "the user's quota of buckets is \(limit)")
            }
            return try await create()
        }
    }

    /// Creates a bucket whatever its owner's quota of buckets is.
    func create(_ name: BucketName, settings: BucketSettings) async throws(ClusterError) {
        guard settings.keepsObjectLock(of: BucketSettings()) else {
            throw ClusterError(.lockNeedsVersioning)
        }
        if settings.format > .first { try await self.checkFormat(settings.format) }
        do throws(ClusterError) { try self.metadata.checkRoom(in: .system) } catch {
            // Many tools create their bucket before each command, also before they delete.
            guard try await self.metadata.read(.bucket(name)).body != nil else { throw error }
            throw ClusterError(.bucketAlreadyOwned, bucket: name)
        }
        let record = BucketRecord(
            state: .active,
            id: BucketID(self.metadata.environment.random.next()),
            generation: 1,
            created: self.metadata.ballots.now(),
            settings: settings
        )
        let changed = try await self.metadata.writer.change(.bucket(name), BucketChange.create(record))
        guard changed.outcome == .created else {
            throw ClusterError(.bucketAlreadyOwned, bucket: name)
        }
    }

    func bucket(_ name: BucketName) async throws(ClusterError) -> BucketSummary {
        BucketSummary(name, try await self.metadata.storedBucket(name))
    }

    /// Throws `olderRelease` unless all members read a format; by default that of locks, encryption and snapshots.
    package func checkFormat(_ format: ClusterFormat = .second) async throws(ClusterError) {
        // A new cluster learns its format in the background, shortly after it has formed.
        if self.metadata.clusterFormat < format { await self.membership.raiseFormat() }
        guard self.metadata.clusterFormat < format else { return }
        guard format > .second else { throw ClusterError(.olderRelease) }
        throw ClusterError(.olderRelease, "this works once all nodes have run release 0.4.0 or later")
    }

    /// Attempts of a change of a bucket's record that snapshots keep overtaking.
    package static let attemptsMax = 20

    /// Changes an active bucket; waits and repeats the change if a snapshot has come between.
    func changeActive(
        _ bucket: BucketReference,
        _ make: (BucketRecord) throws(ClusterError) -> BucketChange
    ) async throws(ClusterError) -> BucketChange.Outcome {
        for _ in 0..<Self.attemptsMax {
            let active = try await self.metadata.writableBucket(bucket)
            try await bucket.confirmPermissions()
            let outcome = try await self.metadata.writer.change(
                .bucket(bucket.name),
                try make(active),
                isAbandoned: bucket.isAbandoned
            ).outcome
            guard case .unchanged(let found?) = outcome, found.id == active.id, found.state != .deleting else {
                return outcome
            }
        }
        throw ClusterError(.busy, "the bucket is paused again and again")
    }

    /// Changes a bucket's record with the closure `edit`, which returns false to leave the record unchanged.
    ///
    /// If the creation of a snapshot has paused writes to the bucket, the function waits and tries again.
    ///
    /// - Returns: the record after the attempt, and whether the closure returned true, so that its change was stored.
    @discardableResult
    package func edit(
        _ bucket: BucketReference,
        _ edit: @escaping @Sendable (inout BucketRecord) -> Bool
    ) async throws(ClusterError) -> (record: BucketRecord, isApplied: Bool) {
        for _ in 0..<Self.attemptsMax {
            let active = try await self.metadata.writableBucket(bucket)
            try await bucket.confirmPermissions()
            let began = self.metadata.environment.time.now
            let change = BucketEdit(of: active.id, edit)
            let key = RegisterKey.bucket(bucket.name)
            switch try await self.metadata.writer.change(key, change, isAbandoned: bucket.isAbandoned).outcome {
            case .edited(let record):
                self.metadata.buckets.remember(bucket.name, record: record, since: began)
                return (record, true)
            case .refused(let record): return (record, false)
            case .inactive: continue
            }
        }
        throw ClusterError(.busy, "the bucket is paused again and again")
    }

    /// Changes a setting of a bucket.
    ///
    /// A setting that binds writes starts a new generation of the bucket. Once this returns, a majority of the replicas
    /// of every key refuses writes of older generations, and no node begins a write from a cached bucket with the old
    /// setting. The second matters, since such a write could reach a replica without the fence, and be completed from
    /// there.
    ///
    /// - Throws: `outcomeUnknown` also if the setting is stored, but some writes may still follow the old one.
    package func set(_ setting: BucketSetting, of bucket: some BucketSelector) async throws(ClusterError) {
        let bucket = bucket.reference
        if setting.format > .first { try await self.checkFormat(setting.format) }
        let began = self.metadata.environment.time.now
        let outcome = try await self.changeActive(bucket) { .set($0.id, setting) }
        guard outcome != .refused else { throw ClusterError(.lockNeedsVersioning) }
        guard outcome != .refusedForImport else { throw ClusterError(.bucketMovesLive) }
        if case .refusedForPoints(let reason) = outcome {
            throw ClusterError(.snapshotConflict, reason)
        }
        guard case .set(let record) = outcome else { throw ClusterError(.bucketNotFound) }
        self.metadata.buckets.remember(bucket.name, record: record, since: began)
        // Also if the setting had this value: the request that set it may have failed to fence.
        guard setting.bindsWrites else { return }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.subscriptionWithoutFence), case .document(.notification, _) = setting {
            return
        }
        if self.metadata.settings.injects(.initialSyncWithoutBarrier), case .document(.replication, _) = setting {
            return
        }
        #endif
        do throws(ClusterError) {
            _ = try await self.withStableLayout { layout throws(ClusterError) in
                try await self.fence(record, by: layout, outlastingCaches: true)
            }
        } catch { throw error.afterWrite }
    }
}
