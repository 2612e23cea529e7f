import ObjectStore
import StoreModel

extension ObjectLister {
    /// A page of the keys of both stores; nil unless the bucket has a live import that is still open.
    func mergedPage(_ request: ListRequest, of bucket: BucketRecord) async throws(ClusterError) -> ListPage? {
        try await self.merge(request, of: bucket).map { entries, next in
            ListPage(
                entries: entries.map { name, version in
                    guard let version, let key = ObjectKey(name) else { return .commonPrefix(name) }
                    return .object(key, version.summary(in: bucket))
                },
                next: next
            )
        }
    }

    /// The merged page of a list of versions, in which each key has only its null version.
    func mergedPage(_ request: ListVersionsRequest, of bucket: BucketRecord) async throws(ClusterError) -> VersionPage?
    {
        let list = ListRequest(
            bucket: request.bucket,
            prefix: request.prefix,
            delimiter: request.delimiter,
            after: request.after?.name,
            limit: request.limit
        )
        return try await self.merge(list, of: bucket).map { entries, next in
            VersionPage(
                entries: entries.map { name, version in
                    guard let version, let key = ObjectKey(name) else { return .commonPrefix(name) }
                    return .version(ListedVersion(key, version, isLatest: true))
                },
                next: next.map { .init($0) }
            )
        }
    }

    private func merge(
        _ request: ListRequest,
        of bucket: BucketRecord
    ) async throws(ClusterError) -> (entries: [(name: [UInt8], version: Version?)], next: [UInt8]?)? {
        guard bucket.settings.readsThrough, request.snapshot == nil, request.limit > 0 else { return nil }
        return try await self.upstream.mergedPage(request, of: bucket, lister: self)
    }
}
