import ObjectStore
import Runtime
import StoreModel
import Synchronization

/// For each full manifest, the child that takes this node's next references to its content.
///
/// It only saves messages: a child that is full or deleted says so.
final class LeafCache: Sendable {
    private let leaves = Mutex(BoundedCache<ManifestID, ManifestID>(countMax: 16_384))
    private let searches = SingleFlight<ManifestID>()

    func leaf(for source: ManifestID) -> ManifestID? { self.leaves.withLock { $0.value(for: source) } }

    /// Forgets a child that is deleted, unless it has been replaced already.
    func forget(_ leaf: ManifestID, for source: ManifestID) {
        self.leaves.withLock { if $0.value(for: source) == leaf { $0.remove(source) } }
    }

    /// Replaces a full manifest by the child that `search` returns.
    ///
    /// With `waits`, concurrent callers share one search, so that they do not create a child each.
    ///
    /// - Returns: the result of the caller's own search; nil if another caller has searched instead.
    func replace(
        _ full: ManifestID,
        for source: ManifestID,
        waits: Bool,
        by search: () async throws(ClusterError) -> ManifestID?
    ) async throws(ClusterError) -> ManifestID? {
        var found: Result<ManifestID?, ClusterError> = .success(nil)
        func run() async {
            guard !waits || self.leaf(for: source) ?? source == full else { return }
            do throws(ClusterError) { found = .success(try await search()) } catch { found = .failure(error) }
            self.leaves.withLock { [found] leaves in
                if case .success(let leaf?) = found { leaves.insert(leaf, for: source) } else { leaves.remove(source) }
            }
        }
        if waits { await self.searches.run(source, run) } else { await run() }
        return try found.get()
    }
}
