package import Logging
package import MetadataClient
package import Runtime

/// The change feed of a node: it delivers the events that writes leave in their records.
///
/// Problem: an event that is queued after its write is lost in a crash, and one that is queued before it may announce a
/// write that never happens. Idea: the transactional outbox. The event is part of the value that the write proposes,
/// and leaves that record only after a receiver has confirmed it.
///
///     write ─► outbox ─► FeedDispatcher ─► receiver ─► acknowledgement
///                 └► OutboxScanner ─┘   └─► DeadLetters ─┘
///
/// Invariant: while its subscription exists, each event of a chosen write is in the outbox, among the dead letters, or
/// confirmed. Source: docs/protocol/events.md.
package struct ChangeFeed: Sendable {
    package let webhooks: WebhookDirectory
    package let deadLetters: DeadLetters
    package let monitor: FeedMonitor
    private let dispatcher: FeedDispatcher

    /// Creates the components that deliver this node's events to webhooks.
    ///
    /// `connector` opens the connections to the webhooks' receivers. If it is nil, this node delivers no events and
    /// runs no background scans.
    package init(metadata: MetadataClient, connector: WebhookConnector?, settings: FeedSettings, logger: Logger) {
        self.webhooks = WebhookDirectory(metadata: metadata, connector: connector, settings: settings, logger: logger)
        self.monitor = FeedMonitor(time: metadata.environment.time)
        self.deadLetters = DeadLetters(metadata: metadata, webhooks: self.webhooks)
        self.dispatcher = FeedDispatcher(deadLetters: self.deadLetters, monitor: self.monitor, settings: settings)
        if connector != nil { metadata.writer.dispatcher = self.dispatcher }
    }

    package var workers: [any Worker] {
        guard self.webhooks.connector != nil else { return [] }
        return [OutboxScanner(self.dispatcher), DeadLetterScanner(dispatcher: self.dispatcher)]
    }

    /// Starts no further deliveries; those in flight are still acknowledged.
    package func stop() { self.dispatcher.stop() }
}
