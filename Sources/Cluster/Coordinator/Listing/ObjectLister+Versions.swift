import Content
import Manifests
import MetadataClient
package import ObjectStore
import PeerProtocol
import StoreModel

/// Listing versions.
///
/// A key may have more versions than a page has room for, so a page may end, and the next one begin, within a key.
/// Source: docs/protocol/versions.md, "Listing".
extension ObjectLister {
    package func listVersions(_ request: ListVersionsRequest) async throws(ClusterError) -> VersionPage {
        let bucket = try await self.metadata.bucketRecord(request.bucket)
        guard request.limit > 0 else { return VersionPage(entries: [], next: nil) }
        if let merged = try await self.mergedPage(request, of: bucket) { return merged }
        let rest = try await self.rest(of: request, bucket)
        var entries = rest.entries
        if entries.count > request.limit { return Self.page(entries, cutTo: request.limit) }
        let next: [UInt8]?
        do throws(ClusterError) {
            next = try await self.appendKeys(after: rest.after, of: request, bucket: bucket, to: &entries)
        } catch {
            // The page ends before a key that cannot be decoded, and the next one fails.
            guard error.undecodable != nil else { throw error }
            switch entries.last {
            case .commonPrefix(let prefix)?: next = prefix
            case .version(let version)?: next = version.key.bytes
            case nil: throw error
            }
        }
        guard entries.count > request.limit else {
            return VersionPage(entries: entries, next: next.map { .init($0) })
        }
        return Self.page(entries, cutTo: request.limit)
    }

    /// Appends the entries of further keys, until there are more than the request's limit.
    ///
    /// - Returns: the name after which the next page begins; nil at the end.
    private func appendKeys(
        after start: [UInt8]?,
        of request: ListVersionsRequest,
        bucket: BucketRecord,
        to entries: inout [VersionPage.Entry]
    ) async throws(ClusterError) -> [UInt8]? {
        let page = try await self.versionListing(of: bucket, request.bucket).entries(
            .versions(bucket.id, prefix: request.prefix, delimiter: request.delimiter),
            after: start,
            limit: request.limit
        )
        for entry in page.entries where entries.count <= request.limit {
            switch entry {
            case .commonPrefix(let prefix): entries.append(.commonPrefix(prefix))
            case .row(.object(_, let key), let body):
                let list = try decoding { try VersionList(decoding: body) }
                let target = ObjectLocation(name: ObjectName(request.bucket, key), bucket: bucket)
                entries +=
                    list.hasArchive
                    ? try await self.versions(of: target, after: nil, limit: request.limit + 1 - entries.count)
                    : Self.entries(list.versions, of: key, newest: list.versions.first)
            case .row: continue
            }
        }
        return page.next
    }

    private static func page(_ entries: [VersionPage.Entry], cutTo limit: Int) -> VersionPage {
        VersionPage(
            entries: Array(entries[..<limit]),
            next: Self.marker(between: entries[limit - 1], and: entries[limit])
        )
    }

    /// The remaining versions of the key within which the page starts, and the name after which the page continues.
    ///
    /// The marker is a position, also if its version is deleted.
    private func rest(
        of request: ListVersionsRequest,
        _ bucket: BucketRecord
    ) async throws(ClusterError) -> (entries: [VersionPage.Entry], after: [UInt8]?) {
        guard let after = request.after, let version = after.version, after.name.starts(with: request.prefix),
            let key = ObjectKey(String(decoding: after.name, as: UTF8.self))
        else { return ([], request.after?.name) }
        let target = ObjectLocation(name: ObjectName(request.bucket, key), bucket: bucket)
        let entries = try await self.versions(of: target, after: version, limit: request.limit + 1)
        guard !entries.isEmpty else { return ([], after.name) }
        if let delimiter = request.delimiter,
            let group = CommonPrefix.of(after.name, prefix: request.prefix, delimiter: delimiter)
        {
            return ([.commonPrefix(group)], group)
        }

        return (entries, after.name)
    }

    /// Each row counts for as many entries as it has versions.
    private func versionListing(of bucket: BucketRecord, _ name: some BucketSelector) -> Listing {
        var listing = self.listing(of: bucket, name: name) { VersionList($0)?.encoded }
        listing.weigh = { body in
            // A damaged row fails when it is decoded.
            var reader = ByteReader(body)
            return (try? reader.read(UInt32.self)).map { Int($0) } ?? 1
        }
        return listing
    }

    private func versions(
        of target: ObjectLocation,
        after marker: VersionMarker?,
        limit: Int
    ) async throws(ClusterError) -> [VersionPage.Entry] {
        do throws(ClusterError) {
            return try await self.archive.read(target) { record, pages in
                Self.entries(
                    pages.versions(of: record, after: marker, limit: limit),
                    of: target.name.key,
                    newest: record.newest
                )
            }
        } catch { throw error.undecodable == nil ? error : error.endingListing(at: target.key) }
    }

    private static func entries(_ versions: [Version], of key: ObjectKey, newest: Version?) -> [VersionPage.Entry] {
        versions.map { .version(ListedVersion(key, $0, isLatest: $0.id == newest?.id)) }
    }

    private static func marker(
        between last: VersionPage.Entry,
        and next: VersionPage.Entry
    ) -> ListVersionsRequest.Marker {
        switch last {
        case .commonPrefix(let prefix): return .init(prefix)
        case .version(let version):
            var older: HybridTime?
            if case .version(let next) = next, next.key == version.key { older = next.modified }
            return .init(
                version.key.bytes,
                version: VersionMarker(after: version.name, modified: version.modified, older: older)
            )
        }
    }
}
