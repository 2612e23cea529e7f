import Content
import Manifests
import MetadataClient
import ObjectStore
import StoreModel

/// Reading versions of objects.
extension VersionArchive {
    /// Reads a version of an object; the newest one if `name` is nil.
    ///
    /// - Throws: `objectNotFound`, `versionNotFound` or `versionIsMarker`; `internalError` if
    ///   inline content does not have the size that the version states.
    func version(
        _ name: VersionName?,
        of target: ObjectLocation
    ) async throws(ClusterError) -> Version {
        let found: Version?
        if let name {
            found = try await self.read(target) { record, pages in pages.version(name, of: record) }
        } else {
            // The newest version is never archived.
            found = try await self.metadata.record(target).newest
        }
        guard let found else {
            throw ClusterError(name == nil ? .objectNotFound : .versionNotFound)
        }
        if case .inline(let bytes) = found.content, UInt64(bytes.count) != found.size {
            throw ClusterError(
                .internalError,
                facts: ["size": "\(found.size)", "inline": "\(bytes.count)"]
            )
        }
        guard found.isMarker else { return found }
        throw ClusterError(found: found, isNamed: name != nil)
    }

    /// Finds a version and its bucket: in one round trip if the bucket is cached.
    ///
    /// An object that exists proves that its cached bucket does: only empty buckets are deleted. If
    /// none is found, the bucket is revalidated, since another one may have its name by now.
    ///
    /// - Throws: as ``version(_:of:)``, and `bucketNotFound`.
    func findVersion(
        _ name: ObjectName,
        _ version: VersionName?
    ) async throws(ClusterError) -> (ObjectLocation, Version) {
        @Sendable func find(in bucket: BucketRecord) async -> Result<Version, ClusterError> {
            await outcome { () throws(ClusterError) in
                try await self.version(version, of: ObjectLocation(name: name, bucket: bucket))
            }
        }
        let bucket: BucketRecord
        var result: Result<Version, ClusterError>?
        if let cached = self.metadata.freshCachedBucket(of: name.bucket) {
            let target = ObjectLocation(name: name, bucket: cached)
            do throws(ClusterError) {
                return (target, try await self.version(version, of: target))
            } catch {
                // Without a quorum revalidation would time out as well.
                if error.code == .quorumUnavailable { throw error }
                bucket = try await self.metadata.bucketRecord(name.bucket)
                if bucket.isSameGeneration(as: cached) { result = .failure(error) }
            }
        } else {
            (bucket, result) = try await self.metadata.withCachedBucket(
                in: name.bucket,
                revalidate: self.metadata.bucketRecord,
                find
            )
        }
        let target = ObjectLocation(name: name, bucket: bucket)
        if let result { return (target, try result.get()) }
        return (target, try await find(in: bucket).get())
    }
}

extension ClusterError {
    /// The error of an operation that found a delete marker in place of an object.
    ///
    /// `isNamed`: the request names the version.
    init(found marker: Version, isNamed: Bool) {
        self.init(isNamed ? .versionIsMarker : .objectNotFound)
        self.marker = FoundMarker(name: marker.name, modified: marker.modified)
    }
}

extension ObjectSummary {
    /// What clients see of a version.
    init(_ version: Version, in bucket: BucketRecord, expiry: LifecycleExpiry? = nil) {
        self.init(
            version: version.id,
            name: version.name(in: bucket),
            etag: version.etag,
            size: version.size,
            storageClass: version.storageClass,
            modified: version.modified,
            metadata: version.metadata,
            checksums: version.checksums,
            parts: version.parts,
            tags: version.tags,
            access: version.access,
            expiry: expiry
        )
    }

    /// What clients see of the current version of a key: with its expiry by the lifecycle rules.
    init(current version: Version, at target: ObjectLocation, _ day: LifecycleDay) {
        let expiry = target.bucket.settings.lifecycle?.expiry(of: version, target.name.key, day)
        self.init(version, in: target.bucket, expiry: expiry)
    }
}

extension Version {
    /// The version id that clients see; nil in a bucket that never kept versions.
    func name(in bucket: BucketRecord) -> VersionName? {
        self.isNull && bucket.settings.versioning == .never ? nil : self.name
    }
}

extension BucketRecord {
    /// Whether a new version leaves the existing ones in place.
    var keepsVersions: Bool { self.settings.versioning == .enabled }

    /// Largest content that is stored in the version itself, in bytes: less where a key may have
    /// many versions.
    var inlineBytes: Int {
        self.settings.versioning == .never ? Limit.inlineBytes : Limit.versionedInlineBytes
    }
}
