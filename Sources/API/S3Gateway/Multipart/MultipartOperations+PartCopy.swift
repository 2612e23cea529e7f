import HTTPServer
import ObjectStore
import S3Protocol
import StoreModel

extension MultipartOperations {
    func uploadPartCopy(_ request: GatewayRequest, identity: ResponseIdentity) async throws(S3Error) -> GatewayResponse
    {
        let directives = try PartCopyDirectives(request.headers)
        request.record.update {
            $0.source = "\(directives.source.bucket)/\(directives.source.key)"
        }
        let number = try request.partNumber()
        let name = try request.upload()
        let upload = try await self.upload(name, request)
        var subject = request.uploadSubject
        subject.source = directives.source
        let authorization = try await SourceAuthorization(
            of: .uploadPartCopy,
            from: directives.source,
            request,
            self.accessControl
        )
        let copy = try self.partCopy(
            directives,
            request: request,
            number: number,
            upload: upload,
            authorization: authorization
        )
        request.onRenewal { renewed, _ throws(S3Error) in
            try await authorization.renew(for: renewed)
        }
        let keepAlive = KeepAliveResponse(self.store, self.settings, request, identity)
        return try await keepAlive.respond(root: "CopyPartResult", stopping: .withClient) {
            [subject] () async throws(S3Error) in
            let copied = try await self.copying(for: request, about: subject, as: authorization.reading) {
                () throws(ClusterError) in
                try await self.store.copyPart(copy)
            }
            request.record.update {
                $0.copyMode = copied.mode
                $0.chunksPulled = copied.chunksPulled
                $0.bytesMoved = copied.bytesMoved
                $0.bytesReferenced = copied.mode == .reference ? copied.part.size : 0
            }
            return self.content(copied, of: upload, request: request)
        }
    }

    private func partCopy(
        _ directives: PartCopyDirectives,
        request: GatewayRequest,
        number: PartNumber,
        upload: UploadSummary,
        authorization: SourceAuthorization
    ) throws(S3Error) -> CopyPartRequest {
        let sourceKey = try request.customerKey(self.settings, prefix: EncryptionHeaders.customerOfSource)

        let now = request.now
        var copy = CopyPartRequest(
            source: authorization.reading.scoped(authorization.name),
            upload: UploadName(request.object, upload.id),
            number: number,
            range: directives.range?.bytes,
            mode: directives.mode,
            sourceCheck: { summary throws(ClusterError) in
                do throws(S3Error) {
                    try authorization.check(summary)
                    try sourceKey.check(opens: summary.encryption)
                    try directives.check(summary, now: now)
                } catch {
                    throw ClusterError(.sourcePreconditionFailed, cause: error)
                }
            }
        )
        copy.records = upload.records
        copy.sourceVersion = directives.source.versionName
        copy.key = try request.customerKey(toWrite: upload, self.settings)
        copy.sourceKey = sourceKey
        copy.checksums = CopyChecksums(requiring: directives.computesChecksum ? upload.checksum?.algorithm : nil)
        return copy
    }

    private func content(
        _ copied: CopyPartResult,
        of upload: UploadSummary,
        request: GatewayRequest
    ) -> KeepAliveResponse.Content {
        var headers: ResponseHeaders = [
            "x-triolet-copy-mode": copied.mode.rawValue, "x-triolet-copy-bytes-moved": String(copied.bytesMoved),
        ]
        headers.addSourceVersion(copied.source.name)
        headers.addEncryption(upload.encryption, in: self.store, for: request)
        return KeepAliveResponse.Content(
            headers: headers,
            write: { writer in
                writer.element("LastModified", copied.part.modified.calendarTime.iso8601)
                writer.element("ETag", "\"\(copied.part.etag)\"")
                writer.checksums(copied.part.checksums(of: upload))
            }
        )
    }
}

/// The parsed headers of UploadPartCopy.
///
/// Source: S3 API Reference, "UploadPartCopy"; docs/reference/s3.md, "Multipart uploads".
struct PartCopyDirectives {
    let source: CopySource
    let range: CopySourceRange?
    let sourceConditions: ReadConditions
    let mode: CopyRequest.Mode

    /// Whether the bytes are read if the upload's checksum does not follow from stored ones.
    var computesChecksum: Bool { self.mode != .reference }

    init(_ headers: [HeaderField]) throws(S3Error) {
        self.source = try CopySource(headers)
        self.range = try headers.first(CopySourceRange.header).map { text throws(S3Error) in
            try CopySourceRange(parsing: text)
        }
        self.sourceConditions = ReadConditions(copying: headers)
        self.mode = try CopyRequest.Mode(headers)
    }

    func check(_ source: ObjectSummary, now: CalendarTime) throws(S3Error) {
        try self.sourceConditions.checkCopy(of: source, now: now)
        let bytes = try self.range?.resolved(size: source.size) ?? 0..<source.size
        guard bytes.upperBound - bytes.lowerBound <= Limit.partBytesMax else {
            throw CopyDirectives.tooLarge(Limit.partBytesMax, cure: "Copy it in several ranges.")
        }
    }
}
