package import AdminAPI
import NIOHTTP1
import S3Protocol

// swift-format-ignore
/// Webhooks, and the events that they have not got.
extension Endpoints {
    static let ofEvents: [any AnyEndpoint] = [
        Self.webhooks, Self.setWebhook, Self.deleteWebhook, Self.subscriptions, Self.deadLetters,
        Self.resendDeadLetters, Self.discardDeadLetters, Self.discardEvents,
    ]

    static let paging: [OperationDescription.Parameter] = [
        .init("after", "The next of the last response; by default the beginning.")
    ]

    package static let webhooks = Endpoint<EmptyBody, WebhookList>(
        .GET, "/v1/webhooks", access: .token,
        .init("listWebhooks", "List the receivers of events, without their secrets.")
    ) { admin, _ in try await admin.access.webhooks() }

    package static let setWebhook = Endpoint<WebhookDocument, WebhookDocument>(
        .POST, "/v1/webhooks", access: .token,
        .init("setWebhook", "Create a webhook, or change the given fields.", query: [.onlyNew])
    ) { admin, call in try await admin.access.set(call.body, onlyIfNew: call.wantsOnlyNew) }

    package static let deleteWebhook = Endpoint<EmptyBody, EmptyBody>(
        .DELETE, "/v1/webhooks/{webhook}", access: .token,
        .init(
            "deleteWebhook", "Forget a webhook; its events wait.",
            query: [.confirm], statuses: [.noContent]
        )
    ) { admin, call in
        try await call.confirm { try await admin.access.use(ofWebhook: call.names[0]) }
        try await admin.access.deleteWebhook(call.names[0])
        return EmptyBody()
    }

    package static let subscriptions = Endpoint<EmptyBody, SubscriptionList>(
        .GET, "/v1/events", access: .token,
        .init("listSubscriptions", "List all subscriptions, with their undelivered events.")
    ) { admin, _ in
        let statuses = await admin.cluster.statuses().values
        return try await admin.access.subscriptions(
            adding: statuses.flatMap { $0?.subscriptions ?? [] }
        )
    }

    package static let deadLetters = Endpoint<EmptyBody, DeadLetterList>(
        .GET, "/v1/events/{bucket}/{webhook}/dead", access: .token,
        .init("listDeadLetters", "List a page of dead letters.", query: Self.paging)
    ) { admin, call in
        try await SubscriptionAdmin(call.names, of: admin).list(after: call.query["after"])
    }

    package static let resendDeadLetters = Endpoint<EmptyBody, DeadLetterProgress>(
        .POST, "/v1/events/{bucket}/{webhook}/dead", access: .token,
        .init("resendDeadLetters", "Send a page of dead letters again.", query: Self.paging)
    ) { admin, call in
        try await SubscriptionAdmin(call.names, of: admin).resend(after: call.query["after"])
    }

    package static let discardDeadLetters = Endpoint<EmptyBody, DeadLetterProgress>(
        .DELETE, "/v1/events/{bucket}/{webhook}/dead", access: .token,
        .init("discardDeadLetters", "Discard a page of dead letters.", query: Self.paging)
    ) { admin, call in
        try await SubscriptionAdmin(call.names, of: admin).discard(after: call.query["after"])
    }

    package static let discardEvents = Endpoint<EmptyBody, EmptyBody>(
        .DELETE, "/v1/events/{bucket}/{webhook}", access: .token,
        .init("discardEvents", "Discard dead letters and waiting events.", statuses: [.noContent])
    ) { admin, call in
        try await SubscriptionAdmin(call.names, of: admin).discardAll()
        return EmptyBody()
    }
}
