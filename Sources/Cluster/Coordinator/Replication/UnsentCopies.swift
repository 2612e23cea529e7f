import StoreModel
import Synchronization

/// The sources of the copies that have failed: their replicas must stay (rule REPL-7).
///
/// Deletions do not wait for other failed keys, or one of those would hold up all of them.
final class UnsentCopies: Sendable {
    /// With this many sources all deletions are held.
    private static let countMax = 10_000

    /// The sources as of the last count of the failed keys, and those that were added since.
    private let sources = Mutex<(counted: Set<ObjectKey>?, recent: Set<ObjectKey>)>((nil, []))

    var isKnown: Bool { self.sources.withLock { $0.counted != nil } }

    func holds(_ key: ObjectKey) -> Bool {
        self.sources.withLock { [$0.counted ?? [], $0.recent] }.contains {
            $0.contains(key) || $0.count >= Self.countMax
        }
    }

    /// Adds the source of a note of this bucket that has failed, or is about to.
    func add(_ note: PendingReplication, of bucket: BucketName) {
        guard let origin = note.copy?.origin, origin.bucket == bucket,
            note.problem ?? .customerKey != .customerKey
        else { return }
        self.sources.withLock {
            if $0.recent.count < Self.countMax { $0.recent.insert(origin.key) }
        }
    }

    /// Forgets the sources that were not added since the last call.
    func endCount() { self.sources.withLock { $0 = ($0.recent, []) } }
}
