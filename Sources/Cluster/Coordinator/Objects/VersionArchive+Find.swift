import ChunkClient
import Content
import Manifests
import MetadataClient
package import ObjectStore
import Runtime
package import StoreModel

/// Reading versions of objects.
extension VersionArchive {
    /// Reads a version of an object; the newest one if `name` is nil.
    ///
    /// - Throws: `objectNotFound`, `versionNotFound` or `versionIsMarker`; `internalError` if inline content does not
    ///   have the size that the version states; `needsUpstream` if the source of a live import answers for the key.
    func version(_ name: VersionName?, of target: ObjectLocation) async throws(ClusterError) -> Version {
        if let snapshot = target.name.snapshot {
            return try await self.version(name, of: target, in: snapshot)
        }
        guard let name else {
            // The newest version is never archived.
            var record = try await self.metadata.record(target)
            guard !record.versions.isEmpty else {
                throw ClusterError(target.isAtSource(record) ? .needsUpstream : .objectNotFound)
            }
            if target.bucket.settings[.replication] != nil {
                record.versions[0] = target.addingStatus(to: record.versions[0], of: record)
            }
            let newest = record.versions.remove(at: 0)
            try newest.checkReadable(isNamed: false)
            return newest
        }
        let (found, isAtSource) = try await self.read(target) { record, pages in
            (
                pages.version(name, of: record).map { target.addingStatus(to: $0, of: record) },
                name == .null && target.isAtSource(record)
            )
        }
        guard let found else { throw ClusterError(isAtSource ? .needsUpstream : .versionNotFound) }
        try found.checkReadable(isNamed: true)
        return found
    }

    /// Reads the only version that a snapshot has of a key.
    private func version(
        _ name: VersionName?,
        of target: ObjectLocation,
        in snapshot: UInt64
    ) async throws(ClusterError) -> Version {
        await self.metadata.environment.failpoint(.readSnapshot)
        let found = try await self.metadata.record(target).version(at: snapshot)
        try await self.metadata.snapshots.check(snapshot, of: target.name.bucket, id: target.bucket.id)
        guard let found, name ?? found.name == found.name else {
            throw ClusterError(name == nil ? .objectNotFound : .versionNotFound)
        }
        try found.checkReadable(isNamed: false)
        return found
    }

    /// Finds a version and its bucket: in one round trip if the bucket is cached.
    ///
    /// If the object exists, so does its cached bucket, because only empty buckets are deleted. If the object is not
    /// found, the bucket is revalidated, since it may have been recreated.
    ///
    /// - Throws: as ``version(_:of:)``, and `bucketNotFound`.
    func findVersion(_ name: ObjectName, version: VersionName?) async throws(ClusterError) -> (ObjectLocation, Version)
    {
        if let snapshot = name.snapshot {
            let bucket = try await self.metadata.snapshots.bucket(name.bucket, withSnapshot: snapshot)
            let target = ObjectLocation(name: name, bucket: bucket)
            return (target, try await self.version(version, of: target, in: snapshot))
        }
        guard let cached = self.metadata.freshCachedBucket(of: name.bucket) else {
            return try await self.findRevalidating(name, version: version)
        }
        var target = ObjectLocation(name: name, bucket: cached)
        do throws(ClusterError) {
            return (target, try await self.version(version, of: target))
        } catch {
            // Without a quorum revalidation would time out as well.
            if error.code == .quorumUnavailable { throw error }
            let bucket = try await self.metadata.bucketRecord(name.bucket)
            if bucket.isSameGeneration(as: target.bucket) { throw error }
            target = ObjectLocation(name: name, bucket: bucket)
        }
        return (target, try await self.version(version, of: target))
    }

    /// The result of ``lookUp(_:version:)``.
    enum Lookup {
        case found(ObjectLocation, Version)
        /// The bucket has a live import, and its ``UpstreamSource`` answers for the key.
        case notImportedYet
    }

    /// Finds a version like ``findVersion(_:version:)``, for a caller that can turn to the upstream source.
    func lookUp(_ name: ObjectName, version: VersionName?) async throws(ClusterError) -> Lookup {
        do throws(ClusterError) {
            let (target, found) = try await self.findVersion(name, version: version)
            return .found(target, found)
        } catch {
            guard error.code == .needsUpstream else { throw error }
            return .notImportedYet
        }
    }

