package import AdminAPI
import NIOHTTP1

// swift-format-ignore
/// The admin endpoints of web sites.
extension WebsitesFeature {
    package static let endpoints: [any AnyEndpoint<Self>] = [
        Self.websites, Self.website, Self.enable, Self.disable, Self.publish, Self.unpublish,
        Self.addDomain, Self.removeDomain,
    ]

    static let websites = Endpoint<EmptyBody, WebsiteList>(
        .GET, "/v1/websites", access: .token,
        .init("listWebsites", "List the web sites of all buckets.")
    ) { feature, _ in try await feature.list() }

    static let website = Endpoint<EmptyBody, WebsiteReport>(
        .GET, "/v1/buckets/{bucket}/website", access: .token,
        .init("getWebsite", "Get the web site of a bucket.")
    ) { feature, call in try await feature.report(of: call.names[0]) }

    static let enable = Endpoint<WebsiteRequest, WebsiteReport>(
        .PUT, "/v1/buckets/{bucket}/website", access: .token,
        .init("enableWebsite", "Set up a web site, and perhaps make its objects public.", query: [.confirm])
    ) { feature, call in
        try await feature.enable(call.names[0], by: call.body) { [call] risk in
            try await call.confirm { risk }
        }
    }

    static let disable = Endpoint<EmptyBody, WebsiteReport>(
        .DELETE, "/v1/buckets/{bucket}/website", access: .token,
        .init("disableWebsite", "End a web site, and remove the statement that has made it public.")
    ) { feature, call in try await feature.disable(call.names[0]) }

    static let publish = Endpoint<PublicationRequest, WebsiteReport>(
        .POST, "/v1/buckets/{bucket}/website/publication", access: .token,
        .init("publishWebsite", "Serve a new or an existing snapshot as the web site.")
    ) { feature, call in
        try await feature.publish(call.names[0], by: call.body, isAbandoned: call.isAbandoned)
    }

    static let unpublish = Endpoint<EmptyBody, WebsiteReport>(
        .DELETE, "/v1/buckets/{bucket}/website/publication", access: .token,
        .init("unpublishWebsite", "Serve the bucket's present objects again.", query: [.confirm])
    ) { feature, call in
        try await call.confirm { try await feature.exposureOfDrafts(in: call.names[0]) }
        return try await feature.unpublish(call.names[0])
    }

    static let addDomain = Endpoint<DomainDocument, EmptyBody>(
        .POST, "/v1/domains", access: .token,
        .init("addDomain", "Give a domain to the web site of a bucket.", statuses: [.noContent])
    ) { feature, call in
        try await feature.give([call.body])
        return EmptyBody()
    }

    static let removeDomain = Endpoint<EmptyBody, EmptyBody>(
        .DELETE, "/v1/domains/{domain}", access: .token,
        .init("removeDomain", "Take a domain from its bucket.", statuses: [.noContent])
    ) { feature, call in
        try await feature.removeDomain(call.names[0])
        return EmptyBody()
    }
}
