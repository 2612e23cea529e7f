import Content
import Coordinator
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel
import Synchronization

/// Anti-entropy between a bucket and its target: gives a note to each key that may be behind.
///
/// The first copy is a comparison that takes all keys for behind. Only with recovery points does it also walk the
/// target's keys, and delete. Each page may be repeated, and may run on two nodes at once.
final class BucketComparison: Sendable {
    private static let parallelKeys = 16
    /// A sample is the oldest few among this many keys at the start of the bucket.
    private static let sample = (listed: 100, read: 3)
    /// An outage of this many intervals is a doubt; a sample follows a shorter one.
    private static let outageIntervals = 1_800

    private let link: TargetLink
    private let hasWalkedUnsealed = Atomic(false)
    /// The progress that cannot pass an unreadable record, once all keys behind that record have been compared.
    private let stalled = Mutex<(position: [UInt8]?, doubts: UInt32, key: ObjectKey)?>(nil)

    init(_ link: TargetLink) { self.link = link }

    private var metadata: MetadataClient { self.link.metadata }
    private var operations: ClientOperations { self.link.replicator.operations }

    /// Whether the first copy has been at all keys, although a node is down and it cannot end.
    private var hasWalked: Bool { self.hasWalkedUnsealed.load(ordering: .relaxed) }

    /// The key whose unreadable record holds a comparison at this progress, if all other keys have been compared.
    func unreadableKey(holding progress: ComparisonProgress) -> ObjectKey? {
        self.stalled.withLock { $0?.position == progress.position && $0?.doubts == progress.doubts ? $0?.key : nil }
    }

    /// The order of deletions before any note is added to it.
    func deletionOrder(at progress: ComparisonProgress) -> DeletionOrder {
        guard self.unreadableKey(holding: progress) != nil else {
            return DeletionOrder(by: self.link.rules, hasWalked: self.hasWalked, progress: progress)
        }
        // All other keys have their notes, so an operator can release deletions although the comparison never ends.
        var order = DeletionOrder(by: self.link.rules, hasWalked: true, progress: progress, ignoresDoubt: true)
        order.addUnreadableKey()
        return order
    }

    /// Probes the target, and starts a comparison if that may have lost objects (rule REPL-10).
    ///
    /// If it `readsSample`, it also looks for some old and some new objects.
    ///
    /// - Returns: whether the stored progress is still true.
    /// - Throws: the error of the probe, after its consequences have been stored.
    func verify(_ bucket: BucketRecord, readsSample: Bool) async throws -> Bool {
        let old = bucket.settings.comparison(of: self.link.rules)
        var progress = old
        let witnesses = self.link.witnesses
        let identity: UInt64
        do { identity = try await self.link.store().profile.identity } catch let error as RemoteError {
            // A store that lacks the bucket or the key, or is long away, may be built anew.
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

    private func doubt(_ progress: inout ComparisonProgress) {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.newTargetNotCompared) { return }
        #endif
        progress.doubt(at: self.link.wallTime)
        self.hasWalkedUnsealed.store(false, ordering: .relaxed)

    }

    /// A compare-and-swap, which does nothing if the progress is not that of `bucket` any more.
    private func store(_ progress: ComparisonProgress, in bucket: BucketRecord) async throws {
        try await self.operations.buckets.set(
            .replacement(.comparison, of: bucket.settings[.comparison], by: progress.encoded),
            of: BucketReference(self.link.name, id: bucket.id)
        )
    }

    /// Whether the target lacks one of the witnesses, or of the oldest objects.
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
                // The comparison gives the key a note with the reason.
                return true
            }
        }
        return false
    }

    /// Compares one page if a comparison runs or is due, and stores the progress.
    ///
    /// - Returns: whether it has done anything.
    func advance(_ old: ComparisonProgress, of bucket: BucketRecord) async throws -> Bool {
        var progress = old
        if let position = old.position {
            let isFirst = old.finished == nil
            if isFirst, position.isEmpty { try await self.seal(bucket, at: old) }
            let isDoubted = old.doubted != nil
            let page = try await self.page(after: position, isFirst: isFirst, isDoubted: isDoubted)
            if let key = page.unreadable, isFirst || isDoubted {
                // The end of this comparison would say that the target has every object (rule REPL-12).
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
            guard now.absoluteDifference(to: last) >= max(1, self.link.rules.comparisonSeconds) else { return false }
            progress.restart()
        }
        assert(progress.doubts == old.doubts, "A page neither raises nor forgets a doubt.")
        try await self.store(progress, in: bucket)
        return true
    }

    /// Compares all keys after a position, without storing any progress.
    ///
    /// - Returns: the first key whose record cannot be read.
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

    /// Returns once no write without a note can still be chosen (rule REPL-3).
    private func seal(_ bucket: BucketRecord, at progress: ComparisonProgress) async throws {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.firstCopyWithoutBarrier) { return }
        #endif
        // A bucket that was created with its rules has had no such write.
        guard self.link.rules.generation > 1 else { return }
        do {
            try await SnapshotBarrier(of: bucket, name: self.link.name, registry: self.operations.buckets)
                .sealEarlierGenerations()
        } catch {
            // A cluster that has lost a node needs its second site most, so the keys go ahead.
            if !self.hasWalked {
                let key = try await self.walk(after: [], isFirst: true, isDoubted: false)
                self.stalled.withLock { $0 = key.map { (progress.position, progress.doubts, $0) } }
            }
            self.hasWalkedUnsealed.store(true, ordering: .relaxed)
            throw WorkFailure(at: "the first copy ends only when all nodes are up", reason: "\(error)")
        }
    }

    /// - Returns: the position of the next page, which is nil after the last one; whether a target with recovery
    ///   points has differed; and a key under the rules that was skipped because its record cannot be read.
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
            // The page ends where the first of the two lists does.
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
                    try await sender.requestComparison()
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
