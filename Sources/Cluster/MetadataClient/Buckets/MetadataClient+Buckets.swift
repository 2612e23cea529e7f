import Content
package import ObjectStore
import PeerProtocol
import Register
import Runtime
package import StoreModel

extension MetadataClient {
    /// Reads of a bucket that another coordinator is deleting, at most 100 ms apart, before the deletion counts as
    /// abandoned.
    private static let deletionReadsMax = 20

    /// The record of a bucket that clients may use: see ``storedBucket(_:)``.
    ///
    /// - Throws: `bucketNotFound`, `forkInProgress`.
    package func bucketRecord(_ bucket: some BucketSelector) async throws(ClusterError) -> BucketRecord {
        let record = try await self.storedBucket(bucket)
        guard record.state != .filling else { throw ClusterError(.forkInProgress) }
        return record
    }

    /// The record of a bucket, as a quorum has it.
    ///
    /// Its state may be `deleting` or `paused`. It then has the generation before that, which the fence refuses: no
    /// other operation may complete a write that the deletion or the snapshot has not seen.
    ///
    /// - Throws: `bucketNotFound`, also if another bucket has taken the name (rule AUTH-1).
    package func storedBucket(_ bucket: some BucketSelector) async throws(ClusterError) -> BucketRecord {
        let bucket = bucket.reference
        let record = try await self.readBucket(bucket.name)
        guard bucket.matches(record.id) else {
            throw ClusterError(.bucketNotFound, bucket: bucket.name)
        }
        return record
    }

    private func readBucket(_ name: BucketName) async throws(ClusterError) -> BucketRecord {
        let began = self.environment.time.now
        let state = try await self.read(.bucket(name))
        guard let body = state.body else {
            self.buckets.remember(name, record: nil, since: began)
            throw ClusterError(.bucketNotFound, bucket: name)
        }
        if let record = self.buckets.value(for: name, readFrom: body) {
            self.buckets.remember(name, record: record, body: body, since: began)
            return record
        }
        var record = try self.records.decoding(.bucket(name)) { try BucketRecord(decoding: body) }
        if record.state == .deleting || record.state == .paused { record.generation &-= 1 }
        self.buckets.remember(name, record: record, body: body, since: began)
        return record
    }

    /// The cached bucket, if it is young enough to be used without a read (``MetadataSettings/bucketCacheAge``), and
    /// the local node knows no later generation.
    package func freshCachedBucket(of selector: some BucketSelector) -> BucketRecord? {
        let reference = selector.reference
        let age = self.settings.bucketCacheAge
        guard age > .zero else { return nil }
        let oldest = self.environment.time.now.advanced(by: .zero - age)
        guard let bucket = self.buckets.activeBucket(reference.name, since: oldest), reference.matches(bucket.id),
            bucket.generation >= self.local.fence(of: bucket.id)
        else { return nil }
        return bucket
    }

    /// Runs `work` with the cached bucket while `revalidate` reads it.
    ///
    /// Both happen within the operation, so the result of `work` is as good as if it had followed the read.
    ///
    /// - Parameters:
    ///   - name: The bucket.
    ///   - revalidate: Reads the bucket's register.
    ///   - work: Runs only if the bucket is cached.
    /// - Returns: the bucket, and the result of `work`; nil if the bucket was not cached or has changed.
    /// - Throws: the error of `revalidate`.
    package func withCachedBucket<Value: Sendable>(
        in name: BucketReference,
        revalidate: @Sendable (BucketReference) async throws(ClusterError) -> BucketRecord,
        _ work: @Sendable (BucketRecord) async -> Value
    ) async throws(ClusterError) -> (bucket: BucketRecord, result: Value?) {
        guard let cached = self.buckets.value(for: name) else {
            return (try await revalidate(name), nil)
        }
        async let result = work(cached)
        let bucket = try await revalidate(name)
        return (bucket, bucket.isSameGeneration(as: cached) ? await result : nil)
    }

    /// The record of a bucket that accepts writes.
    ///
    /// Waits for a deletion or a snapshot in progress, and aborts one that was abandoned.
    package func writableBucket(_ bucket: some BucketSelector) async throws(ClusterError) -> BucketRecord {
        let bucket = bucket.reference
        for _ in 0..<Self.deletionReadsMax {
            let record = try await self.snapshots.unpausedBucket(bucket)
            if record.state == .active { return record }
            await self.proposer.replicas.pause(upTo: .milliseconds(100))
        }
        let record = try await self.snapshots.unpausedBucket(bucket)
        guard record.state == .deleting else { return record }
        _ = try await self.writer.change(
            .bucket(bucket.name),
            BucketChange.abortDelete(record.id, generation: record.generation &+ 1)
        )
        return try await self.snapshots.unpausedBucket(bucket)
    }

    /// The record of the bucket with an id, in a generation that is not paused; nil if it is gone.
    ///
    /// A cached record will do if it is active, and has at least the generation `least`.
    package func bucket(withID id: BucketID, atLeast least: UInt64 = .max) async throws(ClusterError) -> BucketRecord? {
        if let name = self.buckets.name(of: id) {
            if let cached = self.buckets.value(for: name), cached.id == id, cached.state == .active,
                cached.generation >= least
            {
                return cached
            }
            if let record = try await self.bucket(name, ifID: id) { return record }
        }
        let (buckets, skipped) = try await self.listing().readableBuckets()
        guard let name = buckets.first(where: { $0.1.id == id })?.0 else {
            // Only a complete list shows that a bucket is gone.
            if let skipped { throw skipped }
            return nil
        }
        return try await self.bucket(name, ifID: id)
    }

    private func bucket(_ name: BucketName, ifID id: BucketID) async throws(ClusterError) -> BucketRecord? {
        do throws(ClusterError) {
            var record = try await self.storedBucket(name)
            if record.state == .paused {
                record = try await self.snapshots.unpausedBucket(name.reference)
            }
            return record.id == id ? record : nil
        } catch {
            guard error.code == .bucketNotFound else { throw error }
            return nil
        }
    }

    /// A listing of buckets, and for checks whether one is empty.
    package func listing() -> Listing {
        self.listing(in: .system) { key throws(ClusterError) in
            try await self.read(key).body
        }
    }

    /// A listing of rows; `read` returns the record of a register whose replicas disagree.
    package func listing(
        in partition: PartitionID? = nil,
        _ read: @escaping @Sendable (RegisterKey) async throws(ClusterError) -> [UInt8]?
    ) -> Listing {
        Listing(
            caller: self.caller,
            layouts: self.layouts,
            environment: self.environment,
            settings: self.settings,
            instruments: self.instruments,
            suspects: self.local.suspects,
            partition: partition,
            read: read
        )
    }
}

/// The admin API and background work have the permissions to all buckets, so a name suffices for them.
extension BucketName: BucketSelector {
    package var reference: BucketReference { BucketReference(self, id: nil) }
}

extension BucketRecord {
    /// Whether it is the same bucket, with the same settings for writes.
    package func isSameGeneration(as other: BucketRecord) -> Bool {
        self.id == other.id && self.generation == other.generation
    }
}
