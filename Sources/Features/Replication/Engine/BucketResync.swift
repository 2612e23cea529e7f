import Content
import Coordinator
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel
import Synchronization

/// Compares a bucket with its target (anti-entropy), and marks each key that the target may lack as pending.
///
/// The initial sync is a resync that marks all keys. Only with recovery points does a resync also list the target's
/// keys, and delete extra keys there. Each page may be repeated, and may run on two nodes at once.
final class BucketResync: Sendable {
    private static let parallelKeys = 16
    /// The size of the spot check that tests whether the target has lost objects.
    ///
    /// Up to `listed` of the bucket's first keys are listed in this cluster, and about `read` of the oldest objects
    /// among them are looked up at the target.
    private static let sample = (listed: 100, read: 3)
    /// After an outage of this many sender intervals the target may have been rebuilt, so a resync starts; after a
    /// shorter outage a sample is checked.
    private static let outageIntervals = 1_800

    private let link: TargetLink
    private let hasWalkedUnsealed = Atomic(false)
    /// The position at which the resync is stuck, and the key whose unreadable record keeps it there.
    ///
    /// The value is set only after all other keys have been compared. `doubts` is the value of `ResyncProgress.doubts`
    /// at that time, so the entry no longer applies once the target is suspected anew of having lost objects.
    private let stalled = Mutex<(position: [UInt8]?, doubts: UInt32, key: ObjectKey)?>(nil)

    init(_ link: TargetLink) { self.link = link }

    private var metadata: MetadataClient { self.link.metadata }
    private var operations: ClientOperations { self.link.replicator.operations }

    /// Whether the initial sync has already marked all existing keys for replication, but cannot finish yet.
    ///
    /// To finish, it must rule out late writes from before the replication began, which needs all nodes to be up.
    private var hasWalked: Bool { self.hasWalkedUnsealed.load(ordering: .relaxed) }

    /// Returns the key whose unreadable record keeps the resync from advancing beyond `progress`.
    ///
    /// The result is nil if the resync is not stuck there, or has not yet compared all other keys with the target.
    func unreadableKey(holding progress: ResyncProgress) -> ObjectKey? {
        self.stalled.withLock { $0?.position == progress.position && $0?.doubts == progress.doubts ? $0?.key : nil }
    }

    /// Creates the `DeletionOrder`, which decides which deletions may be sent to the target, from how far the resync
    /// has come.
    ///
    /// The result contains no pending replications yet; the caller adds each of them.
    func deletionOrder(at progress: ResyncProgress) -> DeletionOrder {
        guard self.unreadableKey(holding: progress) != nil else {
            return DeletionOrder(by: self.link.rules, hasWalked: self.hasWalked, progress: progress)
        }
        // The resync cannot end, because one key's record is unreadable. It has handled all other keys, however, so it
        // is treated here as having visited the whole bucket. That lets an operator release the deletions that are
        // being held back from the target.
        var order = DeletionOrder(by: self.link.rules, hasWalked: true, progress: progress, ignoresDoubt: true)
        order.addUnreadableKey()
        return order
    }

    /// Probes the target, and starts a resync if the target may have lost objects (rule REPL-10).
    ///
    /// With `readsSample` it also checks that the target has some old and some recently sent objects.
    ///
    /// - Returns: whether the stored progress is unchanged.
    /// - Throws: the error of the probe, after any resync that it calls for has been stored.
    func verify(_ bucket: BucketRecord, readsSample: Bool) async throws -> Bool {
        let old = bucket.settings.resync(of: self.link.rules)
        var progress = old
        let witnesses = self.link.witnesses
        let identity: UInt64
        do { identity = try await self.link.store().profile.identity } catch let error as RemoteError {
            // The probe of the target has failed. If the target no longer knows the bucket or the access key, or has
            // been down for a long time after a finished sync, it may have been rebuilt without its objects. In that
            // case restart the resync at the first key, so that all keys are compared with the target again.
            let isLong = self.link.outage >= self.link.interval * Self.outageIntervals
            if error.problem == .sourceDenied || isLong && old.finished != nil, old.doubted == nil || old.position != []
            {
                self.doubt(&progress)
            }
            if !witnesses.isEmpty { progress.witnesses = witnesses }
            if progress != old { try await self.store(progress, in: bucket) }
            throw error
        }
        progress.target = identity
        if old.target ?? identity != identity {
            self.doubt(&progress)
        } else if readsSample, old.position == nil {
            let recent = old.witnesses + witnesses.filter { !old.witnesses.contains($0) }
            if try await self.hasLost(recent, in: bucket) { self.doubt(&progress) }
            if !witnesses.isEmpty { progress.witnesses = witnesses }
        }
        guard progress != old else { return true }
        try await self.store(progress, in: bucket)
        return false
    }

