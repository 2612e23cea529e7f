import MetadataClient
import PeerProtocol
import Runtime
import StoreModel

/// Counts the dead letters of subscriptions, and removes those of subscriptions that have ended.
struct DeadLetterScanner: Worker {
    let name = "count-dead-letters"
    let dispatcher: FeedDispatcher

    private var metadata: MetadataClient { self.dispatcher.metadata }
    private var deadLetters: DeadLetters { self.dispatcher.deadLetters }

    func step() async throws -> NextStep {
        var subscriptions: [Subscription] = []
        var ended: [SubscriptionID] = []
        var failure: WorkFailure?
        for id in try await self.localSubscriptions() {
            do {
                if let found = try await self.metadata.subscription(id, isFresh: true) {
                    subscriptions.append(found)
                } else {
                    ended.append(id)
                }
            } catch { failure = WorkFailure(at: "bucket \(id.bucket)", reason: "\(error)") }
        }
        let counts = subscriptions.isEmpty ? [] : try await self.deadLetters.counts(of: subscriptions.map(\.id))
        var letters: [FeedMonitor.Letters] = []
        for (subscription, count) in zip(subscriptions, counts) where count > 0 {
            let webhook = try await self.deadLetters.webhooks.channel(of: subscription).record
            letters.append(.init(subscription: subscription, count: count, bound: Int(webhook.deadLettersMax)))
        }
        self.dispatcher.monitor.letters = letters
        for id in ended { try await self.removeLetters(of: id) }
        // The pause grows with the number of subscriptions, because this step has read one bucket record for each.
        return NextStep(
            after: self.dispatcher.settings.scanInterval * (1 + subscriptions.count / 50),
            failure: failure
        )
    }

    /// The subscriptions for which this node stores at least one dead letter.
    private func localSubscriptions() async throws -> [SubscriptionID] {
        var found: [SubscriptionID] = []
        var pages = self.metadata.local.pages(of: .deadLetters(nil), pageRows: 1)
        while let page = try await pages.next() {
            guard case .deadLetter(let event)? = page.rows.first?.key else { continue }
            found.append(event.subscription)
            // Skips the other dead letters of this subscription. In their keys the subscription's id is followed by a
            // ballot, and no ballot begins with 0xFF, so this position sorts after all of them.
            pages.skip(to: event.subscription.encoded + [0xFF])
        }
        return found
    }

    /// Removes those dead letters of a subscription whose first replica is this node.
    private func removeLetters(of id: SubscriptionID) async throws {
        for try await page in self.metadata.local.pages(of: .deadLetters(id), pageRows: Limit.listEntries) {
            let own = page.rows.filter {
                $0.content != .deleted && self.metadata.turn(of: $0.key) == 0
            }
            try await self.deadLetters.remove(own.map(\.key))
        }
    }
}
