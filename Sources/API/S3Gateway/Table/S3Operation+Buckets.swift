import NIOHTTP1
package import ObjectStore
package import S3Protocol
import StoreModel

// swift-format-ignore
/// Operations on buckets, apart from those of ``BucketDocumentType``.
extension S3Operation {
    static let ofBuckets: [S3Operation] =
        [
            .listObjectsV2, .listObjects, .listObjectVersions, .listBuckets, .createBucket,
            .headBucket, .deleteBucket, .getBucketLocation, .getBucketVersioning,
            .putBucketVersioning, .getBucketAcl, .putBucketAcl,
        ] + S3Operation.ofFixedSettings + S3Operation.ofAbsentSettings + S3Operation.ofEncryption


    package static let listObjectsV2 = S3Operation(
        "ListObjectsV2", route: .bucket(.GET, as: .listV2),
        parameters: [
            "list-type", "prefix", "delimiter", "max-keys", "encoding-type", "continuation-token",
            "start-after", "fetch-owner",
        ],
        action: "s3:ListBucket", authority: .bucket(.read), effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.buckets.listObjectsV2(request)
    }

    static let listObjects = S3Operation(
        "ListObjects", route: .bucket(.GET),
        parameters: ["prefix", "delimiter", "marker", "max-keys", "encoding-type"],
        action: "s3:ListBucket", authority: .bucket(.read), effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.buckets.listObjects(request)
    }

    package static let listObjectVersions = S3Operation(
        "ListObjectVersions", route: .bucket(.GET, "versions"),
        parameters: [
            "prefix", "delimiter", "key-marker", "version-id-marker", "max-keys", "encoding-type",
        ],
        action: "s3:ListBucketVersions", authority: .bucket(.read), effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.buckets.listObjectVersions(request)
    }

    static let listBuckets = S3Operation(
        "ListBuckets", route: Route(resource: .service, method: .GET),
        parameters: ["max-buckets", "continuation-token", "prefix", "bucket-region"],
        action: "s3:ListAllMyBuckets", authority: .authenticatedUsers, effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.buckets.listBuckets(request)
    }

    static let createBucket = S3Operation(
        "CreateBucket", route: .bucket(.PUT), action: "s3:CreateBucket",
        authority: .authenticatedUsers, effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.buckets.createBucket(request)
    }

    static let headBucket = S3Operation(
        "HeadBucket", route: .bucket(.HEAD), action: "s3:ListBucket", authority: .bucket(.read),
        effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.buckets.headBucket(request)
    }

    static let deleteBucket = S3Operation(
        "DeleteBucket", route: .bucket(.DELETE), action: "s3:DeleteBucket", authority: .bucketOwner,
        effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.buckets.deleteBucket(request)
    }

    static let getBucketLocation = S3Operation(
        "GetBucketLocation", route: .bucket(.GET, "location"), action: "s3:GetBucketLocation",
        authority: .bucket(.read), effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.buckets.bucketLocation(request)
    }

    static let getBucketVersioning = S3Operation(
        "GetBucketVersioning", route: .bucket(.GET, "versioning"), action: "s3:GetBucketVersioning",
        authority: .bucketOwner, effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.buckets.bucketVersioning(request)
    }

    static let putBucketVersioning = S3Operation(
        "PutBucketVersioning", route: .bucket(.PUT, "versioning"), action: "s3:PutBucketVersioning",
        authority: .bucketOwner, effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.buckets.setBucketVersioning(request)
    }

    static let getBucketAcl = S3Operation(
        "GetBucketAcl", route: .bucket(.GET, "acl"), action: "s3:GetBucketAcl",
        authority: .bucket(.readAccess), effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.accessControl.acl(request)
    }

    static let putBucketAcl = S3Operation(
        "PutBucketAcl", route: .bucket(.PUT, "acl"), action: "s3:PutBucketAcl",
        authority: .bucket(.writeAccess), effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.accessControl.setACL(request)
    }

    /// The CORS preflight request of a browser.
    static let preflight = S3Operation(
        "Preflight", route: .bucket(.OPTIONS), action: "s3:Preflight", authority: .allUsers,
        effect: .none
    ) { gateway, request, _ throws(S3Error) in
        try await gateway.buckets.preflight(request)
    }

    /// Reads of settings that clients cannot change; tools read all of them before anything else.
    private static let ofFixedSettings: [S3Operation] = [
        .reading("accelerate", as: "AccelerateConfiguration") { _, _ in
            .xml(XMLWriter.document("AccelerateConfiguration") { _ in })
        },
        .reading("logging", as: "BucketLogging") { _, _ in
            .xml(XMLWriter.document("BucketLoggingStatus") { _ in })
        },
        .reading("requestPayment", as: "BucketRequestPayment") { _, _ in
            .xml(
                XMLWriter.document("RequestPaymentConfiguration") {
                    $0.element("Payer", "BucketOwner")
                }
            )
        },
        .reading("policyStatus", as: "BucketPolicyStatus") { gateway, bucket in
            gateway.buckets.policyStatus(bucket)
        },
    ]

    /// The read of a bucket's setting, whose action is `s3:Get` and `policyName`.
    ///
    /// If `response` returns nil, the client gets the error `missing`.
    package static func reading(
        _ subresource: String,
        as policyName: String,
        missing: S3Error.Code = .internalError,
        response: @escaping @Sendable (S3Service, BucketSummary) -> GatewayResponse? = { _, _ in nil
        }
    ) -> S3Operation {
        S3Operation(
            "GetBucketConfiguration",
            route: .bucket(.GET, subresource),
            action: "s3:Get" + policyName,
            authority: .bucketOwner,
            effect: .none
        ) { gateway, request, _ throws(S3Error) in
            guard let response = response(gateway, try await gateway.buckets.bucket(request)) else {
                throw S3Error(missing, nil, [.init("BucketName", request.bucket.text)])
            }
            return response
        }
    }
}
