package import AdminCore
package import ArgumentParser
import Coordinator
package import Events

/// The S3 operations on the subscriptions of buckets, and the admin endpoints of webhooks and undelivered events.
///
/// Source: docs/reference/events.md.
package struct EventsFeature: FeatureAPI {
    package static var commands: [any ParsableCommand.Type] { [WebhookCommand.self] }

    package let feed: ChangeFeed
    let access: NodeAccess
    /// Requests the status of each member that responds.
    let statuses: @Sendable () async -> [EventStatus]

    package init(feed: ChangeFeed, access: NodeAccess, statuses: @escaping @Sendable () async -> [EventStatus]) {
        self.feed = feed
        self.access = access
        self.statuses = statuses
    }

    var store: Coordinator { self.access.store }
}
