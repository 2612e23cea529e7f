import AccessPolicy
import HTTPServer
import NIOCore
import NIOHTTP1
package import ObjectStore
package import S3Protocol
package import StoreModel

/// A setting of buckets that clients put, get and delete as one document.
///
/// Recipe: CONTRIBUTING.md, "A bucket document".
package struct BucketDocumentType: Sendable {
    package static let all: [BucketDocumentType] = [
        .cors, .lifecycle, .ownershipControls, .policy, .publicAccessBlock, .tagging,
    ]

    /// The number under which the bucket's record stores the document.
    package let kind: BucketDocument.Kind
    /// The query parameter that selects the document.
    package let subresource: String
    /// What follows `s3:Get` and `s3:Put` in the actions of policies.
    let policyName: String
    /// The action of a deletion; nil if it is that of a put.
    var deleteAction: String?
    /// The longest body of a put, in bytes.
    var bytesMax = Limit.bucketDocumentBytes
    /// The error of a get if the bucket has no such document.
    let missing: S3Error.Code
    /// Validates the body of a put to a bucket, and returns the form to be stored.
    package let parse: @Sendable (_ body: [UInt8], _ headers: [HeaderField], BucketSummary) throws(S3Error) -> [UInt8]
    /// Refuses the stored form of a new document that this gateway could not enforce.
    var check: @Sendable ([UInt8], BucketSummary, S3Service) async throws(S3Error) -> Void = { _, _, _ in }
    /// The response to a get, from the stored form; nil if the document is equivalent to none.
    var response: @Sendable ([UInt8]) -> GatewayResponse? = { .xml($0) }
    /// The response to a put, from the stored form.
    var confirmation: @Sendable ([UInt8]) -> GatewayResponse = { _ in .empty(.ok) }

    /// The get, the put and the deletion of the document.
    package var operations: [S3Operation] {
        let get = S3Operation.reading(self.subresource, as: self.policyName, missing: self.missing) { _, bucket in
            bucket.settings[self.kind].flatMap(self.response)
        }
        let put = S3Operation(
            "PutBucketConfiguration",
            route: .bucket(.PUT, self.subresource),
            action: "s3:Put" + self.policyName,
            authority: .bucketOwner,
            effect: .none
        ) { gateway, request, _ throws(S3Error) in
            let body = try await request.wholeBody(bytesMax: self.bytesMax)
            let bucket = try await gateway.buckets.bucket(request)
            let stored = try self.parse(body, request.headers, bucket)
            if stored != bucket.settings[self.kind] { try await self.check(stored, bucket, gateway) }
            guard stored.count <= Limit.bucketDocumentBytes else {
                throw .tooLong(bytesMax: Limit.bucketDocumentBytes)
            }
            try await gateway.buckets.setDocument(self.kind, to: stored, for: request)
            return self.confirmation(stored)
        }
        let delete = S3Operation(
            "DeleteBucketConfiguration",
            route: .bucket(.DELETE, self.subresource),
            action: self.deleteAction ?? "s3:Put" + self.policyName,
            authority: .bucketOwner,
            effect: .none
        ) { gateway, request, _ throws(S3Error) in
            try await gateway.buckets.setDocument(self.kind, to: nil, for: request)
            return .empty(.noContent)
        }
        return [get, put, delete]
    }
}

extension BucketDocumentType {
    /// Describes an XML document of a feature, which adds ``operations`` to its own.
    ///
    /// `parse` validates the body of a put, and returns the XML that is stored and answers a get.
    package static func xml(
        _ kind: BucketDocument.Kind,
        subresource: String,
        policyName: String,
        missing: S3Error.Code,
        parse: @escaping @Sendable ([UInt8]) throws(S3Error) -> [UInt8]
    ) -> Self {
        Self(
            kind: kind,
            subresource: subresource,
            policyName: policyName,
            deleteAction: "s3:Delete" + policyName,
            missing: missing,
            parse: { body, _, _ throws(S3Error) in try parse(body) }
        )
    }

    static let cors = Self(
        kind: .cors,
        subresource: "cors",
        policyName: "BucketCORS",
        missing: .noSuchCORSConfiguration,
        parse: { body, _, _ throws(S3Error) in try CORSRules(parsing: body).document }
    )

    static let lifecycle = Self(
        kind: .lifecycle,
        subresource: "lifecycle",
        policyName: "LifecycleConfiguration",
        bytesMax: LifecycleDocument.bytesMax,
        missing: .noSuchLifecycleConfiguration,
        parse: { body, headers, _ throws(S3Error) in
            try LifecycleDocument.read(body, headers).encoded
        },
        response: { stored in
            // The rules were validated when they were stored, so decoding does not fail.
            let rules = (try? LifecycleRules(decoding: stored)) ?? LifecycleRules([])
            return .xml(LifecycleDocument.document(rules), headers: LifecycleDocument.headers(rules))
        },
        confirmation: { stored in
            .empty(.ok, headers: (try? LifecycleRules(decoding: stored)).map(LifecycleDocument.headers) ?? [:])
        }
    )

    static let ownershipControls = Self(
        kind: .ownershipControls,
        subresource: "ownershipControls",
        policyName: "BucketOwnershipControls",
        missing: .ownershipControlsNotFound,
        parse: { body, _, bucket throws(S3Error) in
            let ownership = try ObjectOwnership(parsing: body)
            if ownership == .enforced, !bucket.settings.access.grants.isEmpty {
                throw S3Error(.invalidBucketAclWithObjectOwnership)
            }
            return Array(ownership.rawValue.utf8)
        },
        response: {
            .xml((ObjectOwnership(rawValue: String(decoding: $0, as: UTF8.self)) ?? .writer).document)
        }
    )

    package static let policy = Self(
        kind: .policy,
        subresource: "policy",
        policyName: "BucketPolicy",
        deleteAction: "s3:DeleteBucketPolicy",
        bytesMax: BucketPolicy.bytesMax,
        missing: .noSuchBucketPolicy,
        parse: { body, _, bucket throws(S3Error) in
            let policy = try BucketPolicy(parsing: body, bucket: bucket.name.text)
            if policy.isPublic, PublicAccessBlock(of: bucket.settings).blocksPublicPolicy {
                throw S3Error(.accessDenied)
            }
            return body
        },
        check: { stored, bucket, gateway throws(S3Error) in
            let policy = BucketPolicy(stored: stored, bucket: bucket.name.text)
            if let reason = policy.voidRestriction(hasTLS: gateway.settings.hasTLS) {
                throw S3Error(.malformedPolicy, reason)
            }
            try await gateway.accessControl.checkAccounts(of: policy.deniedUsers)
        },
        response: { stored in
            .whole(
                HTTPResponse(
                    .ok,
                    headers: ["Content-Type": "application/json"],
                    body: .bytes(ByteBuffer(bytes: stored))
                )
            )
        },
        confirmation: { _ in .empty(.noContent) }
    )

    static let publicAccessBlock = Self(
        kind: .publicAccessBlock,
        subresource: "publicAccessBlock",
        policyName: "BucketPublicAccessBlock",
        missing: .noSuchPublicAccessBlock,
        parse: { body, _, _ throws(S3Error) in try PublicAccessBlock(parsing: body).document }
    )

    static let tagging = Self(
        kind: .tagging,
        subresource: "tagging",
        policyName: "BucketTagging",
        missing: .noSuchTagSet,
        parse: { body, _, _ throws(S3Error) in
            TagSet.document(try TagSet.read(document: body, of: .bucket))
        },
        response: { $0 == TagSet.document([]) ? nil : .xml($0) },
        confirmation: { _ in .empty(.noContent) }
    )
}
