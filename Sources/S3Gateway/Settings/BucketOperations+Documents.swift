import HTTPServer
import NIOCore
import NIOHTTP1
import ObjectStore
import S3Protocol
import StoreModel

/// Bucket settings that clients write and read as documents.
enum BucketDocuments {
    private static let kinds: [String: BucketDocument.Kind] = [
        "cors": .cors, "lifecycle": .lifecycle, "ownershipControls": .ownershipControls,
        "policy": .policy, "publicAccessBlock": .publicAccessBlock, "tagging": .tagging,
    ]

    /// The kind of document that a subresource selects.
    static func kind(of subresource: String) -> BucketDocument.Kind? { Self.kinds[subresource] }

    /// Validates a document; returns its stored form.
    static func kept(
        _ kind: BucketDocument.Kind,
        _ body: [UInt8],
        _ headers: [HeaderField],
        of bucket: BucketSummary
    ) throws(S3Error) -> [UInt8] {
        switch kind {
        case .cors: return try CORSRules(parsing: body).document
        case .ownershipControls:
            let ownership = try ObjectOwnership(parsing: body)
            if ownership == .enforced, !bucket.settings.access.grants.isEmpty {
                throw S3Error(.invalidBucketAclWithObjectOwnership)
            }
            return Array(ownership.rawValue.utf8)
        case .policy:
            let policy = try BucketPolicy(parsing: body, bucket: bucket.name.text)
            if policy.isPublic, PublicAccessBlock(of: bucket.settings).blocksPublicPolicy {
                throw S3Error(.accessDenied)
            }
            return body
        case .publicAccessBlock: return try PublicAccessBlock(parsing: body).document
        case .tagging:
            return TagSet.document(try TagSet.read(document: body, of: .bucket))
        case .lifecycle: return try LifecycleDocument.read(body, headers).encoded
        }
    }

    /// Whether a stored document is equivalent to none: an empty set of tags.
    static func isNothing(_ kind: BucketDocument.Kind, _ kept: [UInt8]) -> Bool {
        kind == .tagging && kept == TagSet.document([])
    }

    /// The response to a read of a stored document.
    static func response(_ kind: BucketDocument.Kind, _ kept: [UInt8]) -> GatewayResponse {
        switch kind {
        case .policy:
            .whole(
                HTTPResponse(
                    .ok,
                    headers: ["Content-Type": "application/json"],
                    body: .bytes(ByteBuffer(bytes: kept))
                )
            )
        case .ownershipControls:
            .xml(
                (ObjectOwnership(rawValue: String(decoding: kept, as: UTF8.self)) ?? .writer)
                    .document
            )
        case .lifecycle: Self.lifecycle(kept)
        default: .xml(kept)
        }
    }

    private static func lifecycle(_ kept: [UInt8]) -> GatewayResponse {
        // Validated when it was stored: decoding does not fail.
        let rules = (try? LifecycleRules(decoding: kept)) ?? LifecycleRules([])
        return .xml(
            LifecycleDocument.document(rules),
            headers: LifecycleDocument.headers(rules)
        )
    }

    /// Headers of the response to a write.
    static func headers(afterSetting kind: BucketDocument.Kind, _ kept: [UInt8]) -> ResponseHeaders
    {
        guard kind == .lifecycle, let rules = try? LifecycleRules(decoding: kept) else {
            return [:]
        }
        return LifecycleDocument.headers(rules)
    }

    /// Longest document, in bytes.
    static func bytesMax(_ kind: BucketDocument.Kind) -> Int {
        switch kind {
        case .policy: BucketPolicy.bytesMax
        case .lifecycle: LifecycleDocument.bytesMax
        default: Limit.bucketDocumentBytes
        }
    }

    static func status(afterSetting kind: BucketDocument.Kind) -> HTTPResponseStatus {
        kind == .policy || kind == .tagging ? .noContent : .ok
    }
}

extension BucketOperations {
    func setBucketConfiguration(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse
    {
        guard let kind = request.bucketDocument else {
            preconditionFailure("The request selects no document.")
        }
        let body = try await request.wholeBody(bytesMax: BucketDocuments.bytesMax(kind))
        let kept = try BucketDocuments.kept(
            kind,
            body,
            request.headers,
            of: try await self.bucket(request)
        )
        guard kept.count <= Limit.bucketDocumentBytes else {
            throw .tooLong(bytesMax: Limit.bucketDocumentBytes)
        }
        try await self.set(kind, kept, request)
        return .empty(
            BucketDocuments.status(afterSetting: kind),
            headers: BucketDocuments.headers(afterSetting: kind, kept)
        )
    }

    func deleteBucketConfiguration(_ request: GatewayRequest) async throws(S3Error)
        -> GatewayResponse
    {
        guard let kind = request.bucketDocument else {
            preconditionFailure("The request selects no document.")
        }
        try await self.set(kind, nil, request)
        return .empty(.noContent)
    }

    private func set(
        _ kind: BucketDocument.Kind,
        _ bytes: [UInt8]?,
        _ request: GatewayRequest
    ) async throws(S3Error) {
        try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            try await self.store.set(.document(kind, bytes), of: request.bucket)
        }
    }

    /// Responds whether the bucket is public, by its ACL or its policy.
    func policyStatus(_ bucket: BucketSummary) -> GatewayResponse {
        let settings = bucket.settings
        let policy = settings[.policy].map {
            BucketPolicy(stored: $0, bucket: bucket.name.text)
        }
        let block = PublicAccessBlock(of: settings)
        let isPublic =
            settings.access.isPublic && !block.ignoresPublicAcls
            || policy?.isPublic == true && !block.restrictsPublicBuckets
        let document = XMLWriter.document("PolicyStatus") { writer in
            writer.element("IsPublic", isPublic ? "true" : "false")
        }
        return .xml(document)
    }
}

extension GatewayRequest {
    /// The kind of document that the request reads or writes.
    var bucketDocument: BucketDocument.Kind? {
        self.target.query.lazy.compactMap { BucketDocuments.kind(of: $0.name) }.first
    }
}
