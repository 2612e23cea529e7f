package import ChunkClient
package import MetadataClient
package import ObjectStore
package import StoreModel

/// Another store that answers for the keys which a live import has not brought into its bucket yet.
///
/// The store calls its upstream source only for a bucket whose settings have `readsThrough`. Each call throws
/// `needsUpstream` if the other store fails. Source: docs/protocol/imports.md, "Live imports".
package protocol UpstreamSource: Sendable {
    /// Opens an object that ``VersionArchive/lookUp(_:version:)`` has reported as not imported yet.
    ///
    /// - Returns: nil if the key's record answers by now.
    func open(_ name: ObjectName, version: VersionName?) async throws(ClusterError) -> (any ObjectHandle)?

    /// Imports the source of a copy, unless `check` refuses the copy (rule UP-3).
    func fetch(
        _ name: ObjectName,
        version: VersionName?,
        for copy: CopyProgress,
        check: (ObjectSummary) throws(ClusterError) -> Void
    ) async throws(ClusterError)

    /// Returns once the key's record can decide the condition of a write (rule UP-3).
    ///
    /// - Returns: whether earlier reads of that record may be out of date.
    /// - Throws: the refusal, without an import, if the other store's object fails the condition.
    func fetch(toDecide condition: WriteCondition, at target: ObjectLocation) async throws(ClusterError) -> Bool

    /// Whether the key is untouched here, and the other store has no such key either.
    func lacks(_ target: ObjectLocation) async throws(ClusterError) -> Bool

    /// A page of the keys of both stores, each with its version; a common prefix has no version.
    ///
    /// - Returns: the entries, and the name after which the next page begins; nil if the import has ended meanwhile.
    func mergedPage(
        _ request: ListRequest,
        of bucket: BucketRecord,
        lister: ObjectLister
    ) async throws(ClusterError) -> (entries: [(name: [UInt8], version: Version?)], next: [UInt8]?)?
}

extension UpstreamSource {
    /// Calls ``fetch(toDecide:at:)`` if the write has a condition, and its bucket has a live import.
    @discardableResult
    func prepare(for condition: WriteCondition, at target: ObjectLocation) async throws(ClusterError) -> Bool {
        guard condition != .none, target.bucket.settings.readsThrough else { return false }
        return try await self.fetch(toDecide: condition, at: target)
    }
}

extension BucketRecord {
    /// Refuses what would see only those keys of a live import that have arrived (rule UP-8).
    package func checkHasAllKeys() throws(ClusterError) {
        if self.settings.readsThrough { throw ClusterError(.bucketMovesLive) }
    }

    /// Each write of an import calls this with the generation that its accept carries (rule UP-7).
    package func checkAcceptsImports() throws(ClusterError) {
        guard self.settings.upstreamState == .open else {
            throw ClusterError(.cancelled, "the import has ended")
        }
    }
}
