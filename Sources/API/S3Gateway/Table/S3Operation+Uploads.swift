import NIOHTTP1
import S3Protocol
import StoreModel

// swift-format-ignore
/// Operations on multipart uploads.
extension S3Operation {
    static let ofUploads: [S3Operation] = [
        .createMultipartUpload, .uploadPart, .uploadPartCopy, .getPart, .completeMultipartUpload,
        .abortMultipartUpload, .listParts, .listMultipartUploads,
    ]

    static let createMultipartUpload = S3Operation(
        "CreateMultipartUpload", route: .object(.POST, "uploads"), action: "s3:PutObject",
        authority: .bucket(.write), effect: .preparesObject,
        traits: [.setsAccessAndTags]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.multipart.createUpload(request)
    }

    static let uploadPart = S3Operation(
        "UploadPart", route: .object(.PUT, "uploadId"), parameters: ["partNumber"],
        action: "s3:PutObject", authority: .bucket(.write), effect: .preparesObject,
        traits: [.short]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.multipart.uploadPart(request)
    }

    static let uploadPartCopy = S3Operation(
        "UploadPartCopy", route: .object(.PUT, "uploadId", as: .copy), parameters: ["partNumber"],
        action: "s3:PutObject", authority: .bucket(.write), effect: .preparesObject
    ) { gateway, request, identity throws(S3Error) in
        try await gateway.multipart.uploadPartCopy(request, identity: identity)
    }

    static let getPart = S3Operation(
        "GetPart", route: .object(.GET, "part"), parameters: ["uploadId", "partNumber"],
        action: "s3:GetObject", authority: .object(.read), effect: .none,
        traits: [.authorizedByHandler]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.multipart.getPart(request)
    }

    static let completeMultipartUpload = S3Operation(
        "CompleteMultipartUpload", route: .object(.POST, "uploadId"), action: "s3:PutObject",
        authority: .bucket(.write), effect: .createsObject
    ) { gateway, request, identity throws(S3Error) in
        try await gateway.multipart.completeUpload(request, identity: identity)
    }

    static let abortMultipartUpload = S3Operation(
        "AbortMultipartUpload", route: .object(.DELETE, "uploadId"),
        action: "s3:AbortMultipartUpload", authority: .bucket(.write), effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.multipart.abortUpload(request)
    }

    static let listParts = S3Operation(
        "ListParts", route: .object(.GET, "uploadId"),
        parameters: ["max-parts", "part-number-marker", "encoding-type"],
        action: "s3:ListMultipartUploadParts", authority: .bucket(.write), effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.multipart.listParts(request)
    }

    static let listMultipartUploads = S3Operation(
        "ListMultipartUploads", route: .bucket(.GET, "uploads"),
        parameters: [
            "prefix", "delimiter", "key-marker", "upload-id-marker", "max-uploads", "encoding-type",
        ],
        action: "s3:ListBucketMultipartUploads", authority: .bucket(.read), effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.multipart.listUploads(request)
    }
}
