import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
package import StoreModel

/// One webhook of one bucket, with the bucket's rules for it.
package final class Subscription: Sendable {
    package let id: SubscriptionID
    package let webhook: String
    /// The bucket's rules that name this webhook; a valid bucket record has at least one.
    package let rules: [NotificationRule]
    private let summary: BucketSummary
    let generation: UInt64

    package var bucket: BucketName { self.summary.name }

    /// The subscriptions of a bucket, in the order of their webhooks.
    package static func all(of name: BucketName, record: BucketRecord) throws(RecordError) -> [Subscription] {
        guard let rules = try record.settings.notificationRules() else { return [] }
        return rules.subscribers.sortedByName.map {
            Subscription($0, rules: rules, of: name, record: record)
        }
    }

    private init(
        _ subscriber: (key: String, value: SubscriberID),
        rules: NotificationRules,
        of name: BucketName,
        record: BucketRecord
    ) {
        self.id = SubscriptionID(of: record.id, subscriber: subscriber.value)
        self.webhook = subscriber.key
        self.rules = rules.rules.filter { $0.webhook == subscriber.key }
        self.summary = BucketSummary(name: name, created: record.created, settings: record.settings)
        self.generation = record.generation
    }

    /// Builds the message of an event.
    ///
    /// The message names the first rule that matches the event, or the first rule at all if the rules have changed.
    func message(_ event: ChangeEvent, of key: ObjectKey) -> EventMessage {
        let rule = self.rules.first { $0.types.includes(event.effect.type) && $0.covers(key) } ?? self.rules.first
        return EventMessage(event, of: key, in: self.summary, for: self.id, rule: rule?.id ?? "")
    }
}

extension MetadataClient {
    /// Looks up a subscription by its id, and returns nil only if the subscription has ended permanently.
    ///
    /// The lookup uses a bucket record that is at least as new as the subscription, because an older record would make
    /// a new subscription look ended, and its events would be discarded (rule FEED-6).
    ///
    /// Unless `isFresh` is set, a cached bucket record may still show a subscription that has just ended.
    func subscription(_ id: SubscriptionID, isFresh: Bool = false) async throws(ClusterError) -> Subscription? {
        let least = max(id.subscriber.generation, self.local.fence(of: id.bucket))
        guard let record = try await self.subscribingBucket(id.bucket, atLeast: isFresh ? .max : least) else {
            return nil
        }
        guard let name = self.buckets.name(of: id.bucket) else { throw ClusterError(.busy) }
        return try self.records.decoding(.bucket(name)) {
            try Subscription.all(of: name, record: record)
        }.first { $0.id == id }
    }

    /// Returns a bucket's record whose generation number is at least `generation`, or nil if the bucket is deleted.
    ///
    /// The minimum keeps an outdated record, which may lack a new subscription, from causing events to be discarded.
    func subscribingBucket(_ id: BucketID, atLeast generation: UInt64) async throws(ClusterError) -> BucketRecord? {
        #if INJECTED_BUGS
        if self.settings.injects(.staleBucketDiscardsEvents) {
            return try await self.bucket(withID: id, atLeast: 0)
        }
        #endif
        return try await self.bucket(withID: id, atLeast: generation)
    }
}
