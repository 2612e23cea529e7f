import Runtime
import StoreModel
import Synchronization

/// The lists of a sealed manifest.
struct ManifestLists: Sendable {
    let segments: [SegmentRun]
    /// See ``ManifestRecord/parts``.
    let parts: PartList?
}

/// Caches the lists that only manifests store, not versions: long segment lists, and parts.
///
/// Lists are immutable and identified by their digest, so entries need no invalidation.
final class SegmentListCache: Sendable {
    private struct Name: Hashable {
        let manifest: ManifestID
        let digest: UInt64
    }

    private static let listsMax = 16_384

    /// Maximum total of cached runs and parts: about 8 MiB, at 26 to 90 bytes each.
    private static let entriesMax = 8 << 20 / 40

    private let cache = Mutex(BoundedCache<Name, ManifestLists>(countMax: listsMax, costMax: entriesMax))

    func lists(of manifest: ManifestID, digest: UInt64) -> ManifestLists? {
        self.cache.withLock { $0.value(for: Name(manifest: manifest, digest: digest)) }
    }

    func insert(_ lists: ManifestLists, of manifest: ManifestID, digest: UInt64) {
        let entries = lists.segments.count + (lists.parts.map { $0.count + $0.extents.count } ?? 0)
        self.cache.withLock {
            $0.insert(lists, for: Name(manifest: manifest, digest: digest), cost: entries)
        }
    }
}
