import NIOHTTP1
import ObjectStore
import S3Protocol
import StoreModel

// swift-format-ignore
/// Operations of object lock: docs/operate/object-lock.md.
extension S3Operation {
    static let ofLocks: [S3Operation] = [
        .getLockConfiguration, .putLockConfiguration, .getObjectRetention, .putObjectRetention,
        .getObjectLegalHold, .putObjectLegalHold,
    ]

    static let getLockConfiguration = S3Operation.reading(
        "object-lock", as: "BucketObjectLockConfiguration",
        missing: .objectLockConfigurationNotFound
    ) { _, bucket in
        bucket.settings.objectLock.map { .xml(LockDocument.write($0)) }
    }

    static let putLockConfiguration = S3Operation(
        "PutBucketConfiguration", route: .bucket(.PUT, "object-lock"),
        action: "s3:PutBucketObjectLockConfiguration", authority: .bucketOwner, effect: .none
    ) { gateway, request, _ throws(S3Error) in
        let body = try await request.wholeBody(bytesMax: LockDocument.bytesMax)
        let stored = try LockDocument.configuration(in: body).encoded
        try await gateway.buckets.setDocument(.objectLock, to: stored, for: request)
        return .empty(.ok)
    }

    static let getObjectRetention = S3Operation(
        "GetObjectRetention", route: .object(.GET, "retention"), action: "s3:GetObjectRetention",
        versionAction: "s3:GetObjectRetention", authority: .bucketOwner, effect: .none,
        traits: [.refusesMarker]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.objects.showLock(request) { $0.retention.map(LockDocument.write) }
    }

    /// Policies decide by the retention in the body, so the handler authorizes the request.
    static let putObjectRetention = S3Operation(
        "PutObjectRetention", route: .object(.PUT, "retention"), action: "s3:PutObjectRetention",
        versionAction: "s3:PutObjectRetention", authority: .bucketOwner, effect: .none,
        traits: [.refusesMarker, .authorizedByHandler]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.objects.setRetention(request)
    }

    static let getObjectLegalHold = S3Operation(
        "GetObjectLegalHold", route: .object(.GET, "legal-hold"), action: "s3:GetObjectLegalHold",
        versionAction: "s3:GetObjectLegalHold", authority: .bucketOwner, effect: .none,
        traits: [.refusesMarker]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.objects.showLock(request) { $0.legalHold.map(LockDocument.write) }
    }

    /// Policies decide by the status in the body, so the handler authorizes the request.
    static let putObjectLegalHold = S3Operation(
        "PutObjectLegalHold", route: .object(.PUT, "legal-hold"), action: "s3:PutObjectLegalHold",
        versionAction: "s3:PutObjectLegalHold", authority: .bucketOwner, effect: .none,
        traits: [.refusesMarker, .authorizedByHandler]
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.objects.setLegalHold(request)
    }
}
