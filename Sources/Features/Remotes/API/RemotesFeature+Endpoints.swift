package import AdminAPI
import NIOHTTP1

// swift-format-ignore
extension RemotesFeature {
    package static let endpoints: [any AnyEndpoint<Self>] = [
        Self.remotes, Self.addRemote, Self.checkRemote, Self.deleteRemote, Self.remoteBuckets,
    ]

    static let remotes = Endpoint<EmptyBody, RemoteList>(
        .GET, "/v1/remotes", access: .token,
        .init("listRemotes", "List the other stores, without their secrets."),
        asksOtherServer: true
    ) { feature, _ in try await feature.remotes() }

    static let addRemote = Endpoint<RemoteDocument, RemoteDocument>(
        .POST, "/v1/remotes", access: .token,
        .init("addRemote", "Try the key of another store, and create or replace its entry."),
        asksOtherServer: true
    ) { feature, call in try await feature.add(call.body) }

    static let checkRemote = Endpoint<EmptyBody, EmptyBody>(
        .POST, "/v1/remotes/{remote}/check", access: .token,
        .init("checkRemote", "Try the stored key of another store.", statuses: [.noContent]),
        asksOtherServer: true
    ) { feature, call in
        try await feature.check(remote: call.names[0])
        return EmptyBody()
    }

    static let deleteRemote = Endpoint<EmptyBody, EmptyBody>(
        .DELETE, "/v1/remotes/{remote}", access: .token,
        .init(
            "deleteRemote", "Forget another store and its key.",
            query: [.confirm], statuses: [.noContent]
        ),
        asksOtherServer: true
    ) { feature, call in
        try await call.confirm { try await feature.use(ofRemote: call.names[0]) }
        try await feature.deleteRemote(call.names[0])
        return EmptyBody()
    }

    package static let remoteBuckets = Endpoint<EmptyBody, RemoteBucketList>(
        .GET, "/v1/remotes/{remote}/buckets", access: .token,
        .init("listRemoteBuckets", "List the buckets of another store."),
        asksOtherServer: true
    ) { feature, call in try await feature.buckets(ofRemote: call.names[0]) }
}
