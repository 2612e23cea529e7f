import PeerProtocol
import Runtime
import StoreModel
import Synchronization

/// Searches this node's rows for objects with a public ACL, in the buckets about which `triolet status` asks.
///
/// The search runs only on request, takes a sixth of the time, and is repeated no sooner than after a hundred times its
/// own duration.
final class PublicObjectSearch: Sendable {
    /// The numbers of buckets.
    struct Report: Codable, Sendable {
        var found: [UInt64] = []
        /// Those whose first search has not ended yet.
        var unknown: [UInt64] = []
    }

    private struct Bucket {
        var isPublic: Bool?
        /// When the result is outdated.
        var expiry = ContinuousClock.now
        /// The rest of a search in progress, and the time that it has taken.
        var search: (pages: RowPages, time: Duration)?
    }

    /// The longest search for one request, and in one second.
    private static let slice = Duration.milliseconds(200)

    private let storage: any LocalStorage
    private let buckets = Mutex<[BucketID: Bucket]>([:])
    private let isSearching = Atomic(false)

    init(in storage: any LocalStorage) { self.storage = storage }

    /// Continues the searches that a request has left unfinished.
    var worker: any Worker { PeriodicWorker("search-public-objects", every: .seconds(1)) { await self.advance() } }

    /// Reports on these buckets, and forgets all others.
    func report(on ids: [BucketID]) async -> Report {
        self.buckets.withLock { buckets in
            let known = buckets
            buckets = [:]
            for id in ids {
                var bucket = known[id] ?? Bucket()
                if bucket.search == nil, bucket.expiry <= .now {
                    bucket.search = (self.storage.pages(of: .publicObjects(id)), .zero)
                }
                buckets[id] = bucket
            }
        }
        await self.advance()
        let buckets = self.buckets.withLock { $0 }
        return Report(
            found: ids.filter { buckets[$0]?.isPublic == true }.map(\.number),
            unknown: ids.filter { buckets[$0]?.isPublic == nil }.map(\.number)
        )
    }

    private func advance() async {
        guard !self.isSearching.exchange(true, ordering: .acquiring) else { return }
        defer { self.isSearching.store(false, ordering: .releasing) }
        let end = ContinuousClock.now + Self.slice
        // Those that have had the least time come first, so that a large bucket delays no small one.
        let waiting = self.buckets.withLock { $0.compactMapValues(\.search) }.sorted { $0.value.time < $1.value.time }
        for (id, var search) in waiting where .now < end {
            let start = ContinuousClock.now
            var isPublic: Bool?
            do { isPublic = try await Self.search(&search.pages, until: end) } catch {
                // The next request begins anew.
                self.buckets.withLock { $0[id]?.search = nil }
                continue
            }
            search.time += .now - start
            self.buckets.withLock { buckets in
                guard let isPublic else {
                    buckets[id]?.search = search
                    return
                }
                let pause = search.time < Self.slice / 10 ? .zero : search.time * 100
                buckets[id] = Bucket(isPublic: isPublic, expiry: .now + pause)
            }
        }
    }

    /// Whether the pages have a public object; nil if the time has run out.
    private static func search(_ pages: inout RowPages, until end: ContinuousClock.Instant) async throws -> Bool? {
        while let page = try await pages.next() {
            if page.rows.contains(where: { $0.content == .live([]) }) { return true }
            if page.next != nil, end <= .now { return nil }
        }
        return false
    }
}
