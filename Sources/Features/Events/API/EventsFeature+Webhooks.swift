package import AdminAPI
import AdminCore
import CommandSupport
import Coordinator
import Encryption
import Events
import MetadataClient
import ObjectStore
import OutgoingHTTP
import Runtime
import S3Gateway
package import StoreModel

/// Creates, checks and deletes webhooks, and lists the buckets that subscribe to them.
extension EventsFeature {
    func webhooks() async throws -> WebhookList {
        let all = try await self.feed.webhooks.read().sortedByName
        return WebhookList(webhooks: all.map { WebhookDocument(name: $0.key, $0.value).listed })
    }

    /// Creates or changes a webhook.
    ///
    /// If the URL changes, the old token and signing secret are not sent to the new URL.
    ///
    /// - Returns: the webhook; the signing secret is included only if this call has generated it.
    package func set(_ document: WebhookDocument, onlyIfNew: Bool = false) async throws -> WebhookDocument {
        let name = document.name
        try self.checkIsNotFixed(webhook: name)
        let old = try await self.feed.webhooks.read()[name]
        guard old != nil || document.url != nil else {
            throw AdminError(.invalid, "no such webhook: \(name) (a new one needs a URL)")
        }
        guard old == nil || !onlyIfNew else {
            throw AdminError(.conflict, "the webhook \(name) exists already")
        }
        var document = document
        let isNewReceiver = old == nil || document.url ?? old?.url != old?.url
        guard !isNewReceiver || document.token != nil || old?.token.text.revealed.isEmpty != false else {
            throw AdminError(
                .conflict,
                "the webhook \(name) has another URL, and its bearer token is only for that one:"
                    + " give a token with the new URL, or an empty one (--no-bearer)"
            )
        }
        let isGenerated = isNewReceiver && document.signingSecret == nil
        if isGenerated {
            document.signingSecret = WebhookFormat.signingSecret(ofKey: Array(SecretFile.random(33).text.utf8))
        }
        let webhook = try WebhookRecord(checking: document, changing: old)
        // A rule has the format of its webhook from the time at which it was stored.
        if old?.isOfMinIO != webhook.isOfMinIO,
            let other = try await self.subscriptions(to: name).first(where: {
                $0.rules.first?.types.contains(.ofMinIO) != webhook.isOfMinIO
            })
        {
            throw AdminError(
                .conflict,
                "\(other.bucket) subscribes to \(name) in the other format: remove its rules first"
            )
        }
        try AdminError.require(
            (try? self.feed.webhooks.connector?(webhook)) != nil,
            "CA certificates (valid: certificates as PEM)"
        )
        let stored = try await self.store.protected(webhook)
        let keys = self.store.metadata.keyring.keys
        try await self.changeWebhooks { webhooks in
            guard webhooks.updateValue(stored, forKey: name)?.decrypted(with: keys) == old else {
                throw AdminError(.conflict, "\(name) has changed meanwhile: repeat the command")
            }
            guard webhooks.count <= Limit.webhooks else {
                throw AdminError(.conflict, "too many webhooks (at most \(Limit.webhooks)): delete some")
            }
        }
        var response = WebhookDocument(name: name, webhook).listed
        if isGenerated { response.signingSecret = document.signingSecret }
        return response
    }

    /// Sends a test event, which is neither stored nor retried.
    func check(webhook name: String) async throws {
        guard let webhook = try await self.feed.webhooks.read()[name] else { throw Self.absent(webhook: name) }
        let environment = self.store.metadata.environment
        // A test event names no region.
        let connection = try WebhookConnection(to: webhook, region: "", time: environment.time)
        do { try await connection.sendTestEvent(id: "test-" + Hexadecimal.text(environment.random.next())) } catch {
            throw AdminError(.conflict, "the webhook \(name) has not confirmed the test event: \(error)")
        }
    }

    private static func absent(webhook name: String) -> AdminError {
        AdminError(.unknown, "no such webhook: \(name) (list all with: triolet webhook list)")
    }

    /// Describes what the deletion of a webhook would do to its subscribers; nil if no bucket subscribes to the
    /// webhook.
    func use(ofWebhook name: String) async throws -> String? {
        guard try await self.store.servers().webhooks[name] != nil else { return nil }
        return try await self.subscriptions(to: name).first.map {
            "\($0.bucket) subscribes to it, and its events would wait for the next webhook"
                + " of this name: remove its rules first"
        }
    }

    private func subscriptions(to webhook: String) async throws -> [Subscription] {
        try await self.store.metadata.listing().buckets(keeping: [.notification]).flatMap(Subscription.all).filter {
            $0.webhook == webhook
        }
    }

    package func deleteWebhook(_ name: String) async throws {
        try self.checkIsNotFixed(webhook: name)
        try await self.changeWebhooks {
            guard $0.removeValue(forKey: name) != nil else { throw Self.absent(webhook: name) }
        }
    }

