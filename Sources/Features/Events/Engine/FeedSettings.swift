import ObjectStore
package import StoreModel

/// Settings of the delivery of events, with defaults for production.
package struct FeedSettings: Sendable {
    /// The webhooks that environment variables define on this node; they override stored webhooks of the same name.
    package var fixedWebhooks: [String: WebhookRecord] = [:]
    /// How long other nodes wait before they take over an event from the node that delivers it; a delivery times out
    /// earlier.
    package var takeoverDelay = Duration.seconds(15)
    /// The pause between two scans of the local outboxes.
    package var scanInterval = Duration.seconds(3)
    /// How long a node waits before it intervenes to make room in a key's outbox of events that is at least half full.
    ///
    /// If the events have been untouched for this long, the node starts delivering them itself. If the outbox blocks
    /// writes and the receiver has been silent for at least this long, the events become dead letters.
    package var patience = Duration.seconds(2)

    package init() {}
}
