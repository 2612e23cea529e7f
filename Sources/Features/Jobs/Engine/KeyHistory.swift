import Content
import Coordinator
import Manifests
package import MetadataClient
package import ObjectStore
package import StoreModel

/// The versions of a source's key that a job works on; only the newest one is held in memory.
struct KeyHistory: Sendable {
    struct Entry: Sendable {
        let name: VersionName
        /// See ``JobRecord/mark(of:)``.
        let mark: UInt64
        let modified: HybridTime
    }

    /// Versions of one key that a job works on: 4 MB of entries.
    static let versionsMax = 100_000
    /// Versions of a key that needs none of the ``JobControl/historySlots``: 40 KB of entries.
    static let shortVersionsMax = 1_000

    /// Oldest first, never empty.
    let entries: [Entry]
    let newest: Version
    /// When the key was last changed, in any way.
    let modified: HybridTime

    /// Reads the current version, or all versions and delete markers if the job includes them.
    ///
    /// - Returns: nil if there are none.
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
    /// The last 64 bits of the id of this job's copy of a version.
    ///
    /// They depend on every field of the version, so any node that continues the job can tell from the target whether
    /// the source is copied as it is now.
    func mark(of version: Version) -> UInt64 {
        Idempotency.hash { writer in
            writer.write(self.id.value)
            version.comparable.encode(into: &writer)
        }
    }
}

extension VersionArchive {
    /// Versions that are read at a time.
    private static let versionsPerRead = 250

    /// Maps about `limit` versions of a key, newest first; from the newest on if `after` is nil.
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
