import MetadataClient
import ObjectStore
import PeerProtocol
import StoreModel

/// Listing open uploads and their parts.
extension ObjectLister {
    func listParts(_ request: ListPartsRequest) async throws(ClusterError) -> PartPage {
        let (target, upload) = try await self.metadata.openUpload(request.upload)
        let (parts, next) = try await self.metadata.parts(
            of: upload.id,
            target.key,
            target.bucket,
            after: request.after,
            limit: request.limit
        )
        return PartPage(
            upload: UploadSummary(upload, at: target, day: self.lifecycleDay),
            parts: parts.map { PartSummary($0.number, $0.record) },
            next: next
        )
    }

    func listUploads(_ request: ListUploadsRequest) async throws(ClusterError) -> UploadPage {
        let bucket = try await self.metadata.bucketRecord(request.bucket)
        guard request.limit > 0 else { return UploadPage(entries: [], next: nil) }
        let page = try await self.metadata.uploadListing(of: bucket, request.bucket).entries(
            .uploads(
                bucket.id,
                prefix: UploadRowName.shifted(request.prefix),
                delimiter: request.delimiter.map(UploadRowName.shifted)
            ),
            after: request.after.map(request.rowName),
            limit: request.limit
        )
        var entries: [UploadPage.Entry] = []
        for entry in page.entries {
            switch entry {
            case .commonPrefix(let prefix):
                entries.append(.commonPrefix(UploadRowName.parts(of: prefix).key))
            case .row(.upload(_, let key, _), let body):
                entries.append(.upload(key, UploadSummary(try decoding { try Upload(decoding: body) })))
            case .row: continue
            }
        }
        let next = page.next.map(UploadRowName.parts)
        return UploadPage(entries: entries, next: next.map { .init($0.key, upload: $0.upload) })
    }
}

extension ListUploadsRequest {
    /// The place of a marker among the names of upload registers.
    fileprivate func rowName(of marker: Marker) -> [UInt8] {
        let group = self.delimiter.flatMap {
            CommonPrefix.of(marker.name, prefix: self.prefix, delimiter: $0)
        }
        if marker.upload == nil, group == marker.name { return UploadRowName.shifted(marker.name) }
        return UploadRowName.name(marker.name, marker.upload ?? UploadID(high: .max, low: .max))
    }
}
