package import ChunkClient
package import MetadataClient
import ObjectStore
import Runtime
package import StoreModel
import Synchronization

/// Keeps the content of long downloads, although their versions are deleted meanwhile.
///
/// Problem: garbage is kept for a minute, and a download may take hours. Idea: a read that is longer than its
/// read-ahead registers in memory, and a worker adds a temporary reference for those that last. So a short read sends
/// no further message. Invariant: a node holds at most one such reference to a manifest, only while one of its readers
/// makes progress, and for no more bytes than a quota allows: otherwise a user could fill the disks with deleted
/// objects.
///
/// Source: docs/protocol/content.md, "Long reads".
package final class LongReads: Sendable {
    /// A read that has delivered nothing for this time holds no reference.
    package static let stallMax = Duration.seconds(600)
    /// A read holds no reference after this time, so that no reader keeps deleted content for good.
    package static let durationMax = Duration.seconds(86_400)
    /// References that are added at the same time.
    private static let parallelReferences = 16

    private struct Read {
        let content: SharedContent
        let bytes: UInt64
        let target: ObjectLocation
        /// Whether the read needs its reference at once.
        let isUrgent: Bool
        let start: MonotonicInstant
        var progress: MonotonicInstant
    }

    private struct State {
        /// By number; there is at most one for each request in flight.
        var reads: [UInt64: Read] = [:]
        var count: UInt64 = 0
        /// How long other reads last before they get a reference.
        var age = LongReads.durationMax
        var references: [ManifestID: TemporaryReference] = [:]
    }

    /// One read; it ends when its reader is released.
    private final class Registration: ReadObserver {
        let reads: LongReads
        let number: UInt64

        init(_ number: UInt64, in reads: LongReads) {
            self.number = number
            self.reads = reads
        }

        func recordProgress() {
            let now = self.reads.time.now
            self.reads.state.withLock { $0.reads[self.number]?.progress = now }
        }

        deinit { self.reads.state.withLock { $0.reads[self.number] = nil } }
    }

    private let time: any TimeSource
    private let state = Mutex(State())
    private let renewal = AsyncMutex()

    init(time: any TimeSource) { self.time = time }

    fileprivate func register(
        _ content: SharedContent,
        bytes: UInt64,
        at target: ObjectLocation,
        isUrgent: Bool
    ) -> any ReadObserver {
        let now = self.time.now
        let read = Read(content: content, bytes: bytes, target: target, isUrgent: isUrgent, start: now, progress: now)
        let number = self.state.withLock { state in
            state.count += 1
            state.reads[state.count] = read
            return state.count
        }
        return Registration(number, in: self)
    }

    /// Adds and releases references; nil keeps the age of the last call.
    fileprivate func renew(in manifests: ManifestStore, olderThan age: Duration?) async {
        if let age { self.state.withLock { $0.age = age } }
        await self.renewal.run { await self.renew(in: manifests) }
    }

    private func renew(in manifests: ManifestStore) async {
        let now = self.time.now
        let (added, released) = self.state.withLock { state in
            var wanted: [ManifestID: Read] = [:]
            var held: [QuotaSubject: UInt64] = [:]
            for (_, read) in state.reads.sorted(by: { $0.key < $1.key })
            where (read.isUrgent || now.elapsed(since: read.start) >= state.age)
                && now.elapsed(since: read.start) < Self.durationMax
                && now.elapsed(since: read.progress) < Self.stallMax && wanted[read.content.manifest] == nil
            {
                // The oldest read under a quota always fits, also if the quota was lowered.
                let limits = manifests.metadata.quotaLedger.byteLimits(at: read.target)
                guard
                    limits.allSatisfy({ subject, limit in
                        held[subject].map { $0 + read.bytes <= limit } ?? true
                    })
                else { continue }
                for subject in limits.keys { held[subject, default: 0] += read.bytes }
                wanted[read.content.manifest] = read
            }
            let ended = state.references.keys.filter { wanted[$0] == nil }.sorted()
            let released = ended.compactMap { state.references.removeValue(forKey: $0) }
            let added = wanted.filter { state.references[$0.key] == nil }.sorted { $0.key < $1.key }
            return (added.map(\.value), released)
        }
        for reference in released { manifests.release(reference) }
        _ = await manifests.environment.background.map(added, width: Self.parallelReferences) { read in
            // After a failure the next call tries again.
            guard let reference = try? await manifests.protect(read.content, for: read.target) else { return }
            self.state.withLock { $0.references[read.content.manifest] = reference }
        }
    }
}

extension ManifestStore {
    /// Registers a long read of a version; it lasts as long as the result is retained.
    ///
    /// If it `isUrgent`, it gets its reference at once: the garbage of a key that changes often is not kept for long.
    ///
    /// - Returns: nil for inline content.
    package func beginLongRead(of version: Version, at target: ObjectLocation, isUrgent: Bool) -> (any ReadObserver)? {
        guard let content = SharedContent(of: version) else { return nil }
        let read = self.longReads.register(content, bytes: version.size, at: target, isUrgent: isUrgent)
        if isUrgent { self.environment.background.run { await self.longReads.renew(in: self, olderThan: nil) } }
        return read
    }

    /// Holds references for the reads that have lasted for `age`, and releases all others.
    package func protectLongReads(olderThan age: Duration) async {
        await self.longReads.renew(in: self, olderThan: age)
    }
}
