import Content
package import ObjectStore
import Runtime
package import StoreModel

/// What operations on objects read of a bucket's snapshots, and how they wait for a new one.
///
/// Source: docs/protocol/snapshots.md.
package struct BucketSnapshots: Sendable {
    /// How long a bucket may be paused before a writer ends the pause.
    private static let pauseMax = Duration.seconds(1)
    /// Pauses in a row that one operation waits for; they are usually 100 ms apart or more.
    private static let pausesMax = 100

    let metadata: MetadataClient

    /// The record of a bucket, after the pause of a snapshot if there is one.
    func unpausedBucket(_ bucket: BucketReference) async throws(ClusterError) -> BucketRecord {
        let name = bucket.name
        var record = try await self.metadata.bucketRecord(bucket)
        for _ in 0..<Self.pausesMax {
            guard record.state == .paused else { return record }
            #if INJECTED_BUGS
            if self.metadata.settings.injects(.generationUsedWhilePaused) {
                record.state = .active
                record.generation += 1
                return record
            }
            #endif
            await self.metadata.pauses.run(name) { [record] in
                await self.waitForEnd(ofPause: record, name)
            }
            // A later generation has begun during this call, whichever task has read it.
            if let cached = self.metadata.buckets.value(for: name), cached.id == record.id, cached.state == .active,
                cached.generation > record.generation
            {
                return cached
            }
            record = try await self.metadata.bucketRecord(bucket)
        }
        throw ClusterError(.busy, "the bucket is paused again and again")
    }

    /// Reads a paused bucket until it has another generation, and ends a pause that takes too long.
    ///
    /// Errors end the wait; the caller's next read reports them.
    private func waitForEnd(ofPause paused: BucketRecord, _ name: BucketName) async {
        let time = self.metadata.environment.time
        let began = self.metadata.environment.time.now
        var pause = Duration.milliseconds(1)
        while time.now.elapsed(since: began) < Self.pauseMax {
            await time.sleep(for: pause)
            pause = min(pause * 2, max(.milliseconds(4), time.now.elapsed(since: began) / 8))
            guard !Task.isCancelled, let record = try? await self.metadata.storedBucket(name),
                record.isSameGeneration(as: paused)
            else { return }
        }
        let abort = SnapshotChange(.resume(generation: paused.generation &+ 1, nil), of: paused.id)
        _ = try? await self.metadata.writer.change(.bucket(name), abort)
    }

    /// Reads a bucket after rows of one of its snapshots were read, which may have been pruned.
    ///
    /// - Throws: `snapshotNotFound` unless it is still listed (rule S6).
    package func check(_ generation: UInt64, of name: BucketReference, id: BucketID) async throws(ClusterError) {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.snapshotNotCheckedAfterRead) { return }
        #endif
        let bucket = try await self.metadata.storedBucket(name)
        guard bucket.id == id, bucket.snapshot(closing: generation)?.isSealed == true else {
            throw ClusterError(.snapshotNotFound)
        }
    }

    /// A record of a bucket that has a snapshot, for reading its rows.
    package func bucket(
        _ name: BucketReference,
        withSnapshot generation: UInt64
    ) async throws(ClusterError) -> BucketRecord {
        let cached = self.metadata.freshCachedBucket(of: name)
        if let cached, cached.snapshot(closing: generation)?.isSealed == true { return cached }
        let bucket = try await self.metadata.bucketRecord(name)
        guard bucket.snapshot(closing: generation)?.isSealed == true else {
            throw ClusterError(.snapshotNotFound)
        }
        return bucket
    }
}

extension MetadataClient {
    package var snapshots: BucketSnapshots { BucketSnapshots(metadata: self) }
}
