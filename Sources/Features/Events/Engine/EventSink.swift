package import ObjectStore
package import StoreModel

/// An event, with the bucket, key and rule that its message to the receiver names.
package struct EventMessage: Sendable {
    /// The id of the event, which stays the same when the event is delivered again.
    package let id: EventID
    package let bucket: BucketSummary
    package let key: ObjectKey
    package let event: ChangeEvent
    /// The id of the bucket's rule that asks for the event.
    package let rule: String

    package init(
        _ event: ChangeEvent,
        of key: ObjectKey,
        in bucket: BucketSummary,
        for subscription: SubscriptionID,
        rule: String
    ) {
        self.id = EventID(event.sequencer, of: key, for: subscription)
        self.bucket = bucket
        self.key = key
        self.event = event
        self.rule = rule
    }
}

/// The error of a delivery that the receiver has not confirmed.
///
/// The receiver may still have got the event.
package struct DeliveryFailure: Error, Hashable, CustomStringConvertible {
    package static let notAllowed = Self("the webhook was deleted, or no longer allows the bucket")

    /// The reason for operators; it contains no secret, and no text that the receiver has sent.
    package let description: String
    /// Whether the receiver has answered with an error status; such a receiver is up, and may accept other events.
    package let isRefusal: Bool

    package init(_ description: String, isRefusal: Bool = false) {
        self.description = description
        self.isRefusal = isRefusal
    }
}

/// The receiver of one webhook.
package protocol EventSink: Sendable {
    /// Returns once the receiver has confirmed the event, or throws within ten seconds.
    func deliver(_ message: EventMessage) async throws(DeliveryFailure)
}

/// Creates the sink of a webhook; it throws if the webhook's URL or CA certificates are invalid.
package typealias WebhookConnector = @Sendable (WebhookRecord) throws -> any EventSink
