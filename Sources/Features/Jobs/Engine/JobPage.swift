package import Coordinator
import MetadataClient
package import ObjectStore
import PeerProtocol
package import StoreModel

/// One page of the keys on which a job works, in order.
package struct JobPage: Sendable {
    struct Entry: Sendable {
        let key: ObjectKey
        /// The count of this entry: one key, with the size of its object, or of all its versions if the job includes
        /// versions.
        var count: KeyCount
    }

    private(set) var entries: [Entry] = []
    /// The position at which the next page begins; nil if this page is the last one.
    private(set) var next: [UInt8]?

    /// Builds the page of a job's source keys that sort after `position`, or the first page if `position` is nil.
    ///
    /// The closure `list` receives the empty page and a list request for at most `limit` keys; it has to run the
    /// request and add the keys to the page.
    init(
        of job: JobRecord,
        after position: [UInt8]?,
        limit: Int,
        list: (inout JobPage, ListRequest) async throws(ClusterError) -> Void
    ) async throws(ClusterError) {
        let definition = job.definition
        let request = ListRequest(
            bucket: job.source,
            prefix: definition.source.bytes,
            after: position,
            limit: definition.isSingleKey ? 1 : limit
        )
        do throws(ClusterError) { try await list(&self, request) } catch {
            guard let record = error.undecodable, record.endsListing, case .object(_, let key) = record.key else {
                throw error
            }
            // A key with a damaged record is added like any other, so the job reports its failure and continues after
            // it.
            self.add(key, bytes: 0)
            self.next = key.bytes
        }
        if definition.isSingleKey {
            // The listing has used the job's key as a prefix, so remove all longer keys from the page. No further page
            // is needed: if the key exists, it sorts before all other keys that begin with it.
            self.entries.removeAll { $0.key.bytes != definition.source.bytes }
            self.next = nil
        }
    }

    /// Adds the keys that have a current object to the page.
    package mutating func addObjects(_ request: ListRequest, lister: ObjectLister) async throws(ClusterError) {
        let page = try await lister.list(request)
        for case .object(let key, let object) in page.entries { self.add(key, bytes: object.size) }
        self.next = page.next
    }

    /// Adds the keys that have changed since a snapshot to the page.
    package mutating func addChanges(
        since snapshot: JobSnapshot,
        _ request: ListRequest,
        lister: ObjectLister
    ) async throws(ClusterError) {
        let page = try await lister.changes(since: snapshot, request)
        for (key, difference) in page.keys { self.add(key, bytes: difference.restoredBytes ?? 0) }
        self.next = page.next
    }

    /// Shortens the page, so that it ends with the entry at which its size reaches `bytes`.
    mutating func cut(atBytes bytes: UInt64) {
        var count = KeyCount()
        let last = self.entries.dropLast().firstIndex { entry in
            count += entry.count
            return count.bytes >= bytes
        }
        guard let last else { return }
        self.entries.removeSubrange((last + 1)...)
        self.next = self.entries[last].key.bytes
    }

    var count: KeyCount { self.entries.reduce(KeyCount()) { $0 + $1.count } }

    /// Counts the keys and bytes that an interrupted attempt at this page has already processed, and that are therefore
    /// no longer listed.
    ///
    /// The result is the count stored in `earlier`, minus the entries of this page up to the last key of `earlier`. It
    /// is zero if this page ends before that key.
    func missing(of earlier: JobRecord.Page) -> KeyCount {
        if let next = self.next, next.lexicographicallyPrecedes(earlier.last.bytes) {
            return KeyCount()
        }
        return self.entries.prefix { $0.key <= earlier.last }.reduce(earlier.count) {
            $0 - $1.count
        }
    }

    /// Adds the keys that have versions or delete markers to the page; the page never ends in the middle of a key's
    /// versions.
    mutating func addVersions(_ keys: ListRequest, lister: ObjectLister) async throws(ClusterError) {
        let first = ListVersionsRequest(
            bucket: keys.bucket,
            prefix: keys.prefix,
            after: keys.after.map { ListVersionsRequest.Marker($0) },
            limit: keys.limit
        )
        var listed = try await lister.listVersions(first)
        for case .version(let version) in listed.entries {
            self.add(version.key, bytes: version.size)
        }
        self.next = listed.next?.name

        var request = first
        request.limit = Limit.listEntries
        for _ in 0..<KeyHistory.versionsMax / Limit.listEntries {
            guard let marker = listed.next, marker.name == self.next, marker.version != nil else { return }
            request.after = marker
            listed = try await lister.listVersions(request)
            for case .version(let version) in listed.entries where version.key.bytes == self.next {
                self.add(version.key, bytes: version.size)
            }
        }
    }

    private mutating func add(_ key: ObjectKey, bytes: UInt64) {
        if self.entries.last?.key != key {
            self.entries.append(Entry(key: key, count: KeyCount(keys: 1)))
        }
        self.entries[self.entries.count - 1].count += KeyCount(bytes: bytes)
    }
}

extension ObjectLister {
    /// Lists one page of the keys that a rollback to a snapshot would change.
    package func changes(
        since snapshot: JobSnapshot,
        _ request: ListRequest
    ) async throws(ClusterError) -> (keys: [(key: ObjectKey, difference: KeyDifference)], next: [UInt8]?) {
        let bucket = try await self.metadata.bucketRecord(request.bucket)
        let page = try await self.listing(of: bucket, name: request.bucket) {
            $0.difference(from: snapshot.generation)?.encoded
        }.entries(
            .changed(bucket.id, snapshot.generation, prefix: request.prefix),
            after: request.after,
            limit: request.limit
        )
        var keys: [(key: ObjectKey, difference: KeyDifference)] = []
        for case .row(.object(_, let key), let body) in page.entries {
            keys.append((key, try decoding { try KeyDifference(decoding: body) }))
        }
        return (keys, page.next)
    }
}
