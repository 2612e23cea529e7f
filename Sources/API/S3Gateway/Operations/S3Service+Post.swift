import HTTPServer
import NIOCore
import NIOHTTP1
import ObjectStore
import S3Protocol
import StoreModel

extension S3Service {
    /// Maximum bytes of a form besides its file.
    private static let formBytes: UInt64 = 1 << 20

    /// Stores the file of a POST form.
    ///
    /// Sender and authorization follow from the form's fields: after these it is handled as a PutObject.
    func postObject(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let reader = try Self.reader(of: request)
        let (fields, filename) = try await self.forms.pending(request.exchange) { () throws(S3Error) in
            try await reader.fields()
        }
        let form = try PostForm(fields, filename: filename)
        request.record.recordContentBegin()
        request.record.update {
            $0.key = form.key.description
            $0.isShort = true
        }
        let sender = try await self.authenticator.authenticate(form: fields, at: request.now)
        if case .user(let verified, _) = sender {
            request.record.update { $0.accessKey = verified.accessKey }
            let policy = try PostPolicy(parsing: fields.first("policy") ?? "")
            await reader.require(try policy.check(form.fields, bucket: request.bucket, at: request.now))
        }
        let posted = GatewayRequest(
            method: request.method,
            target: request.target,
            headers: try form.headers(of: request),
            resource: .object(request.bucket, form.key),
            sender: sender,
            exchange: request.exchange,
            record: request.record,
            permissions: request.permissions,
            received: request.received,
            region: request.region,
            isForm: true
        )
        let summary = try await self.putFile(
            reader,
            request: try await posted.permissions.authorize(posted, as: .putObject)
        )
        return self.response(form.success, request: posted, summary: summary)
    }

    private static func reader(of request: GatewayRequest) throws(S3Error) -> FormReader {
        guard request.sender.user == nil else {
            throw .invalidArgument(
                "Only one auth mechanism allowed; a form has its signature in its fields",
                "Authorization",
                request.headers.first("authorization") ?? ""
            )
        }
        let type = request.headers.first("content-type") ?? ""
        let kind = type.lowercased().utf8.prefix { $0 != UInt8(ascii: ";") }.filter { $0 != 0x20 }
        guard kind.elementsEqual("multipart/form-data".utf8) else {
            throw .preconditionFailed("Bucket POST must be of the enclosure-type multipart/form-data")
        }
        let raw = try CheckedBody(
            request.exchange.body,
            BodyChecks(request.headers),
            headers: request.headers,
            sender: request.sender,
            bytesMax: Limit.objectBytes + Self.formBytes,
            // Only the bytes of the file are recorded.
            record: RequestRecord(request.record.time)
        )
        return try FormReader(raw, contentType: type)
    }

    private func putFile(_ reader: FormReader, request: GatewayRequest) async throws(S3Error) -> ObjectSummary {
        let headers = request.headers
        try RefusedHeaders.check(headers, of: .putObject, isForm: true)
        let condition = try TargetCondition(headers)
        let checks = try BodyChecks.ofObject(headers)
        let body = CheckedBody(file: reader, checks, of: request)
        return try await request.eventSender.acting { () throws(S3Error) in
            try await self.objects.put(body, condition, request)
        }
    }

    private func response(
        _ success: PostForm.Success,
        request: GatewayRequest,
        summary: ObjectSummary
    ) -> GatewayResponse {
        let key = PercentEncoding.encode(request.object.key.bytes)
        var headers = ResponseHeaders(ofNew: summary)
        headers.addEncryption(summary.encryption, in: self.objects.store, for: request)
        if case .redirect(let url) = success {
            let query = "bucket=\(request.bucket)&key=\(key)&etag=%22\(summary.etag)%22"
            headers.add(name: "Location", value: Self.url(url, adding: query))
            return .empty(.seeOther, headers: headers)
        }
        var path = PercentEncoding.encode(request.target.path, escapingSlash: false)
        if !path.hasSuffix("/") { path += "/" }
        path += key
        let location = request.url(of: path)
        headers.add(name: "Location", value: location)
        switch success {
        case .status(201):
            let document = XMLWriter.document("PostResponse", namespace: nil) { writer in
                writer.element("Location", location)
                writer.element("Bucket", request.bucket.text)
                writer.element("Key", request.object.key.description)
                writer.element("ETag", "\"\(summary.etag)\"")
            }
            headers.add(name: "Content-Type", value: "application/xml")
            return .whole(HTTPResponse(.created, headers: headers, body: .bytes(ByteBuffer(bytes: document))))
        case .status(200): return .empty(.ok, headers: headers)
        default: return .empty(.noContent, headers: headers)
        }
    }

    /// Adds to the query of a URL; characters that URLs cannot have are encoded.
    private static func url(_ url: String, adding query: String) -> String {
        let encoded = url.utf8.map { byte in
            (0x21...0x7E).contains(byte) ? String(UnicodeScalar(byte)) : PercentEncoding.encode([byte])
        }.joined()
        let parts = encoded.split(separator: "#", maxSplits: 1, omittingEmptySubsequences: false)
        let base = parts[0].contains("?") ? "\(parts[0])&\(query)" : "\(parts[0])?\(query)"
        return parts.count == 2 ? "\(base)#\(parts[1])" : base
    }
}
