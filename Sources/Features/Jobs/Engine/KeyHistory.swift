import Content
import Coordinator
import Manifests
package import MetadataClient
package import ObjectStore
package import StoreModel

/// The versions of one key in a job's source; only the newest version is held in memory in full.
struct KeyHistory: Sendable {
    struct Entry: Sendable {
        let name: VersionName
        /// A hash of the version and the job, by which the job recognizes its own copy; see ``JobRecord/mark(of:)``.
        let mark: UInt64
        let modified: HybridTime
    }

    /// The most versions of one key that a job works on; their entries take 4 MB.
    static let versionsMax = 100_000
    /// A key with at most this many versions needs none of the ``JobControl/historySlots``; its entries take 40 KB.
    static let shortVersionsMax = 1_000

    /// One entry for each version, oldest first; the list is never empty.
    let entries: [Entry]
    let newest: Version
    /// When the key was last changed, in any way.
    let modified: HybridTime

    /// Reads the current version of a key, or all its versions and delete markers if the job includes versions.
    ///
    /// - Returns: nil if the key has none.
    /// - Throws: a ``ClusterError``, or ``JobProblem/tooManyVersions`` above `limit` versions.
    init?(of source: ObjectLocation, job: JobRecord, archive: VersionArchive, limit: Int) async throws {
        let record = try await archive.metadata.record(source)
        guard let newest = job.definition.includesVersions ? record.newest : record.current else { return nil }
        func entry(_ version: Version) -> Entry {
            Entry(name: version.name, mark: job.mark(of: version), modified: version.modified)
        }
        var entries = [entry(newest)]
        if job.definition.includesVersions, record.versions.count > 1 || record.archive != nil {
            entries += try await archive.versions(of: source, after: newest, limit: limit, as: entry)
            guard entries.count <= limit else { throw JobProblem.tooManyVersions }
        }
        self.entries = entries.reversed()
        self.newest = newest
        self.modified = record.modified
    }
}

extension JobRecord {
    /// The last 64 bits of the version id that this job's copy of a version gets.
    ///
    /// They depend on every field of the version, so any node that continues the job can tell from the target whether
    /// the current source is already copied.
    func mark(of version: Version) -> UInt64 {
        Idempotency.hash { writer in
            writer.write(self.id.value)
            version.comparable.encode(into: &writer)
        }
    }
}

extension VersionArchive {
    /// The number of versions that are read from a key's archive at a time.
    private static let versionsPerRead = 250

    /// Reads about `limit` versions of a key, newest first, and transforms each; a nil `after` begins at the newest
    /// version.
    package func versions<Value>(
        of location: ObjectLocation,
        after: Version?,
        limit: Int,
        as transform: (Version) -> Value
    ) async throws(ClusterError) -> [Value] {
        var values: [Value] = []
        var last = after
        while values.count < limit {
            let marker = last.map { VersionMarker($0.name, modified: $0.modified) }
            let versions = try await self.read(location) { record, pages in
                pages.versions(of: record, after: marker, limit: Self.versionsPerRead)
            }
            values += versions.map(transform)
            guard versions.count == Self.versionsPerRead else { break }
            last = versions.last
        }
        return values
    }
}
