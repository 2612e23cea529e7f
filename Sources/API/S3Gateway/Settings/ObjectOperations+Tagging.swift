import HTTPServer
import NIOHTTP1
import ObjectStore
import S3Protocol
import StoreModel

extension ObjectOperations {
    /// Longest Tagging document, in bytes: 50 tags with keys and values of four bytes per character.
    static let taggingBytesMax = 128 << 10

    func objectTagging(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let summary = try await self.openedObject(request, permission: .read).summary
        return .xml(TagSet.document(summary.tags), headers: Self.headers(summary))
    }

    /// Lists the annotations of an object, of which no object here has any.
    func annotations(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let summary = try await self.openedObject(request, permission: .read).summary
        let document = XMLWriter.document("ListObjectAnnotationsOutput") { writer in
            writer.element("Annotations") { _ in }
            writer.element("Bucket", request.bucket.text)
            writer.element("Key") { $0.text(request.object.key.bytes) }
            writer.element("AnnotationPrefix", ifPresent: request.target["annotation-prefix"].map(XMLWriter.printable))
            writer.element("AnnotationCount", "0")
        }
        var headers = ResponseHeaders()
        if let version = summary.name { headers.add(name: "x-amz-object-version-id", value: version.description) }
        return .xml(document, headers: headers)
    }

    func setObjectTagging(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let body = try await request.wholeBody(bytesMax: Self.taggingBytesMax)
        let tags = try TagSet.read(document: body, of: .object)
        var authorization = request.authorization
        authorization.set(requestTags: tags)
        let tagged = request.with(authorization, access: request.access)
        return .empty(.ok, headers: Self.headers(try await self.setTags(tags, request: tagged)))
    }

    func deleteObjectTagging(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        return .empty(.noContent, headers: Self.headers(try await self.setTags([], request: request)))
    }

    /// `MethodNotAllowed` if the newest version of the request's key is a delete marker.
    func refusalOfMarker(_ request: GatewayRequest) async -> S3Error? {
        let opened = await outcome { () throws(ClusterError) in
            try await self.store.open(request.object)
        }
        guard case .failure(let error) = opened, let marker = error.marker else { return nil }
        var refusal = ClusterError(.versionIsMarker)
        refusal.marker = marker
        return S3Error(refusal, about: request.subject)
    }

    /// The version that was read or changed.
    static func headers(_ summary: ObjectSummary) -> ResponseHeaders {
        var headers = ResponseHeaders()
        headers.addVersion(summary.name)
        return headers
    }

    private func setTags(_ tags: [Tag], request: GatewayRequest) async throws(S3Error) -> ObjectSummary {
        var opened: VersionID?
        if !Authorizer.isUnrestricted(request.sender.user) {
            let object = try await self.openedObject(request, permission: .write).summary
            try request.checkMayEdit(object)
            opened = object.version
        }
        let version = try request.version()
        return try await self.withS3Errors(request.subject) { [opened] () throws(ClusterError) in
            try await self.store.edit(request.object, version, .tags(tags), ifStill: opened)
        }
    }
}
