import Runtime
import StoreModel

/// The events of one key that wait for one subscription.
struct KeyBacklog: Sendable {
    struct Name: Hashable {
        let key: ObjectKey
        let subscription: SubscriptionID

        var register: RegisterKey { .object(self.subscription.bucket, self.key) }
    }

    let name: Name
    /// The waiting events, oldest first; the list is never empty.
    let events: [ChangeEvent]
    /// Whether the key's outbox (its queue of undelivered events) is at least half full, and this subscription is a
    /// major cause of that.
    ///
    /// The subscription counts as a major cause if it has at least half as many events as an even split of the outbox
    /// among all its subscribers would give it.
    let isCrowded: Bool
    /// Whether the key's outbox is full, so that writes to the key have to wait.
    let blocksWrites: Bool
    private let touched: HybridTime

    /// Returns nil if the outbox has no event for the subscription.
    init?(_ name: Name, in outbox: KeyOutbox) {
        let entries = outbox.entries.filter {
            $0.subscribers.contains(name.subscription.subscriber)
        }
        guard let first = entries.first else { return nil }
        self.name = name
        self.events = entries.map { $0.event }
        self.isCrowded = outbox.isHalfFull && 2 * entries.count * outbox.subscribers.count >= outbox.entries.count
        self.blocksWrites = outbox.isFull
        self.touched = first.touched
        assert(
            zip(self.events, self.events.dropFirst()).allSatisfy { $0.sequencer != $1.sequencer },
            "Each event has its own sequencer."
        )
    }

    /// The backlogs of all subscriptions in the outbox of a register.
    static func all(in outbox: KeyOutbox, of register: RegisterKey) -> [KeyBacklog] {
        guard case .object(let bucket, let key) = register else { return [] }
        return outbox.subscribers.compactMap {
            KeyBacklog(Name(key: key, subscription: SubscriptionID(of: bucket, subscriber: $0)), in: outbox)
        }
    }

    /// Whether at least `duration` has passed since a node last began to deliver these events.
    ///
    /// That moment may come from another node's clock. If it lies `duration` or more in the future, the result is also
    /// true, so that a wrong clock cannot hold up the events.
    func isUntouched(for duration: Duration, by time: any TimeSource) -> Bool {
        let now = time.wallMicroseconds
        let touched = self.touched.microseconds
        return now.absoluteDifference(to: touched) >= duration.wholeMicroseconds
    }
}
