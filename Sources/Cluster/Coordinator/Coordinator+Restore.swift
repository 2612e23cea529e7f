import Content
import Manifests
import MetadataClient
package import ObjectStore
import PeerProtocol
import Register
import Runtime
package import StoreModel

/// The content of a version that is restored.
package enum RestoredContent: Sendable {
    case body(any BodySource)
    /// The version's own inline content, unencrypted or encrypted.
    case inline([UInt8])
    /// That of a version which was restored before, by reference.
    case shared(Version)
    /// Chunks, some of which are restored already or occur several times.
    case chunks(RestoredChunks)
}

/// Writes buckets and versions of another cluster with their ids and times, by the rules of puts and copies.
///
/// Quotas do not apply.
extension Coordinator {
    /// Creates a bucket with the id, time, owner and versioning of `record`, and its documents about ACLs.
    ///
    /// - Throws: `bucketAlreadyOwned` if a bucket with another id has the name.
    package func restoreBucket(_ name: BucketName, record: BucketRecord) async throws(ClusterError) {
        var settings = BucketSettings(versioning: record.settings.versioning, access: record.settings.access)
        for kind in BucketSettings.privateDocuments.map(\.kind) { settings[kind] = record.settings[kind] }
        let new = BucketRecord(
            state: .active,
            id: record.id,
            generation: 1,
            created: record.created,
            settings: settings
        )
        _ = try await self.metadata.writer.change(.bucket(name), BucketChange.create(new))
        guard try await self.metadata.bucketRecord(name).id == record.id else {
            throw ClusterError(.bucketAlreadyOwned)
        }
    }

    /// The newest version or delete marker of a key; nil if it has none.
    package func newestVersion(of name: ObjectName) async throws(ClusterError) -> Version? {
        try await self.metadata.record(try await self.location(of: name)).newest
    }

    /// Whether a key has this version or delete marker.
    package func hasVersion(_ version: VersionName, of name: ObjectName) async throws(ClusterError) -> Bool {
        try await self.manifests.archive.read(try await self.location(of: name)) { record, pages in
            pages.version(version, of: record)
        } != nil
    }

    /// Adds a version to a key whose newest one is `previous`.
    ///
    /// - Returns: the version as stored; nil if the key has another newest one, or shared content is deleted or too
    ///   fragmented.
    /// - Throws: as ``put(_:body:)``.
    package func restore(
        _ old: Version,
        of name: ObjectName,
        after previous: VersionID?,
        _ content: RestoredContent
    ) async throws(ClusterError) -> Version? {
        let target = try await self.location(of: name)
        return try await self.operations.versions.withDraft(at: target, admission: .diskOnly, id: old.id) {
            draft throws(ClusterError) -> Version? in
            if !old.lock.isEmpty, !target.bucket.settings.hasObjectLock {
                // The record of the bucket was lost, or is older than the version.
                try await self.set(.versioning(.enabled), of: name.bucket)
                try await self.set(.document(.objectLock, LockConfiguration().encoded), of: name.bucket)
            }
            guard let stored = try await self.store(content, of: old, in: draft) else { return nil }
            return try await draft.restore(draft.version(of: stored, like: old), after: previous)
        }
    }

    private func store(
        _ content: RestoredContent,
        of old: Version,
        in draft: VersionDraft
    ) async throws(ClusterError) -> DraftContent? {
        switch content {
        case .body(let body):
            return try await draft.store(
                body,
                announced: old.size,
                as: old.storageClass,
                bytesMax: Limit.assembledBytes
            )
        case .inline(let bytes):
            var inline = DraftContent(of: old)
            inline.stored = .inline(bytes)
            return try await draft.store(inline: inline, as: old.storageClass)
        case .chunks(let chunks): return try await self.store(chunks, of: old, in: draft)
        case .shared(let other):
            guard case .manifest = other.content, let shared = try await self.manifests.content(of: other) else {
                return nil
            }
            return try await draft.share(shared, as: DraftContent(of: old))
        }
    }

    private func location(of name: ObjectName) async throws(ClusterError) -> ObjectLocation {
        if let cached = self.metadata.freshCachedBucket(of: name.bucket) {
            return ObjectLocation(name: name, bucket: cached)
        }
        return ObjectLocation(name: name, bucket: try await self.metadata.writableBucket(name.bucket))
    }
}
