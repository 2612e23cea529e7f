import Content
import MetadataClient
package import ObjectStore
import PeerProtocol
import Register
import Runtime
package import StoreModel
import Synchronization

/// Stores the dead letters of each subscription, which are the events whose delivery has been given up.
///
/// Each dead letter is a metadata record of its own (a register), so it is replicated across nodes in the same way as
/// an object's metadata.
///
/// Source: docs/protocol/events.md, rule FEED-7.
package final class DeadLetters: Sendable {
    /// How long a node reuses a subscription's count of dead letters before it counts again.
    ///
    /// During that time the node adds the letters that it stores itself to the count, but does not see letters that
    /// other nodes store. A subscription can therefore exceed its limit slightly.
    private static let countAge = Duration.seconds(1)

    let metadata: MetadataClient
    let webhooks: WebhookDirectory
    private let recentCounts = Mutex(
        BoundedCache<SubscriptionID, (letters: Int, at: MonotonicInstant)>(countMax: 1_024)
    )
    private let counting = SingleFlight<SubscriptionID>()

    init(metadata: MetadataClient, webhooks: WebhookDirectory) {
        self.metadata = metadata
        self.webhooks = webhooks
    }

    /// Returns the number of dead letters (events whose delivery was given up) of each subscription, in the order of
    /// `subscriptions`.
    ///
    /// - Throws: `notReady` while no replica of some metadata partition can supply the count, because all are
    ///   recounting their rows after a crash.
    package func counts(of subscriptions: [SubscriptionID]) async throws(ClusterError) -> [Int] {
        try await self.metadata.usage(of: subscriptions.map(\.account)).buckets.map {
            Int(Int32(clamping: $0.objects))
        }
    }

    /// One page of dead letters, in the order of their sequencers; `next` is nil after the last.
    package func list(
        of subscription: SubscriptionID,
        after: [UInt8]?,
        limit: Int
    ) async throws(ClusterError) -> (letters: [DeadLetter], next: [UInt8]?) {
        let listing = self.metadata.listing { [metadata] key throws(ClusterError) in
            try await metadata.read(key).body
        }
        let page = try await listing.entries(.deadLetters(subscription), after: after, limit: limit)
        var letters: [DeadLetter] = []
        for case .row(let key, let body) in page.entries {
            letters.append(try self.metadata.records.decoding(key) { try DeadLetter(decoding: body) })
        }
        return (letters, page.next)
    }

    /// Resends dead letters, in order for each key, and removes the letters that the receiver confirms.
    ///
    /// A letter that the receiver refuses stays, and does not delay the later letters.
    ///
    /// - Returns: the number of confirmed letters, and the error of a letter that has failed.
    package func resend(
        _ letters: [DeadLetter],
        to subscription: Subscription
    ) async throws(ClusterError) -> (sent: Int, failure: DeliveryFailure?) {
        let channel = try await self.webhooks.channel(of: subscription)
        let byKey = Dictionary(grouping: letters, by: \.key).sorted { $0.key < $1.key }.map(\.value)
        let ofKeys = await self.metadata.environment.background.map(byKey, width: WebhookChannel.requestsMax) {
            await Self.send($0, to: subscription, through: channel)
        }
        let results = ofKeys.flatMap { $0 ?? [] }
        let sent = results.filter { $0.failure == nil }.map(\.letter)
        try await self.remove(sent.map { $0.register(for: subscription.id) })
        return (sent.count, results.compactMap(\.failure).first)
    }

    /// Sends dead letters one after the other, and stops at the first one that the receiver does not answer.
    private static func send(
        _ letters: [DeadLetter],
        to subscription: Subscription,
        through channel: WebhookChannel
    ) async -> [(letter: DeadLetter, failure: DeliveryFailure?)] {
        await channel.slots.acquire()
        defer { channel.slots.release() }
        var results: [(letter: DeadLetter, failure: DeliveryFailure?)] = []
        for letter in letters where results.last?.failure?.isRefusal != false {
            results.append((letter, await channel.send(subscription.message(letter.event, of: letter.key))))
        }
        return results
    }

    /// Removes the dead letters in these registers; after an error some may be left.
    package func remove(_ registers: [RegisterKey]) async throws(ClusterError) {
        try await self.apply(registers.map { ($0, .remove) })
    }

    /// Stores events as dead letters, from the first event on, as far as the subscription's limit and the disks allow.
    ///
    /// - Returns: the number of stored events; the caller acknowledges only those.
    func store(
        _ events: ArraySlice<ChangeEvent>,
        of name: KeyBacklog.Name,
        bound: UInt32
    ) async throws(ClusterError) -> Int {
        let id = name.subscription
        let possible = events.map { DeadLetter($0, of: name.key) }.prefix {
            (try? self.metadata.checkRoom(in: $0.register(for: id).partition)) != nil
        }
        let letters = possible.prefix(await self.reserve(possible.count, of: id, bound: Int(bound)))
        try await self.apply(letters.map { ($0.register(for: id), .store($0)) })
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.eventsDroppedAtTheBound) { return events.count }
        #endif
        return letters.count
    }

    /// Reserves room for dead letters below the subscription's limit.
    ///
    /// - Returns: how many of `wanted` letters fit; 0 while the existing letters cannot be counted.
    private func reserve(_ wanted: Int, of id: SubscriptionID, bound: Int) async -> Int {
        let time = self.metadata.environment.time
        func take() -> Int? {
            self.recentCounts.withLock { counts in
                guard let known = counts.value(for: id), time.now.elapsed(since: known.at) < Self.countAge else {
                    return nil
                }
                let taken = max(0, min(wanted, bound - known.letters))
                counts.insert((known.letters + taken, known.at), for: id)
                return taken
            }
        }
        if let taken = take() { return taken }
        await self.counting.run(id) {
            guard let count = try? await self.counts(of: [id]).first else { return }
            self.recentCounts.withLock { $0.insert((count, time.now), for: id) }
        }
        return take() ?? 0
    }

    private func apply(_ changes: [(key: RegisterKey, change: DeadLetterChange)]) async throws(ClusterError) {
        let results = await self.metadata.inBatches(changes) { key, change in
            await outcome { () throws(ClusterError) in
                _ = try await self.metadata.writer.change(key, change)
            }
        }
        guard results.count == changes.count else { throw ClusterError(.cancelled) }
        for result in results { try result.outcome.get() }
    }
}
