import Encryption
import Logging
import MetadataClient
package import ObjectStore
import Register
import Runtime
package import StoreModel
import Synchronization

/// The webhooks of the cluster, and a cache of the channels to their receivers.
package final class WebhookDirectory: Sendable {
    /// The longest time for which webhooks are cached, so that a node which has missed the announcement of a change
    /// still learns of it.
    private static let ageMax = Duration.seconds(5)

    private struct Cache {
        var channels: [String: WebhookChannel] = [:]
        var read: MonotonicInstant?
        var changed = MonotonicInstant.zero
    }

    private let metadata: MetadataClient
    package let connector: WebhookConnector?
    package let settings: FeedSettings
    private let logger: Logger
    private let cache = Mutex(Cache())
    private let refreshes = SingleFlight<Bool>()
    /// The channel that is used for a deleted webhook; every delivery through it fails.
    private let closed: WebhookChannel

    init(metadata: MetadataClient, connector: WebhookConnector?, settings: FeedSettings, logger: Logger) {
        self.metadata = metadata
        self.connector = connector
        self.settings = settings
        self.logger = logger
        self.closed = WebhookChannel(
            "",
            record: WebhookRecord(url: "", buckets: []),
            sink: nil,
            time: metadata.environment.time,
            logger: logger
        )
    }

    private var now: MonotonicInstant { self.metadata.environment.time.now }

    /// All webhooks with their secrets in clear text, as they were at some instant during the call.
    package func read() async throws(ClusterError) -> [String: WebhookRecord] {
        try await self.metadata.hasOlderMember() ? self.settings.fixedWebhooks : self.readRegister()
    }

    private func readRegister() async throws(ClusterError) -> [String: WebhookRecord] {
        try await self.metadata.servers().webhooks.merging(self.settings.fixedWebhooks) { _, fixed in fixed }
    }

    /// Makes the next delivery read the webhooks again.
    package func invalidate() { self.cache.withLock { $0.changed = self.now } }

    /// - Throws: `quorumUnavailable` if the webhooks cannot be read.
    func channel(of subscription: Subscription) async throws(ClusterError) -> WebhookChannel {
        // The loop runs twice, because a refresh that is already in progress may have begun before the last change.
        for _ in 0..<2 where !self.isValid {
            await self.refreshes.run(true) { await self.refresh() }
        }
        guard self.isValid else {
            throw ClusterError(.quorumUnavailable, "the webhooks cannot be read")
        }
        return self.cache.withLock { $0.channels[subscription.webhook] } ?? self.closed
    }

    private var isValid: Bool {
        self.cache.withLock { cache in
            cache.read.map { $0 >= cache.changed && self.now.elapsed(since: $0) < Self.ageMax } ?? false
        }
    }

    private func refresh() async {
        let began = self.now
        // This code runs only when a subscription exists, which proves that no member runs release 0.2.0.
        guard let records = try? await self.readRegister() else { return }
        var channels = self.cache.withLock { $0.channels }.filter {
            records[$0.key] == $0.value.record
        }
        for (name, record) in records.sortedByName where channels[name] == nil {
            // The connector does not fail here: it has accepted the same webhook before that webhook was stored.
            let sink = try? self.connector?(record)
            channels[name] = WebhookChannel(
                name,
                record: record,
                sink: sink,
                time: self.metadata.environment.time,
                logger: self.logger
            )
        }
        self.cache.withLock { cache in
            cache.channels = channels
            cache.read = began
        }
    }
}