    /// Finds the source of a copy; `upstream` fetches an object that a live import has not brought yet.
    ///
    /// - Throws: the variants of "not found" that name a source, and the error of `check` for such an object.
    func findSource(
        _ name: ObjectName,
        version: VersionName?,
        for copy: CopyProgress,
        upstream: any UpstreamSource,
        check: (ObjectSummary) throws(ClusterError) -> Void
    ) async throws(ClusterError) -> (ObjectLocation, Version) {
        do throws(ClusterError) {
            switch try await self.lookUp(name, version: version) {
            case .found(let source, let found): return (source, found)
            case .notImportedYet:
                try await upstream.fetch(name, version: version, for: copy, check: check)
                // The client may have given up, and written the target since.
                try copy.check()
                return try await self.findVersion(name, version: version)
            }
        } catch { throw error.ofSource }
    }

    /// Reads the version and revalidates its bucket concurrently.
    private func findRevalidating(
        _ name: ObjectName,
        version: VersionName?
    ) async throws(ClusterError) -> (ObjectLocation, Version) {
        let (bucket, result) = try await self.metadata.withCachedBucket(
            in: name.bucket,
            revalidate: self.metadata.bucketRecord
        ) { bucket -> Result<Version, ClusterError> in
            await outcome { () throws(ClusterError) in
                try await self.version(version, of: ObjectLocation(name: name, bucket: bucket))
            }
        }
        let target = ObjectLocation(name: name, bucket: bucket)
        if let result { return (target, try result.get()) }
        return (target, try await self.version(version, of: target))
    }
}

extension ObjectLocation {
    /// A version of this key with its `replicationStatus`.
    fileprivate func addingStatus(to version: Version, of record: ObjectRecord) -> Version {
        var version = version
        version.replicationStatus = record.replicationStatus(of: version, at: self.name.key, by: self.bucket.settings)
        return version
    }

    /// Whether the source of a live import answers for the key that has this record.
    fileprivate func isAtSource(_ record: ObjectRecord) -> Bool {
        record.effectiveImportState == .untouched && self.bucket.settings.readsThrough && !self.name.skipsUpstream
    }
}

extension ClusterError {
    /// The error of an operation that found a delete marker in place of an object.
    ///
    /// `isNamed`: the request names the version.
    init(found marker: Version, isNamed: Bool) {
        self.init(isNamed ? .versionIsMarker : .objectNotFound)
        self.marker = FoundMarker(name: marker.name, modified: marker.lastModified)
    }
}

extension Version {
    /// What clients see of the version.
    package func summary(in bucket: BucketRecord, expiry: LifecycleExpiry? = nil) -> ObjectSummary {
        var summary = ObjectSummary(
            version: self.id,
            name: self.name(in: bucket),
            etag: self.etag,
            size: self.size,
            storageClass: self.storageClass,
            modified: self.lastModified,
            metadata: self.metadata,
            checksums: self.shownChecksums,
            parts: self.parts,
            tags: self.tags,
            access: self.access,
            expiry: expiry,
            lock: self.lock,
            encryption: self.encryption.flatMap { $0.isPartial ? nil : $0.key }
        )
        summary.listedMilliseconds = self.listedMilliseconds
        summary.replica = self.replica
        // The marks mean nothing after a promotion (rule POINT-12).
        let isReplica = self.replica != nil && bucket.settings.pointTarget?.state != .promoted
        summary.replicationStatus = self.replicationStatus ?? (isReplica ? .replica : nil)
        return summary
    }

    /// What clients see of the current version of a key: with its expiry by the lifecycle rules.
    func summary(asCurrentOf target: ObjectLocation, _ day: LifecycleDay) -> ObjectSummary {
        let expiry = target.bucket.settings.lifecycle?.expiry(of: self, target.name.key, day)
        return self.summary(in: target.bucket, expiry: expiry)
    }

    /// Throws for a delete marker, and for inline content of the wrong size.
    fileprivate func checkReadable(isNamed: Bool) throws(ClusterError) {
        if case .inline(let bytes) = self.content, UInt64(bytes.count) != self.size {
            throw ClusterError(.internalError, facts: ["size": "\(self.size)", "inline": "\(bytes.count)"])
        }
        if self.isMarker { throw ClusterError(found: self, isNamed: isNamed) }
    }

    /// The version id that clients see; nil in a bucket that never kept versions.
    func name(in bucket: BucketRecord) -> VersionName? {
        self.isNull && bucket.settings.versioning == .never ? nil : self.name
    }
}

extension BucketRecord {

    /// Maximum size of inline content, in bytes; lower with snapshots, or if versioning has ever been configured,
    /// because a key may then have many versions.
    var inlineBytes: Int {
        self.settings.versioning == .never && self.snapshots.isEmpty ? Limit.inlineBytes : Limit.versionedInlineBytes
    }
}
