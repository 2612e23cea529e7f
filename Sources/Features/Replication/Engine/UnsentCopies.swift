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
    /// Describes which deletions of an object must not be replicated yet, because copies of it (CopyObject) in other
    /// buckets have not been replicated.
    struct Hold: Sendable {
        /// The object's deletions that were made before this time are not replicated until its copies are; later
        /// deletions do not wait.
        ///
        /// By default all deletions wait.
        var end = HybridTime(microseconds: .max)
        var hasFailed = false
    }

    /// The objects of one bucket that are the copy sources of unsent copies.
    struct Sources: Sendable {
        /// The maximum number of keys that are tracked as the sources of copies (CopyObject) which have not been
        /// replicated yet.
        ///
        /// Once this limit is reached, any key might be such a source, so the replication of every deletion in the
        /// bucket waits.
        private static let countMax = 100_000

        /// For each object that is the source of a copy which has not been replicated yet, which of its deletions must
        /// wait before they are replicated.
        ///
        /// The dictionary is indexed by the hash of the object's key.
        private var holds: [UInt64: Hold] = [:]

        /// Whether the record of a pending replication in another bucket could not be read.
        ///
        /// That record might belong to an unsent copy (CopyObject) of any object in this bucket, so none of this
        /// bucket's deletions is replicated meanwhile.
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
        /// The earliest time at which the pending replications of all buckets may be listed again.
        ///
        /// The pause is four times as long as this listing took, so that listing runs for at most a fifth of the time.
        let rests: MonotonicInstant
        let sources: [BucketName: Sources]
    }

    private let listing = AsyncMutex()
    private let last = Mutex<List?>(nil)

    /// Returns the objects in the link's bucket that are the sources of copies (CopyObject) which other buckets have
    /// not replicated yet.
    ///
    /// They are found by listing the pending replications of the replicated buckets. The result of the last listing is
    /// reused if that listing began at `start` or later.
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