    private func changeWebhooks(_ edit: @escaping @Sendable (inout [String: WebhookRecord]) throws -> Void) async throws
    {
        try await self.access.changeServers(
            \.webhooks,
            kind: "webhooks",
            shownAs: WebhookDocument.init(name:_:),
            edit: edit
        )
    }

    private func checkIsNotFixed(webhook name: String) throws(AdminError) {
        guard self.feed.webhooks.settings.fixedWebhooks[name] != nil else { return }
        throw AdminError(.conflict, "\(name) comes from MINIO_NOTIFY_WEBHOOK_*: change it there")
    }

    /// Lists all subscriptions, each with its number of dead letters and with the waiting events that nodes have
    /// reported.
    func subscriptions(adding reported: [SubscriptionReport]) async throws -> SubscriptionList {
        let all = try await self.store.metadata.listing().buckets(keeping: [.notification]).flatMap(Subscription.all)
        let webhooks = try await self.feed.webhooks.read()
        let counts = try await self.feed.deadLetters.counts(of: all.map(\.id))
        let byName = Dictionary(grouping: reported) { [$0.bucket, $0.webhook] }
        return SubscriptionList(
            subscriptions: zip(all, counts).map { subscription, count in
                var report = SubscriptionReport(subscription)
                for other in byName[[report.bucket, report.webhook]] ?? [] { report.add(other) }
                report.deadLetters = count
                report.deadLettersMax = webhooks[report.webhook].map { Int($0.deadLettersMax) }
                if webhooks[report.webhook]?.allows(subscription.bucket) != true {
                    report.error = DeliveryFailure.notAllowed.description
                }
                return report
            }
        )
    }
}

extension WebhookDocument {
    package init(name: String, _ webhook: WebhookRecord) {
        self.init(name: name, url: webhook.url)
        self.format = webhook.isOfMinIO ? .minio : .amazon
        self.buckets = webhook.buckets
        self.token = webhook.token.text.revealed
        self.signingSecret = webhook.signingSecret.text.revealed
        self.caCertificates = webhook.caCertificates
        self.retrySeconds = Int(webhook.retrySeconds)
        self.deadLettersMax = Int(webhook.deadLettersMax)
        self.arn = NotificationRule.arn(of: name)
    }
}

extension WebhookRecord {
    /// Validates the document of a webhook; fields that the document omits keep their values from `old`.
    ///
    /// If neither the document nor `old` has a signing secret, events are signed with the bearer token.
    package init(checking document: WebhookDocument, changing old: WebhookRecord? = nil) throws(AdminError) {
        let token = document.token ?? old?.token.text.revealed ?? ""
        try AdminError.require(
            token.utf8.count <= 4_096 && token.utf8.allSatisfy { (0x20...0x7E).contains($0) },
            "token (valid: at most 4,096 printable characters)"
        )
        try AdminError.require(
            document.signingSecret.map { (24...64).contains(WebhookFormat.key(in: $0)?.count ?? 0) } ?? true,
            "signing secret (valid: whsec_ and 24 to 64 bytes in Base64)"
        )
        let ofToken = token.isEmpty ? "" : WebhookFormat.signingSecret(ofKey: Array(token.utf8))
        self.init(
            url: document.url ?? old?.url ?? "",
            buckets: document.buckets ?? old?.buckets ?? [],
            token: token,
            signingSecret: document.signingSecret ?? old?.signingSecret.text.revealed ?? ofToken
        )
        self.isOfMinIO = document.format.map { $0 == .minio } ?? (old?.isOfMinIO == true)
        self.caCertificates = document.caCertificates ?? old?.caCertificates ?? ""
        self.retrySeconds = document.retrySeconds.map(UInt32.init(clamping:)) ?? (old ?? self).retrySeconds
        self.deadLettersMax = document.deadLettersMax.map(UInt32.init(clamping:)) ?? (old ?? self).deadLettersMax
        try AdminError.checkServer(named: document.name, caCertificates: self.caCertificates)
        try AdminError.require(
            ServerURL(self.url, allowsPlain: true) != nil,
            "URL (valid: https://HOST/PATH or http://HOST/PATH, without a password)"
        )
        try AdminError.require(
            (1...1_000).contains(self.buckets.count)
                && self.buckets.allSatisfy {
                    BucketName($0.hasSuffix("*") ? $0.dropLast() + "any" : $0) != nil
                },
            "buckets (valid: 1 to 1,000 names, or prefixes followed by *)"
        )
        try AdminError.require(
            (1...30 * 86_400).contains(self.retrySeconds),
            "time for retries (valid: 1 second to 30 days)"
        )
        try AdminError.require(
            (1...100_000_000).contains(self.deadLettersMax),
            "bound of dead letters (valid: 1 to 100,000,000)"
        )
    }
}
