import Manifests
package import MetadataClient
package import ObjectStore
import PeerProtocol
import Runtime
package import StoreModel

/// Lists objects, versions and uploads of a bucket, a page at a time.
///
/// A page is not a snapshot: each entry was true at some instant during the request.
package final class ObjectLister: Sendable {
    package let metadata: MetadataClient
    let archive: VersionArchive
    let lifecycleDay: LifecycleDay
    let upstream: any UpstreamSource

    init(archive: VersionArchive, lifecycleDay: LifecycleDay, upstream: any UpstreamSource) {
        self.metadata = archive.metadata
        self.archive = archive
        self.lifecycleDay = lifecycleDay
        self.upstream = upstream
    }

    package func list(_ request: ListRequest) async throws(ClusterError) -> ListPage {
        if let snapshot = request.snapshot {
            let bucket = try await self.metadata.snapshots.bucket(request.bucket, withSnapshot: snapshot)
            await self.metadata.environment.failpoint(.readSnapshot)
            let page = try await self.page(request, of: bucket)
            try await self.metadata.snapshots.check(snapshot, of: request.bucket, id: bucket.id)
            return page
        }
        let found = try await self.metadata.withCachedBucket(in: request.bucket, revalidate: self.metadata.bucketRecord)
        { bucket in
            await outcome { () throws(ClusterError) in try await self.page(request, of: bucket) }
        }
        if let result = found.result { return try result.get() }
        return try await self.page(request, of: found.bucket)
    }

    private func page(_ request: ListRequest, of bucket: BucketRecord) async throws(ClusterError) -> ListPage {
        if let merged = try await self.mergedPage(request, of: bucket) { return merged }
        return try await self.storedPage(request, of: bucket)
    }

    /// A page of the objects that this cluster has.
    package func storedPage(_ request: ListRequest, of bucket: BucketRecord) async throws(ClusterError) -> ListPage {
        let listing = self.listing(of: bucket, name: request.bucket) {
            $0.version(at: request.snapshot ?? .max)?.withoutContent.encoded
        }
        let page = try await listing.entries(
            request.snapshot.map {
                .snapshot(bucket.id, $0, prefix: request.prefix, delimiter: request.delimiter)
            } ?? .objects(bucket.id, prefix: request.prefix, delimiter: request.delimiter),
            after: request.after,
            limit: request.limit
        )
        var entries: [ListPage.Entry] = []
        for entry in page.entries {
            switch entry {
            case .commonPrefix(let prefix): entries.append(.commonPrefix(prefix))
            case .row(.object(_, let key), let body):
                do throws(RecordError) {
                    let version = try Version(decoding: body)
                    entries.append(.object(key, version.summary(in: bucket)))
                } catch { throw ClusterError(.internalError, "damaged: \(key)", cause: error) }
            case .row: continue
            }
        }
        return ListPage(entries: entries, next: page.next)
    }

    /// A listing of a bucket's keys, each with what `encode` returns for its record.
    ///
    /// Keys for which that is nil are omitted.
    package func listing(
        of bucket: BucketRecord,
        name: some BucketSelector,
        _ encode: @escaping @Sendable (ObjectRecord) -> [UInt8]?
    ) -> Listing {
        self.metadata.listing { key throws(ClusterError) in
            guard case .object(bucket.id, let object) = key else { return nil }
            let target = ObjectLocation(name: ObjectName(name, object), bucket: bucket)
            return encode(try await self.metadata.record(target))
        }
    }
}
