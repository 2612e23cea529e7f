import ObjectStore
package import StoreModel

/// Settings of the delivery of events, with defaults for production.
package struct FeedSettings: Sendable {
    /// The webhooks of this node's environment; they hide those of the cluster.
    package var fixedWebhooks: [String: WebhookRecord] = [:]
    /// How long an event is left to the node that has touched it; a delivery times out earlier.
    package var takeoverDelay = Duration.seconds(15)
    /// The pause between two surveys of the local outboxes.
    package var surveyInterval = Duration.seconds(3)
    /// How long a crowded outbox waits for a silent receiver, or for a silent dispatcher.
    package var patience = Duration.seconds(2)

    package init() {}
}