    private func doubt(_ progress: inout ResyncProgress) {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.newTargetNotCompared) { return }
        #endif
        progress.doubt(at: self.link.wallTime)
        self.hasWalkedUnsealed.store(false, ordering: .relaxed)

    }

    /// Stores the progress by compare-and-swap; nothing changes if the stored progress is no longer the one in
    /// `bucket`.
    private func store(_ progress: ResyncProgress, in bucket: BucketRecord) async throws {
        try await self.operations.buckets.set(
            .replacement(.resync, of: bucket.settings[.resync], by: progress.encoded),
            of: BucketReference(self.link.name, id: bucket.id)
        )
    }

    /// Whether the target lacks one of the recently sent keys (`witnesses`), or one of the bucket's oldest objects.
    private func hasLost(_ witnesses: [ObjectKey], in bucket: BucketRecord) async throws -> Bool {
        guard let rule = self.link.rules.rules.first(where: \.isEnabled) else { return false }
        let listing = self.operations.lister.listing(of: bucket, name: self.link.name) {
            $0.current?.withoutContent.encoded
        }
        let page = try await self.link.replicator.rows(
            of: .objects(bucket.id, prefix: rule.prefix, delimiter: nil),
            in: listing,
            after: nil,
            limit: Self.sample.listed
        )
        let oldest = try page.rows.map {
            (key: $0.key, time: try Version(decoding: $0.body).modified)
        }.sorted { $0.time < $1.time }.map(\.key)
        var found = 0
        for key in witnesses + oldest where found < witnesses.count + Self.sample.read {
            do {
                guard let isLost = try await KeyReplicator(key, link: self.link).isLost() else { continue }
                if isLost { return true }
                found += 1
            } catch let error as RemoteError where error.problem != .sourceUnavailable {
                // A key that the target refuses to show counts as lost, so that the resync marks it as pending and
                // records the reason.
                return true
            }
        }
        return false
    }

    /// Compares one page of keys if a resync is running or due, and stores the progress.
    ///
    /// - Returns: whether it has done any work.
    func advance(_ old: ResyncProgress, of bucket: BucketRecord) async throws -> Bool {
        var progress = old
        if let position = old.position {
            let isFirst = old.finished == nil
            if isFirst, position.isEmpty { try await self.seal(bucket, at: old) }
            let isDoubted = old.doubted != nil
            let page = try await self.page(after: position, isFirst: isFirst, isDoubted: isDoubted)
            if let key = page.unreadable, isFirst || isDoubted {
                // This resync must not pass the unreadable record, because its end would claim that the target has
                // every object (rule REPL-12).
                if self.unreadableKey(holding: old) == nil {
                    _ = try await self.walk(after: page.next, isFirst: isFirst, isDoubted: isDoubted)
                    self.stalled.withLock { $0 = (position, old.doubts, key) }
                }
                throw WorkFailure(
                    at: "the target is not known to have all objects",
                    reason: ReplicationBacklog.Count.error(ofUnreadable: key)
                )
            }
            progress.position = page.next
            if page.differs, !isDoubted { progress.differed = self.link.wallTime }
            if progress.position == nil { progress.finish(at: self.link.wallTime) }
        } else {
            let now = self.link.wallTime.seconds
            let last = old.finished?.seconds ?? 0
            guard now.absoluteDifference(to: last) >= max(1, self.link.rules.resyncSeconds) else { return false }
            progress.restart()
        }
        assert(progress.doubts == old.doubts, "A page neither raises nor forgets a doubt.")
        try await self.store(progress, in: bucket)
        return true
    }

    /// Runs the resync's comparison with the target for all keys after `start`, page by page, without storing how far
    /// it has come.
    ///
    /// - Returns: the first key whose record cannot be read; nil if all records were read.
    private func walk(after start: [UInt8]?, isFirst: Bool, isDoubted: Bool) async throws -> ObjectKey? {
        var position = start
        var unreadable: ObjectKey?
        while let after = position {
            let page = try await self.page(after: after, isFirst: isFirst, isDoubted: isDoubted)
            unreadable = unreadable ?? page.unreadable
            position = page.next
        }
        return unreadable
    }

    /// Waits until no write that began before the replication rules were set can still take effect (rule REPL-3).
    ///
    /// Such a write leaves no pending replication. If it took effect after the initial sync had passed its key, the
    /// sync would miss the object.
    private func seal(_ bucket: BucketRecord, at progress: ResyncProgress) async throws {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.initialSyncWithoutBarrier) { return }
        #endif
        // If the replication rules were set when the bucket was created, no write can have begun before them, so there
        // are no such writes to wait for.
        guard self.link.rules.generation > 1 else { return }
        do {
            try await SnapshotBarrier(of: bucket, name: self.link.name, registry: self.operations.buckets)
                .sealEarlierGenerations()
        } catch {
            // The wait for writes that began before the rules were set has failed, usually because a node is down. Mark
            // the existing keys as pending anyway, so that they are sent now: a cluster that has lost a node needs its
            // second site most. The initial sync visits all keys again once that wait succeeds.
            if !self.hasWalked {
                let key = try await self.walk(after: [], isFirst: true, isDoubted: false)
                self.stalled.withLock { $0 = key.map { (progress.position, progress.doubts, $0) } }
            }
            self.hasWalkedUnsealed.store(true, ordering: .relaxed)
            throw WorkFailure(at: "the initial sync ends only when all nodes are up", reason: "\(error)")
        }
    }

    /// Compares the next page of keys with the target, or marks them all for replication if this is the initial sync
    /// (`isFirst`).
    ///
    /// - Returns: `next`, the position of the next page, or nil after the last page; `differs`, whether a key was found
    ///   to differ at a target that has recovery points; and `unreadable`, a key that was skipped because its record
    ///   cannot be read.
    private func page(
        after position: [UInt8],
        isFirst: Bool,
        isDoubted: Bool = false
    ) async throws -> (next: [UInt8]?, differs: Bool, unreadable: ObjectKey?) {
        let bucket = try await self.link.bucket()
        let listing = self.operations.lister.listing(of: bucket, name: self.link.name) {
            $0.current == nil ? nil : []
        }
        let page = try await self.link.replicator.rows(
            of: .objects(bucket.id, prefix: [], delimiter: nil),
            in: listing,
            after: position.isEmpty ? nil : position
        )
        var keys = page.rows.map(\.key).filter { self.link.rules.rule(for: $0) != nil }
        var next = page.next
        if self.walksTarget {
            let other = try await self.link.store().keys(
                of: self.link.rules.target.bucket,
                after: ObjectKey(position),
                limit: self.link.replicator.settings.pageEntries
            )
            // The source and the target have each returned one page of keys, and these may end at different keys. Only
            // the keys up to the earlier end are compared now; the next page starts after that key.
            let ends = [next, other.isTruncated ? other.keys.last?.bytes : nil].compactMap(\.self)
            next = ends.min { $0.lexicographicallyPrecedes($1) }
            keys = Set(keys + other.keys).filter {
                next?.lexicographicallyPrecedes($0.bytes) != true && $0 != page.unreadable
            }.sorted()
        }
        let results = await RequestBatcher.batching {
            await self.metadata.environment.background.map(
                keys,
                width: isFirst ? RequestBatcher.requestsMax : Self.parallelKeys
            ) { key -> Result<Bool, any Error> in
                let sender = KeyReplicator(key, link: self.link)
                do {
                    guard isFirst else {
                        return .success(try await sender.compare(isDoubted: isDoubted))
                    }
                    try await sender.requestResync()
                    return .success(false)
                } catch { return .failure(error) }
            }
        }
        let differences = try results.map { try ($0 ?? .failure(ClusterError(.cancelled))).get() }
        let unreadable = page.unreadable.flatMap { self.link.rules.rule(for: $0) == nil ? nil : $0 }
        return (next, differences.contains(true), unreadable)
    }

    private var walksTarget: Bool {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.extraKeysStay) { return false }
        #endif
        return self.link.rules.hasPoints
    }
}
