import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel
import Synchronization

/// Anti-entropy between a bucket and its target: gives a note to each key that may be behind.
///
/// The first copy is a comparison that takes all keys for behind. It walks the keys of this
/// cluster only, so it never deletes. Each page may be repeated, and may run on two nodes at once.
final class BucketComparison: Sendable {
    private static let parallelKeys = 16

    private let link: TargetLink
    private let hasWalkedUnsealed = Atomic(false)

    init(_ link: TargetLink) { self.link = link }

    private var metadata: MetadataClient { self.link.metadata }
    private var operations: ClientOperations { self.link.replicator.operations }

    /// Compares one page if a comparison runs or is due, and stores the progress.
    ///
    /// - Returns: whether it has done anything.
    func advance(_ old: ComparisonProgress, of bucket: BucketRecord) async throws -> Bool {
        var progress = old
        if let position = old.position {
            let isFirst = old.finished == nil
            if isFirst, position.isEmpty { try await self.seal(bucket) }
            progress.position = try await self.page(after: position, isFirst: isFirst)
            if progress.position == nil {
                progress.finished = HybridTime(microseconds: self.link.time.wallMicroseconds)
            }
        } else {
            let now = HybridTime(microseconds: self.link.time.wallMicroseconds).seconds
            let last = old.finished?.seconds ?? 0
            // A time in the future counts alike, so that one wrong clock cannot stop comparisons.
            guard max(now, last) - min(now, last) >= max(1, self.link.rules.comparisonSeconds)
            else { return false }
            progress.restart()
        }
        try await self.operations.buckets.set(
            .replacement(.comparison, of: bucket.settings[.comparison], by: progress.encoded),
            of: self.link.name
        )
        return true
    }

    /// Returns once no write without a note can still be chosen (rule REPL-3).
    private func seal(_ bucket: BucketRecord) async throws {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.firstCopyWithoutBarrier) { return }
        #endif
        // A bucket that was created with its rules has had no such write.
        guard self.link.rules.generation > 1 else { return }
        do {
            try await SnapshotBarrier(
                of: bucket,
                name: self.link.name,
                registry: self.operations.buckets
            ).sealEarlierGenerations()
        } catch {
            // A cluster that has lost a node needs its second site most, so the keys go ahead.
            var position: [UInt8]? = self.hasWalkedUnsealed.load(ordering: .relaxed) ? nil : []
            while let after = position {
                position = try await self.page(after: after, isFirst: true)
            }
            self.hasWalkedUnsealed.store(true, ordering: .relaxed)
            throw WorkFailure(
                at: "the first copy ends only when all nodes are up",
                reason: "\(error)"
            )
        }
    }

    /// - Returns: the position of the next page; nil after the last one.
    private func page(after position: [UInt8], isFirst: Bool) async throws -> [UInt8]? {
        let bucket = try await self.link.bucket()
        let listing = self.operations.lister.listing(of: bucket, name: self.link.name) {
            $0.current == nil ? nil : []
        }
        let page = try await self.link.replicator.rows(
            of: .objects(bucket.id, prefix: [], delimiter: nil),
            in: listing,
            after: position.isEmpty ? nil : position
        )
        let keys = page.rows.map(\.key).filter { self.link.rules.rule(for: $0) != nil }
        let results = await RequestBatcher.batching {
            await self.metadata.environment.background.map(
                keys,
                width: isFirst ? RequestBatcher.requestsMax : Self.parallelKeys
            ) { key -> Result<Void, any Error> in
                let sender = KeyReplicator(key, link: self.link)
                do {
                    if isFirst {
                        try await sender.requestComparison()
                    } else {
                        try await sender.compare()
                    }
                    return .success(())
                } catch { return .failure(error) }
            }
        }
        for result in results { try (result ?? .failure(ClusterError(.cancelled))).get() }
        return page.next
    }
}
