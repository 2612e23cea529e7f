import MetadataClient
import ObjectStore
import Runtime
import StoreModel
import Synchronization

/// Finds the objects that were copied into other buckets, where those copies have not been replicated yet.
///
/// The replication of such an object's deletion has to wait, since the target would otherwise have neither the object
/// nor its copy.
///
/// Another node may send the other buckets, so this class lists their pending replications. All senders of a node share
/// one list. Source: docs/protocol/replication.md, rule REPL-7.
final class UnsentCopies: Sendable {
    /// How the unsent copies of one object delay the replication of its deletions.
    struct Hold: Sendable {
        /// Only deletions that were made before this time have to wait.
        var end = HybridTime(microseconds: .max)
        var hasFailed = false
    }

    /// The objects of one bucket that are the copy sources of unsent copies.
    struct Sources: Sendable {
        /// The most keys that are tracked.
        ///
        /// Once that many are reached, all deletions of the bucket wait.
        private static let countMax = 100_000

        /// The hold on each copy source, by the hash of its key.
        private var holds: [UInt64: Hold] = [:]

        /// Whether a pending replication of another bucket is unreadable.
        ///
        /// It might be a copy of any key, so all deletions wait.
        fileprivate var isUnknown = false

        func hold(of key: ObjectKey) -> Hold? {
            guard !self.isUnknown else { return Hold(hasFailed: true) }
            guard !self.holds.isEmpty else { return nil }
            let own = self.holds[StableHash.value(ofWords: key.bytes)]
            return self.holds.count < Self.countMax ? own : Hold(hasFailed: own?.hasFailed == true)
        }

        fileprivate mutating func add(_ new: Hold, of key: ObjectKey) {
            guard self.holds.count < Self.countMax else { return }
            let hash = StableHash.value(ofWords: key.bytes)
            let old = self.holds[hash] ?? new
            self.holds[hash] = Hold(end: max(old.end, new.end), hasFailed: old.hasFailed || new.hasFailed)
        }
    }

    private struct List {
        let began: MonotonicInstant
        /// The earliest start of the next list.
        ///
        /// The pause keeps these lists from taking more than a small share of the cluster.
        let rests: MonotonicInstant
        let sources: [BucketName: Sources]
    }

    private let listing = AsyncMutex()
    private let last = Mutex<List?>(nil)

    /// Returns the copy sources in the link's bucket, from a list that began at `start` or later.
    func sources(for link: TargetLink, since start: MonotonicInstant) async throws -> Sources {
        let buckets = link.replicator.replicatedBuckets
        #if INJECTED_BUGS
        if link.metadata.settings.injects(.deletionOvertakesCopy) { return Sources() }
        #endif
        guard buckets.contains(where: { $0.id != link.id }) else { return Sources() }
        await self.listing.acquire()
        defer { self.listing.release() }
        if let last = self.last.withLock({ $0 }) {
            if last.began >= start { return last.sources[link.name] ?? Sources() }
            if link.time.now < last.rests {
                await link.time.sleep(for: link.time.now.duration(to: last.rests))
            }
        }
        let began = link.time.now
        let sources = try await Self.list(link.replicator.replicatedBuckets, by: link.replicator)
        let rests = link.time.now.advanced(by: link.time.now.elapsed(since: began) * 4)
        self.last.withLock { $0 = List(began: began, rests: rests, sources: sources) }
        return sources[link.name] ?? Sources()
    }

    private static func list(
        _ buckets: [ReplicatedBucket],
        by replicator: Replicator
    ) async throws -> [BucketName: Sources] {
        var sources: [BucketName: Sources] = [:]
        for replicated in buckets {
            guard let bucket = try await replicator.metadata.bucket(withID: replicated.id),
                bucket.settings.isReplicating
            else { continue }
            for failed in [false, true] {
                let unreadable = try await replicator.forEachPending(in: replicated.name, failed: failed) {
                    bucket
                } visit: { _, pending in
                    // An unsent copy normally holds back every deletion of its source object. If the copy has itself
                    // been deleted or moved before it was sent, it holds back only the deletions that were made before
                    // that. Otherwise the deletions in two buckets could wait for each other for ever.
                    guard let copySource = pending.copy?.copySource, copySource.bucket != replicated.name,
                        let end = pending.hasVersions ? HybridTime(microseconds: .max) : pending.barrier
                    else { return }
                    let hold = Hold(end: end, hasFailed: pending.problem != nil)
                    sources[copySource.bucket, default: Sources()].add(hold, of: copySource.key)
                }
                for other in buckets where unreadable != nil && other.id != replicated.id {
                    sources[other.name, default: Sources()].isUnknown = true
                }
            }
        }
        return sources
    }
}
