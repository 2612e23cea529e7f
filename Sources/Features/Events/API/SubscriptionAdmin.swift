import AdminAPI
import AdminCore
import Coordinator
import Events
import MetadataClient
import ObjectStore
import StoreModel

/// Lists, resends and discards the undelivered events of one subscription, a page per request.
struct SubscriptionAdmin {
    /// The number of dead letters that a request resends before it checks its time limit again.
    private static let batchLetters = 16
    /// A request stops resending dead letters after this time, and returns the position for the next request.
    private static let resendTime = Duration.seconds(5)

    private let store: Coordinator
    private let feed: ChangeFeed
    private let settings: BucketSettings
    private let subscription: Subscription

    /// Looks up a bucket's subscription to a webhook, and throws if there is none.
    ///
    /// `names[0]` is the name of the bucket, and `names[1]` is the name of the webhook.
    init(_ names: [String], of feature: EventsFeature) async throws {
        self.store = feature.store
        self.feed = feature.feed
        let bucket = try NodeAccess.bucketName(names[0], kind: .unknown)
        let record = try await self.store.metadata.bucketRecord(bucket)
        guard
            let found = try Subscription.all(of: bucket, record: record).first(where: {
                $0.webhook == names[1]
            })
        else {
            throw AdminError(.unknown, "\(bucket) has no such subscription (list all with: triolet webhook status)")
        }
        self.settings = record.settings
        self.subscription = found
    }

    func list(after: String?) async throws -> DeadLetterList {
        let page = try await self.page(after: after)
        return DeadLetterList(letters: page.letters.map(DeadLetterList.Letter.init), next: page.next)
    }

    func resend(after: String?) async throws -> DeadLetterProgress {
        let page = try await self.page(after: after)
        let end = ContinuousClock.now + Self.resendTime
        var progress = DeadLetterProgress()
        progress.next = page.next
        var isAnswered = page.letters.isEmpty
        for start in stride(from: 0, to: page.letters.count, by: Self.batchLetters) {
            let batch = Array(page.letters[start...].prefix(Self.batchLetters))
            let (sent, failure) = try await self.feed.deadLetters.resend(batch, to: self.subscription)
            progress.removed += sent
            progress.error = failure?.description ?? progress.error
            if sent > 0 || failure?.isRefusal == true { isAnswered = true }
            if .now > end, let last = batch.last {
                progress.next = last.id(for: self.subscription.id).description
                break
            }
        }
        if !isAnswered { progress.next = nil }
        return progress
    }

    func discard(after: String?) async throws -> DeadLetterProgress {
        let page = try await self.page(after: after)
        try await self.feed.deadLetters.remove(page.letters.map { $0.register(for: self.subscription.id) })
        var progress = DeadLetterProgress()
        progress.removed = page.letters.count
        progress.next = page.next
        return progress
    }

    /// Discards all events of a subscription by giving it a new id; background scans then remove the events of the old
    /// id.
    func discardAll() async throws {
        let webhook = self.subscription.webhook
        var rules = try self.settings.notificationRules()
        rules?.subscribers[webhook] = .renewed
        try await self.store.set(
            .replacement(.notification, of: self.settings[.notification], by: rules?.encoded),
            of: self.subscription.bucket
        )
        let stored = try await self.store.bucket(self.subscription.bucket).settings.notificationRules()
        guard stored?.subscribers[webhook] != self.subscription.id.subscriber else {
            throw AdminError(.conflict, "the rules have changed meanwhile: repeat the command")
        }
    }

    private func page(after: String?) async throws -> (letters: [DeadLetter], next: String?) {
        let marker = after.flatMap { Hexadecimal.bytes($0) }
        try AdminError.require(after == nil || marker != nil, "after (valid: the next of a response)")
        let page = try await self.feed.deadLetters.list(
            of: self.subscription.id,
            after: marker,
            limit: Limit.listEntries
        )
        return (page.letters, page.next.map { Hexadecimal.text($0) })
    }
}
