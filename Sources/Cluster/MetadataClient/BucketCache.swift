package import ObjectStore
package import Runtime
package import StoreModel
import Synchronization

/// Buckets as this coordinator has read them last.
///
/// A cached bucket is never evidence. An operation may rely on it in three cases: a concurrent read of the bucket's
/// register confirms it; a fence would have refused the operation; or an object was found, since a deleted bucket has
/// none. Without a read of the bucket it is at most ``MetadataSettings/bucketCacheAge`` old, and so are the bucket's
/// settings.
package final class BucketCache: Sendable {
    private struct Entry {
        let record: BucketRecord
        /// The register's value, if the record was read from it.
        let body: [UInt8]?
        /// Start of the read that has returned the record.
        let since: MonotonicInstant
    }

    private let entries = Mutex(BoundedCache<BucketName, Entry>(countMax: 10_000, costMax: 128 << 20))

    private let names = Mutex(BoundedCache<BucketID, BucketName>(countMax: 10_000))

    /// The name that the bucket with this id had when it was read.
    package func name(of id: BucketID) -> BucketName? { self.names.withLock { $0.value(for: id) } }

    /// The bucket as last read, whatever its age and state.
    package func value(for bucket: some BucketSelector) -> BucketRecord? {
        let bucket = bucket.reference
        let record = self.entries.withLock { $0.value(for: bucket.name)?.record }
        return record.flatMap { bucket.matches($0.id) ? $0 : nil }
    }

    /// The bucket if it was last read from these bytes; each write would decode it again otherwise.
    func value(for name: BucketName, readFrom body: [UInt8]) -> BucketRecord? {
        let entry = self.entries.withLock { $0.value(for: name) }
        return entry?.body == body ? entry?.record : nil
    }

    /// The bucket if it was active and read at `oldest` or later.
    func activeBucket(_ name: BucketName, since oldest: MonotonicInstant) -> BucketRecord? {
        guard let entry = self.entries.withLock({ $0.value(for: name) }), entry.record.state == .active,
            entry.since >= oldest
        else { return nil }
        return entry.record
    }

    /// Records the result of a read that began at `since`; nil if the bucket does not exist.
    package func remember(_ name: BucketName, record: BucketRecord?, body: [UInt8]? = nil, since: MonotonicInstant) {
        if let record { self.names.withLock { $0.insert(name, for: record.id) } }
        self.entries.withLock { entries in
            if let record {
                let bytes = BucketDocument.Kind.allCases.reduce(128 * record.snapshots.count) {
                    $0 + (record.settings[$1]?.count ?? 0)
                }
                let entry = Entry(record: record, body: body, since: since)
                entries.insert(entry, for: name, cost: bytes + (body?.count ?? 0))
            } else {
                entries.remove(name)
            }
        }
    }
}
