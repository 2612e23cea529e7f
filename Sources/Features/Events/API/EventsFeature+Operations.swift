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
            let names = try await gateway.buckets.allowedWebhooks(among: self.feed.webhooks, for: request)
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
            let rules = try NotificationRules(
                document: body,
                ofMinIO: try await gateway.buckets.webhooksOfMinIO(among: self.feed.webhooks, for: request)
            )
            try await gateway.buckets.checkWebhooks(of: rules, among: self.feed.webhooks, for: request)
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
    fileprivate func allowedWebhooks(among webhooks: WebhookDirectory, for request: GatewayRequest)
        async throws(S3Error) -> [String]
    {
        try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            try await webhooks.read().sortedByName.filter { $0.value.allows(request.bucket) }.map(\.key)
        }
    }

    /// The names of the webhooks that have MinIO's format; a deleted one keeps the format of the bucket's rules.
    fileprivate func webhooksOfMinIO(among webhooks: WebhookDirectory, for request: GatewayRequest)
        async throws(S3Error) -> Set<String>
    {
        let present = try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            try await webhooks.read()
        }
        let settings = try await self.bucket(request).settings
        let rules = (try? settings.notificationRules())?.rules ?? []
        let deleted = rules.filter { present[$0.webhook] == nil && $0.types.contains(.ofMinIO) }
        return Set(present.filter(\.value.isOfMinIO).keys).union(deleted.map(\.webhook))
    }

    /// Refuses a new subscription to a webhook that does not allow the bucket.
    ///
    /// An existing subscription may stay, so that its undelivered events are kept.
    fileprivate func checkWebhooks(
        of rules: NotificationRules,
        among webhooks: WebhookDirectory,
        for request: GatewayRequest
    ) async throws(S3Error) {
        let settings = try await self.bucket(request).settings
        let present = (try? settings.notificationRules())?.webhooks ?? []
        let added = rules.rules.filter { !present.contains($0.webhook) }
        guard !added.isEmpty else { return }
        let allowed = try await self.allowedWebhooks(among: webhooks, for: request)
        guard let refused = added.first(where: { !allowed.contains($0.webhook) }) else { return }
        let valid = allowed.isEmpty ? "none" : allowed.map(NotificationRule.arn).joined(separator: ", ")
        throw .invalidArgument(
            "An administrator has allowed no such webhook for this bucket (allowed: \(valid)).",
            "ARN",
            refused.arn
        )
    }
}
