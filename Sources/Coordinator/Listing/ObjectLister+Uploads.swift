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
            upload: UploadSummary(upload),
            parts: parts.map { PartSummary($0.number, $0.record) },
            next: next
        )
    }

    func listUploads(_ request: ListUploadsRequest) async throws(ClusterError) -> UploadPage {
        let bucket = try await self.metadata.bucketRecord(request.bucket)
        guard request.limit > 0 else { return UploadPage(entries: [], next: nil) }
        async let inRecords = outcome { () throws(ClusterError) in
            try await self.uploadsInRecords(request, bucket)
        }
        let pages = [try await self.uploadsInRegisters(request, bucket), try await inRecords.get()]
        return Self.merge(pages, request)
    }

    /// One page of the entries of several, as far as all of these are complete.
    private static func merge(_ pages: [UploadPage], _ request: ListUploadsRequest) -> UploadPage {
        func precedes(_ left: ListUploadsRequest.Marker, _ right: ListUploadsRequest.Marker) -> Bool
        {
            request.rowName(of: left).lexicographicallyPrecedes(request.rowName(of: right))
        }
        let horizon = pages.compactMap(\.next).min(by: precedes)
        let all = pages.flatMap(\.entries).sorted {
            precedes(Self.marker(after: $0), Self.marker(after: $1))
        }
        var entries: [UploadPage.Entry] = []
        for entry in all where entry != entries.last {
            if let horizon, precedes(horizon, Self.marker(after: entry)) { break }
            entries.append(entry)
        }
        let isCut = horizon != nil || entries.count > request.limit
        entries.removeLast(max(0, entries.count - request.limit))
        return UploadPage(
            entries: entries,
            next: isCut ? entries.last.map(Self.marker) ?? horizon : nil
        )
    }

    private func uploadsInRegisters(_ request: ListUploadsRequest, _ bucket: BucketRecord)
        async throws(ClusterError) -> UploadPage
    {
        let page = try await self.metadata.uploadListing(of: bucket, request.bucket).entries(
            .uploadRegisters(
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
                entries.append(
                    .upload(key, UploadSummary(try decoding { try Upload(decoding: body) }))
                )
            case .row: continue
            }
        }
        let next = page.next.map(UploadRowName.parts)
        return UploadPage(entries: entries, next: next.map { .init($0.key, upload: $0.upload) })
    }

    /// Those that were created before ``ClusterFormat/archives``.
    private func uploadsInRecords(_ request: ListUploadsRequest, _ bucket: BucketRecord)
        async throws(ClusterError) -> UploadPage
    {
        var entries = try await self.rest(of: request, bucket)
        let listing = self.listing(of: bucket, request.bucket) { UploadList($0)?.encoded }
        let page = try await listing.entries(
            .uploads(bucket.id, prefix: request.prefix, delimiter: request.delimiter),
            after: request.after?.name,
            limit: request.limit
        )
        for entry in page.entries {
            switch entry {
            case .commonPrefix(let prefix): entries.append(.commonPrefix(prefix))
            case .row(let key, let body): entries += try Self.uploads(key, body)
            }
        }
        return UploadPage(entries: entries, next: page.next.map { .init($0) })
    }

    /// The remaining uploads of the key with which the previous page ended.
    private func rest(
        of request: ListUploadsRequest,
        _ bucket: BucketRecord
    ) async throws(ClusterError) -> [UploadPage.Entry] {
        guard let after = request.after, let upload = after.upload,
            after.name.starts(with: request.prefix),
            let key = ObjectKey(String(decoding: after.name, as: UTF8.self))
        else { return [] }
        let target = ObjectLocation(name: ObjectName(request.bucket, key), bucket: bucket)
        let record = try await self.metadata.record(target)
        return record.uploads.filter { upload < $0.id }.map { .upload(key, UploadSummary($0)) }
    }

    private static func uploads(
        _ key: RegisterKey,
        _ body: [UInt8]
    ) throws(ClusterError) -> [UploadPage.Entry] {
        guard case .object(_, let object) = key else { return [] }
        do throws(RecordError) {
            return try UploadList(decoding: body).uploads.map {
                .upload(object, UploadSummary($0))
            }
        } catch { throw ClusterError(.internalError, "damaged: \(object)", cause: error) }
    }

    private static func marker(after entry: UploadPage.Entry) -> ListUploadsRequest.Marker {
        switch entry {
        case .commonPrefix(let prefix): .init(prefix)
        case .upload(let key, let upload): .init(key.bytes, upload: upload.id)
        }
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
