package import AdminAPI
import NIOHTTP1
import S3Protocol

// swift-format-ignore
/// The admin endpoints of webhooks and of their undelivered events.
extension EventsFeature {
    package static let endpoints: [any AnyEndpoint<Self>] = [
        Self.webhooks, Self.setWebhook, Self.checkWebhook, Self.deleteWebhook, Self.subscriptions, Self.deadLetters,
        Self.resendDeadLetters, Self.discardDeadLetters, Self.discardEvents,
    ]

    static let webhooks = Endpoint<EmptyBody, WebhookList>(
        .GET, "/v1/webhooks", access: .token,
        .init("listWebhooks", "List the receivers of events, without their secrets.")
    ) { feature, _ in try await feature.webhooks() }

    static let setWebhook = Endpoint<WebhookDocument, WebhookDocument>(
        .POST, "/v1/webhooks", access: .token,
        .init("setWebhook", "Create a webhook, or change the given fields.", query: [.onlyNew])
    ) { feature, call in try await feature.set(call.body, onlyIfNew: call.wantsOnlyNew) }

    static let checkWebhook = Endpoint<EmptyBody, EmptyBody>(
        .POST, "/v1/webhooks/{webhook}/check", access: .token,
        .init("checkWebhook", "Send a test event; 409 unless the receiver confirms it.", statuses: [.noContent]),
        asksOtherServer: true
    ) { feature, call in
        try await feature.check(webhook: call.names[0])
        return EmptyBody()
    }

    static let deleteWebhook = Endpoint<EmptyBody, EmptyBody>(
        .DELETE, "/v1/webhooks/{webhook}", access: .token,
        .init(
            "deleteWebhook", "Forget a webhook; its events wait.",
            query: [.confirm], statuses: [.noContent]
        )
    ) { feature, call in
        try await call.confirm { try await feature.use(ofWebhook: call.names[0]) }
        try await feature.deleteWebhook(call.names[0])
        return EmptyBody()
    }

    static let subscriptions = Endpoint<EmptyBody, SubscriptionList>(
        .GET, "/v1/events", access: .token,
        .init("listSubscriptions", "List all subscriptions, with their undelivered events.")
    ) { feature, _ in
        try await feature.subscriptions(adding: await feature.statuses().flatMap { $0.subscriptions ?? [] })
    }

    static let deadLetters = Endpoint<EmptyBody, DeadLetterList>(
        .GET, "/v1/events/{bucket}/{webhook}/dead", access: .token,
        .init("listDeadLetters", "List a page of dead letters.", query: [.after])
    ) { feature, call in
        try await SubscriptionAdmin(call.names, of: feature).list(after: call.query["after"])
    }

    static let resendDeadLetters = Endpoint<EmptyBody, DeadLetterProgress>(
        .POST, "/v1/events/{bucket}/{webhook}/dead", access: .token,
        .init("resendDeadLetters", "Send a page of dead letters again.", query: [.after]),
        asksOtherServer: true
    ) { feature, call in
        try await SubscriptionAdmin(call.names, of: feature).resend(after: call.query["after"])
    }

    static let discardDeadLetters = Endpoint<EmptyBody, DeadLetterProgress>(
        .DELETE, "/v1/events/{bucket}/{webhook}/dead", access: .token,
        .init("discardDeadLetters", "Discard a page of dead letters.", query: [.after])
    ) { feature, call in
        try await SubscriptionAdmin(call.names, of: feature).discard(after: call.query["after"])
    }

    static let discardEvents = Endpoint<EmptyBody, EmptyBody>(
        .DELETE, "/v1/events/{bucket}/{webhook}", access: .token,
        .init("discardEvents", "Discard dead letters and waiting events.", statuses: [.noContent])
    ) { feature, call in
        try await SubscriptionAdmin(call.names, of: feature).discardAll()
        return EmptyBody()
    }
}
