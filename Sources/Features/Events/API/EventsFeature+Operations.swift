import Events
import HTTPServer
import NIOHTTP1
import ObjectStore
import Runtime
package import S3Gateway
import S3Protocol
import StoreModel

/// The S3 operations that read and change the subscriptions of a bucket.
extension EventsFeature {
    package var operations: [S3Operation] {
        [
            self.putBucketNotification, self.listBucketWebhooks,
            .reading("notification", as: "BucketNotification") { _, bucket in
                try? .xml((bucket.settings.notificationRules() ?? NotificationRules([])).document)
            },
        ]
    }

    /// Lists the webhooks to which a bucket may subscribe, for the users who may change its subscriptions.
    private var listBucketWebhooks: S3Operation {
        S3Operation(
            "ListBucketWebhooks",
            route: .bucket(.GET, "triolet-webhooks"),
            action: "s3:PutBucketNotification",
            authority: .bucketOwner,
            effect: .none
        ) { gateway, request, _ throws(S3Error) in
            _ = try await gateway.buckets.bucket(request)
            let names = try await gateway.buckets.webhooks(in: self.feed.webhooks, for: request).names(
                allowing: request.bucket
            )
            return .xml(
                XMLWriter.document("Webhooks") { writer in
                    for name in names { writer.element("Name", name) }
                }
            )
        }
    }

    private var putBucketNotification: S3Operation {
        S3Operation(
            "PutBucketConfiguration",
            route: .bucket(.PUT, "notification"),
            action: "s3:PutBucketNotification",
            authority: .bucketOwner,
            effect: .none
        ) { gateway, request, _ throws(S3Error) in
            let body = try await request.wholeBody(bytesMax: Limit.bucketDocumentBytes)
            let webhooks = try await gateway.buckets.webhooks(in: self.feed.webhooks, for: request)
            let settings = try await gateway.buckets.bucket(request).settings
            let present = (try? settings.notificationRules())?.rules ?? []
            let rules = try NotificationRules(document: body, ofMinIO: webhooks.namesOfMinIO(besides: present))
            try webhooks.check(rules, replacing: present, in: request.bucket)
            try await gateway.buckets.setDocument(
                .notification,
                to: rules.rules.isEmpty ? nil : rules.encoded,
                for: request
            )
            return .empty(.ok)
        }
    }
}

extension BucketOperations {
    fileprivate func webhooks(in directory: WebhookDirectory, for request: GatewayRequest) async throws(S3Error)
        -> [String: WebhookRecord]
    {
        try await self.withS3Errors(request.subject) { () throws(ClusterError) in try await directory.read() }
    }
}

/// The cluster's webhooks, by their names.
extension [String: WebhookRecord] {
    fileprivate func names(allowing bucket: BucketName) -> [String] {
        self.sortedByName.filter { $0.value.allows(bucket) }.map(\.key)
    }

    /// The names of the webhooks that have MinIO's format; a deleted one keeps the format of the `present` rules.
    fileprivate func namesOfMinIO(besides present: [NotificationRule]) -> Set<String> {
        let deleted = present.filter { self[$0.webhook] == nil && $0.types.contains(.ofMinIO) }
        return Set(self.filter(\.value.isOfMinIO).keys).union(deleted.map(\.webhook))
    }

    /// Refuses a new subscription to a webhook that does not allow the bucket.
    ///
    /// An existing subscription may stay, so that its undelivered events are kept.
    fileprivate func check(_ rules: NotificationRules, replacing present: [NotificationRule], in bucket: BucketName)
        throws(S3Error)
    {
        let allowed = self.names(allowing: bucket)
        let accepted = Set(allowed + present.map(\.webhook))
        guard let refused = rules.rules.first(where: { !accepted.contains($0.webhook) }) else { return }
        let valid = allowed.isEmpty ? "none" : allowed.map(NotificationRule.arn).joined(separator: ", ")
        throw .invalidArgument(
            "An administrator has allowed no such webhook for this bucket (allowed: \(valid)).",
            "ARN",
            refused.arn
        )
    }
}
