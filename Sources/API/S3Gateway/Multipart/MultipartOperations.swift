import HTTPServer
import NIOHTTP1
import ObjectStore
import Runtime
import S3Protocol
import StoreModel

/// Operations on multipart uploads and their parts.
final class MultipartOperations: StoreClient {
    let store: any ObjectStore
    let settings: S3Settings
    let credentials: any Credentials
    let accessControl: AccessControl
    let threads: any ThreadPool

    init(
        store: any ObjectStore,
        settings: S3Settings,
        credentials: any Credentials,
        accessControl: AccessControl,
        threads: any ThreadPool
    ) {
        self.store = store
        self.settings = settings
        self.credentials = credentials
        self.accessControl = accessControl
        self.threads = threads
    }

    func createUpload(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        var create = CreateUploadRequest(
            name: request.object,
            attributes: try await self.accessControl.newObjectAttributes(request),
            checksum: try ChecksumKind(request.headers)
        )
        create.token = request.invocationID
        create.encryption = try request.newEncryption(self.settings)
        let upload = try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            try await self.store.createUpload(create)
        }
        var responseHeaders: ResponseHeaders = [:]
        responseHeaders.addAbort(upload.abort)
        responseHeaders.addEncryption(upload.encryption, in: self.store, for: request)
        if let checksum = upload.checksum {
            responseHeaders.add(name: "x-amz-checksum-algorithm", value: checksum.algorithm.name)
            responseHeaders.add(name: ChecksumType.header, value: checksum.type.rawValue)
        }
        let document = XMLWriter.document("InitiateMultipartUploadResult") { writer in
            writer.element("Bucket", request.bucket.text)
            writer.element("Key", request.object.key.description)
            writer.element("UploadId", upload.id.description)
        }
        return .xml(document, headers: responseHeaders)
    }

    func abortUpload(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let name = "x-amz-if-match-initiated-time"
        guard request.headers.first(name) == nil else {
            throw .notImplemented("The header \(name)")
        }
        let upload = try request.upload()
        try await self.checkInitiator(of: upload, request, for: .abortMultipartUpload)
        try await self.withS3Errors(request.uploadSubject) { () throws(ClusterError) in
            try await self.store.abortUpload(upload)
        }
        return .empty(.noContent)
    }

    /// Throws if only the bucket's ACL allows a request, and the upload is that of another user.
    ///
    /// Source: S3 User Guide, "Multipart upload API and permissions".
    func checkInitiator(of upload: UploadName, _ request: GatewayRequest, for operation: S3Operation)
        async throws(S3Error)
    {
        guard request.access?.isWritableByACL(for: request.sender.user) == true else { return }
        let action = Authorizer.Action(name: operation.action(hasVersion: false), authority: .bucketOwner)
        let context = request.authorization.context
        guard (try? request.authorize(action, key: request.resource.key, context: context)) == nil,
            try await self.upload(upload, request).owner != request.sender.recordID
        else { return }
        throw S3Error(.accessDenied)
    }

    func listUploads(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let query = try UploadsQuery(request.target)
        let page = try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            try await self.store.listUploads(
                ListUploadsRequest(
                    bucket: request.authorizedBucket,
                    prefix: query.parameters.prefix,
                    delimiter: query.parameters.delimiter,
                    after: query.after,
                    limit: query.limit
                )
            )
        }
        let users = await self.credentials.users()
        let document = XMLWriter.document("ListMultipartUploadsResult") { writer in
            writer.element("Bucket", request.bucket.text)
            query.writeCommon(page, into: &writer)
            query.writeEntries(page, owner: users.owner, into: &writer)
        }
        return .xml(document)
    }
}

/// The parameters of ListMultipartUploads.
private struct UploadsQuery {
    let parameters: ListParameters
    /// The response repeats the prefix only if the request has one, as in S3.
    private let isPrefixGiven: Bool
    let keyMarker: String
    /// Ignored without a ``keyMarker``.
    let uploadMarker: String
    let after: ListUploadsRequest.Marker?
    let limit: Int

    init(_ target: RequestTarget) throws(S3Error) {
        self.isPrefixGiven = target["prefix"] != nil
        self.parameters = try ListParameters(target)
        let most = Limit.listEntries
        let count = try UploadParameters.count("max-uploads", target["max-uploads"], absent: most)
        self.limit = min(count, most)
        self.keyMarker = target["key-marker"] ?? ""
        self.uploadMarker = self.keyMarker.isEmpty ? "" : target["upload-id-marker"] ?? ""
        guard !self.keyMarker.isEmpty else {
            self.after = nil
            return
        }
        let upload = UploadID(self.uploadMarker)
        guard upload != nil || self.uploadMarker.isEmpty else {
            throw .invalidArgument("Invalid uploadId marker", "upload-id-marker", self.uploadMarker)
        }
        let marker = Array(self.keyMarker.utf8)
        let start = self.parameters.start(marker)
        self.after = .init(start, upload: start == marker ? upload : nil)
    }

    func writeCommon(_ page: UploadPage, into writer: inout XMLWriter) {
        writer.element("KeyMarker", self.parameters.shown(Array(self.keyMarker.utf8)))
        writer.element("UploadIdMarker", self.uploadMarker)
        let (key, upload) = self.next(after: page)
        writer.element("NextKeyMarker", self.parameters.shown(key))
        writer.element("NextUploadIdMarker", upload?.description ?? "")
        if self.isPrefixGiven {
            writer.element("Prefix", self.parameters.shown(self.parameters.prefix))
        }
        writer.element("Delimiter", ifPresent: self.parameters.delimiter.map(self.parameters.shown))
        writer.element("EncodingType", ifPresent: self.parameters.names.type)
        writer.element("MaxUploads", String(self.limit))
        writer.element("IsTruncated", page.next == nil ? "false" : "true")
    }

    /// The marker of the next page; on the last page the last upload, as in S3.
    private func next(after page: UploadPage) -> (key: [UInt8], upload: UploadID?) {
        let uploads = page.entries.compactMap { entry -> (key: [UInt8], upload: UploadID)? in
            if case .upload(let key, let upload) = entry { (key.bytes, upload.id) } else { nil }
        }
        guard let next = page.next else { return (uploads.last?.key ?? [], uploads.last?.upload) }
        let key = self.parameters.marker(after: next.name)
        // The last upload of a key is named, too: clients pass the marker on unchanged.
        return (key, next.upload ?? uploads.last.flatMap { $0.key == key ? $0.upload : nil })
    }

    func writeEntries(_ page: UploadPage, owner: (String) -> S3User, into writer: inout XMLWriter) {
        for case .upload(let key, let upload) in page.entries {
            writer.element("Upload") { writer in
                writer.element("Key", self.parameters.shown(key.bytes))
                writer.element("UploadId", upload.id.description)
                writer.owner(owner(upload.owner), as: "Initiator")
                writer.owner(owner(upload.owner))
                writer.element("StorageClass", upload.storageClass.rawValue)
                writer.element("Initiated", upload.initiated.calendarTime.iso8601)
                writer.checksumKind(upload.checksum)
            }
        }
        for case .commonPrefix(let prefix) in page.entries {
            writer.element("CommonPrefixes") {
                $0.element("Prefix", self.parameters.shown(prefix))
            }
        }
    }
}
