import MetadataClient
import ObjectStore
import Runtime
import StoreModel
import Synchronization

/// The objects whose copies in other buckets have not arrived, so that their deletions wait.
///
/// Another node may send those buckets, so their notes are listed. The senders of one node share a list. Source:
/// docs/protocol/replication.md, rule REPL-7.
final class UnsentCopies: Sendable {
    /// The effect of the copies of one object.
    struct Hold: Sendable {
        /// The deletions before this time wait.
        var end = HybridTime(microseconds: .max)
        var hasFailed = false
    }

    /// The sources of such copies in one bucket.
    struct Sources: Sendable {
        /// With this many keys all deletions of the bucket wait.
        private static let countMax = 100_000

        /// By the hash of their key.
        private var holds: [UInt64: Hold] = [:]

        /// Whether a record of another bucket cannot be read; it may be that of a copy of any key.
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
        /// The next list begins no earlier, so that lists take a small share of the cluster.
        let rests: MonotonicInstant
        let sources: [BucketName: Sources]
    }

    private let listing = AsyncMutex()
    private let last = Mutex<List?>(nil)

    /// The sources in the link's bucket, by a list that has begun at `start` or later.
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
                let unreadable = try await replicator.forEachNote(in: replicated.name, failed: failed) {
                    bucket
                } visit: { _, note in
                    // A copy that has been moved on holds only earlier deletions, so that no two notes wait for each
                    // other.
                    guard let origin = note.copy?.origin, origin.bucket != replicated.name,
                        let end = note.hasVersions ? HybridTime(microseconds: .max) : note.barrier
                    else { return }
                    let hold = Hold(end: end, hasFailed: note.problem != nil)
                    sources[origin.bucket, default: Sources()].add(hold, of: origin.key)
                }
                for other in buckets where unreadable != nil && other.id != replicated.id {
                    sources[other.name, default: Sources()].isUnknown = true
                }
            }
        }
        return sources
    }
}
