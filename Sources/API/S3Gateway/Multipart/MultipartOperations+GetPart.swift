import HTTPServer
import NIOCore
import NIOHTTP1
import ObjectStore
import S3Protocol
import StoreModel

extension MultipartOperations {
    /// Reads a part, or a range of it, of an open or completed upload.
    ///
    /// Source: S3 API Reference, "GetPart".
    func getPart(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let number = try request.partNumber()
        let name = try request.upload()
        let found: FoundPart
        do throws(S3Error) {
            found = try await self.withS3Errors(request.uploadSubject) { () throws(ClusterError) in
                try await self.store.openPart(number, of: name)
            }
        } catch {
            // Only users who may learn that the key is absent learn that of its upload.
            if error.code == .noSuchUpload { try request.checkMayList() }
            throw error
        }
        try request.check(found.whole)
        switch found.content {
        case .absent:
            throw S3Error(
                .noSuchPart,
                nil,
                [.init("UploadId", name.id.description), .init("PartNumber", number.description)]
            )
        case .unknown:
            throw S3Error(.invalidRequest, "The parts of this object are not known. Use GetObject instead.")
        case .part(let part):
            return try await self.response(part, of: found.whole, request: request)
        }
    }

    private func response(
        _ part: ReadablePart,
        of whole: FoundPart.Whole,
        request: GatewayRequest
    ) async throws(S3Error) -> GatewayResponse {
        let encryption =
            switch whole {
            case .upload(let upload): upload.encryption
            case .object(let object): object.encryption
            }
        let key = try request.customerKey(toRead: encryption, self.settings)
        let response = try PartResponse(part, of: whole, request.headers, at: request.now)
        var headers = response.headers
        headers.addEncryption(encryption, in: self.store, for: request)
        guard let range = response.range else { return .empty(.notModified, headers: headers) }
        let bytes = range.upperBound - range.lowerBound
        guard bytes > 0 else {
            headers.contentLength = 0
            return .empty(response.status, headers: headers)
        }
        let reader = part.read(range, key: key)
        // Reads the first bytes before the status is sent: a failure still has its own status.
        let first = try await self.withS3Errors(request.uploadSubject) { () throws(ClusterError) in
            try await reader.next()
        }
        request.onRenewal { renewed, _ throws(S3Error) in
            guard case .object(let object) = whole else { return try renewed.check(whole) }
            try await self.accessControl.checkStillReads(
                object,
                at: renewed.object,
                by: renewed.authorizeReading(object)
            )
        }
        let body = ObjectStream(first: first, rest: reader)
        return .stream(response.status, headers: headers, body, length: bytes)
    }
}

/// The head of the response to GetPart, and the byte range that follows it.
private struct PartResponse {
    /// 200, 206 or 304.
    let status: HTTPResponseStatus
    /// All but `Content-Length`.
    let headers: ResponseHeaders
    /// Offsets in the part; nil for 304.
    let range: Range<UInt64>?

    /// - Throws: `PreconditionFailed` and `InvalidRange`.
    init(
        _ part: ReadablePart,
        of whole: FoundPart.Whole,
        _ request: [HeaderField],
        at now: CalendarTime
    ) throws(S3Error) {
        var headers: ResponseHeaders = ["ETag": "\"\(part.etag)\"", "Accept-Ranges": "bytes"]
        headers.addState(of: whole)
        let modified = part.modified.calendarTime
        guard try request.needsContent(etag: part.etag, modified: modified, at: now) else {
            self.status = .notModified
            self.headers = headers
            self.range = nil
            return
        }
        let range = try request.range(of: part.size, etag: part.etag, modified: modified)
        if let range {
            headers.addContentRange(range, of: part.size)
        } else if request.wantsChecksums {
            headers.addChecksums(part.checksums, withType: false)
        }
        headers.add(name: "Content-Type", value: "binary/octet-stream")
        self.status = range == nil ? .ok : .partialContent
        self.headers = headers
        self.range = range ?? 0..<part.size
    }
}

extension ResponseHeaders {
    /// Adds the state of the upload, and the version and storage class.
    fileprivate mutating func addState(of whole: FoundPart.Whole) {
        let storageClass: StorageClass
        switch whole {
        case .upload(let upload):
            self.add(name: "x-amz-multipart-upload-status", value: "IN_PROGRESS")
            storageClass = upload.storageClass
        case .object(let object):
            self.add(name: "x-amz-multipart-upload-status", value: "COMPLETED")
            self.addVersion(object.name)
            storageClass = object.storageClass
        }
        if storageClass != .standard {
            self.add(name: "x-amz-storage-class", value: storageClass.rawValue)
        }
    }
}

extension GatewayRequest {
    /// Throws unless the sender may read the parts of the upload or object.
    ///
    /// Parts of a completed upload are the object's content. Parts of an open upload can be read by its initiator, and
    /// by users with both actions in a policy: the object's ACL takes effect only when the object exists.
    fileprivate func check(_ whole: FoundPart.Whole) throws(S3Error) {
        switch whole {
        case .object(let object):
            try self.authorizeReading(object).check(.read, on: object)
        case .upload(let upload):
            let keepsVersions = self.access?.bucket.settings.versioning != .never
            let read = keepsVersions ? "s3:GetObjectVersion" : "s3:GetObject"
            for action in [read, "s3:GetIncompleteUpload"] {
                try self.authorizeReading(action, version: nil).check(.read, on: upload.object)
            }
        }
    }

    /// Throws unless the sender may learn whether the key and its uploads exist.
    fileprivate func checkMayList() throws(S3Error) {
        guard try self.authorizeReading("s3:GetObject", version: nil).mayList else { throw S3Error(.accessDenied) }
    }

    fileprivate func authorizeReading(_ object: ObjectSummary) throws(S3Error) -> Authorization {
        let action = object.name == nil ? "s3:GetObject" : "s3:GetObjectVersion"
        return try self.authorizeReading(action, version: object.name)
    }

    private func authorizeReading(_ action: String, version: VersionName?) throws(S3Error) -> Authorization {
        try self.authorize(
            .init(name: action, authority: .object(.read)),
            key: self.resource.key,
            context: try self.policyContext(version: version?.description)
        )
    }
}

extension UploadSummary {
    /// The future object, for authorization: private to the initiator.
    fileprivate var object: ObjectSummary {
        ObjectSummary(privateTo: self.owner, tags: self.attributes.tags)
    }
}
