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
    /// The most versions that a key may have to be processed without waiting for one of the
    /// ``JobControl/historySlots``.
    ///
    /// Those slots limit how many keys with more versions are held in memory at once. The entries for this many
    /// versions take only 40 KB.
    static let shortVersionsMax = 1_000

    /// One entry for each version, oldest first; the list is never empty.
    let entries: [Entry]
    let newest: Version
    /// When the key was last changed, in any way.
    let modified: HybridTime
    /// See `ObjectRecord.since`.
    let since: UInt64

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
        self.since = record.since
    }
}

extension JobRecord {
    /// Returns the last 64 bits of the version id that this job gives to its copy of `version`.
    ///
    /// The bits are a hash of the job's id and the version's fields. So any node that continues the job can tell from
    /// the version id at the target key whether exactly this source version has already been copied.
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

    /// Reads versions of a key, newest first, and returns the result of `transform` for each.
    ///
    /// Reading begins after the version `after`, or at the newest version if that is nil. It stops once at least
    /// `limit` versions are read or none remain. Versions are read in batches, so the result can exceed `limit` by less
    /// than `versionsPerRead`.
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
