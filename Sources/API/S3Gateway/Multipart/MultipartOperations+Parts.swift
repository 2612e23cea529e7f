import HTTPServer
import NIOHTTP1
import ObjectStore
import S3Protocol
package import StoreModel

extension MultipartOperations {
    func uploadPart(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let number = try request.partNumber()
        let name = try request.upload()
        let upload = try await self.upload(name, request)
        var checks = try BodyChecks(request.headers)
        try upload.checksum?.check(part: checks.promised)
        checks.computed = upload.checksum?.algorithm
        checks.addsCRC64 = true
        let body = try request.body(bytesMax: Limit.partBytesMax, checks: checks)
        var put = PutPartRequest(upload: name, number: number, checksums: checks.checksum.map { [$0] } ?? [])
        put.records = upload.records
        put.announcedBytes = body.announcedBytes
        put.key = try request.customerKey(toWrite: upload, self.settings)
        // The head of a part has all that its authorization needs.
        request.onRenewal { _, _ in }
        let part = try await self.withS3Errors(request.uploadSubject) { () throws(ClusterError) in
            try await self.store.putPart(put, body: body)
        }
        var headers: ResponseHeaders = ["ETag": "\"\(part.etag)\""]
        headers.addEncryption(upload.encryption, in: self.store, for: request)
        let shown = checks.promised ?? upload.checksum?.algorithm
        headers.addChecksums(part.checksums.filter { $0.algorithm == shown }, withType: false)
        return .empty(.ok, headers: headers)
    }

    /// The upload, if it is open.
    func upload(_ name: UploadName, _ request: GatewayRequest) async throws(S3Error) -> UploadSummary {
        try await self.withS3Errors(request.uploadSubject) { () throws(ClusterError) in
            try await self.store.upload(name)
        }
    }

    func listParts(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let most = Limit.listEntries
        let limit = min(most, try UploadParameters.count("max-parts", request.target["max-parts"], absent: most))
        let marker = try UploadParameters.count("part-number-marker", request.target["part-number-marker"], absent: 0)
        let list = ListPartsRequest(
            upload: try request.upload(),
            after: PartNumber(min(marker, Limit.parts)),
            // With `max-parts=0` the response still says whether there are parts.
            limit: max(limit, 1)
        )
        try await self.checkInitiator(of: list.upload, request, for: .listParts)
        let page = try await self.withS3Errors(request.uploadSubject) { () throws(ClusterError) in
            try await self.store.listParts(list)
        }
        let parts = page.parts.prefix(limit)
        let isTruncated = page.next != nil || parts.count < page.parts.count
        // On the last page this is the page's last part, or 0 if there is none, as in S3.
        let next = limit > 0 ? page.next ?? parts.last?.number : list.after
        let owner = (await self.credentials.users()).owner(page.upload.owner)
        let showsChecksums = request.maySeeChecksums(of: page.upload.encryption, self.settings)
        let document = XMLWriter.document("ListPartsResult") { writer in
            writer.element("Bucket", request.bucket.text)
            writer.element("Key", request.object.key.description)
            writer.element("UploadId", page.upload.id.description)
            writer.owner(owner, as: "Initiator")
            writer.owner(owner)
            writer.element("StorageClass", page.upload.storageClass.rawValue)
            writer.element("PartNumberMarker", String(marker))
            writer.element("NextPartNumberMarker", next?.description ?? "0")
            writer.element("MaxParts", String(limit))
            writer.element("IsTruncated", isTruncated ? "true" : "false")
            writer.checksumKind(page.upload.checksum)
            for part in parts {
                writer.element("Part") {
                    $0.part(part, checksums: showsChecksums ? part.checksums(of: page.upload) : [])
                }
            }
        }
        var headers = ResponseHeaders()
        headers.addAbort(page.upload.abort)
        return .xml(document, headers: headers)
    }
}

extension PartSummary {
    /// The checksum by the upload's algorithm; none if the upload was created without one.
    func checksums(of upload: UploadSummary) -> [Checksum] {
        self.checksums.filter { $0.algorithm == upload.checksum?.algorithm }
    }
}

extension XMLWriter {
    fileprivate mutating func part(_ part: PartSummary, checksums: [Checksum]) {
        self.element("PartNumber", part.number.description)
        self.element("LastModified", part.modified.calendarTime.iso8601)
        self.element("ETag", "\"\(part.etag)\"")
        self.element("Size", String(part.size))
        self.checksums(checksums)
    }

    /// One element for each checksum.
    package mutating func checksums(_ checksums: [Checksum]) {
        for checksum in checksums {
            self.element("Checksum\(checksum.algorithm.name)", checksum.text)
        }
    }

    /// The algorithms and the type of an object's checksums, as in object lists.
    mutating func checksumNames(_ checksums: [Checksum]) {
        guard let type = checksums.first?.type else { return }
        for checksum in checksums {
            self.markup("<ChecksumAlgorithm>")
            self.text(checksum.algorithm.name)
            self.markup("</ChecksumAlgorithm>")
        }
        self.markup("<ChecksumType>")
        self.text(type.rawValue)
        self.markup("</ChecksumType>")
    }

    /// The algorithm and the type of an upload's checksum.
    mutating func checksumKind(_ kind: ChecksumKind?) {
        guard let kind else { return }
        self.element("ChecksumAlgorithm", kind.algorithm.name)
        self.element("ChecksumType", kind.type.rawValue)
    }
}
