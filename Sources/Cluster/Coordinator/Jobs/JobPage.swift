import ObjectStore
import StoreModel

/// The next keys of a job, in order.
struct JobPage: Sendable {
    struct Entry: Sendable {
        let key: ObjectKey
        /// One key, with the size of its object, or of all its versions if the job includes them.
        var count: KeyCount
    }

    private(set) var entries: [Entry] = []
    /// The position after the page; nil if it is the last one.
    private(set) var next: [UInt8]?

    /// Lists the keys after the job's position: `limit` at most, with all versions of the last one.
    init(of job: JobRecord, limit: Int, lister: ObjectLister) async throws(ClusterError) {
        do throws(ClusterError) {
            try await self.addKeys(
                of: job,
                limit: job.definition.isSingleKey ? 1 : limit,
                lister: lister
            )
        } catch {
            guard let record = error.undecodable, record.endsListing,
                case .object(_, let key) = record.key
            else { throw error }
            // The job tries the key like any other, reports its failure, and goes on behind it.
            self.add(key, bytes: 0)
            self.next = key.bytes
        }
        if job.definition.isSingleKey {
            // A key sorts before all others that begin with it.
            self.entries.removeAll { $0.key.bytes != job.definition.source.bytes }
            self.next = nil
        }
    }

    private mutating func addKeys(of job: JobRecord, limit: Int, lister: ObjectLister)
        async throws(ClusterError)
    {
        let definition = job.definition
        let source = definition.source
        if definition.includesVersions {
            let after = job.position.map { ListVersionsRequest.Marker($0) }
            try await self.addVersions(
                ListVersionsRequest(
                    bucket: source.bucket,
                    prefix: source.bytes,
                    after: after,
                    limit: limit
                ),
                lister: lister
            )
        } else {
            var request = ListRequest(
                bucket: source.bucket,
                prefix: source.bytes,
                after: job.position,
                limit: limit
            )
            if definition.operation == .rollback, let snapshot = definition.snapshot {
                let page = try await lister.changes(since: snapshot, request)
                for (key, bytes) in page.keys { self.add(key, bytes: bytes) }
                self.next = page.next
            } else {
                request.snapshot = definition.snapshot?.generation
                let page = try await lister.list(request)
                for case .object(let key, let object) in page.entries {
                    self.add(key, bytes: object.size)
                }
                self.next = page.next
            }
        }
    }

    /// Ends the page after the entry with which it reaches a size, in bytes.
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

    /// What is gone of a page that an earlier runner has begun at the same position.
    func missing(of earlier: JobRecord.Page) -> KeyCount {
        if let next = self.next, next.lexicographicallyPrecedes(earlier.last.bytes) {
            return KeyCount()
        }
        return self.entries.prefix { $0.key <= earlier.last }.reduce(earlier.count) {
            $0 - $1.count
        }
    }

    private mutating func addVersions(_ first: ListVersionsRequest, lister: ObjectLister)
        async throws(ClusterError)
    {
        var listed = try await lister.listVersions(first)
        for case .version(let version) in listed.entries {
            self.add(version.key, bytes: version.size)
        }
        self.next = listed.next?.name

        var request = first
        request.limit = Limit.listEntries
        for _ in 0..<KeyHistory.versionsMax / Limit.listEntries {
            guard let marker = listed.next, marker.name == self.next, marker.version != nil else {
                return
            }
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
