import NIOHTTP1
import S3Protocol

/// Requests that switch off a feature which no bucket here has: they succeed, and change nothing.
///
/// Tools such as Terraform send them when they apply or remove a configuration.
extension S3Operation {
    static let ofAbsentSettings: [S3Operation] = [
        .switchingOff(
            "accelerate",
            action: "s3:PutAccelerateConfiguration",
            root: "AccelerateConfiguration",
            off: ["Status": "Suspended"]
        ),
        .switchingOff("logging", action: "s3:PutBucketLogging", root: "BucketLoggingStatus"),
        .switchingOff(
            "requestPayment",
            action: "s3:PutBucketRequestPayment",
            root: "RequestPaymentConfiguration",
            off: ["Payer": "BucketOwner"]
        ),
    ]

    /// The put of a document that is empty, or has only the elements `off`; any other gets 501.
    private static func switchingOff(
        _ subresource: String,
        action: String,
        root: String,
        off: [String: String] = [:]
    ) -> S3Operation {
        S3Operation(
            "PutBucketConfiguration",
            route: .bucket(.PUT, subresource),
            action: action,
            authority: .bucketOwner,
            effect: .none
        ) { gateway, request, _ throws(S3Error) in
            let document = try XMLNode(parsing: try await request.wholeBody(bytesMax: 64 << 10))
            try await gateway.buckets.checkBucket(request)
            guard document.name == root else { throw S3Error(.malformedXML) }
            guard document.children.allSatisfy({ off[$0.name] == $0.text }) else {
                throw Subresource.missing(.PUT, resource: request.resource, subresource: subresource)
            }
            return .empty(.ok)
        }
    }
}
