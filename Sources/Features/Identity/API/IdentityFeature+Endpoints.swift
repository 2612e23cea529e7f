package import AdminAPI
import AdminCore
import NIOHTTP1

// swift-format-ignore
/// The admin endpoints of policies, users, groups, issuers and roles.
extension IdentityFeature {
    package static let endpoints: [any AnyEndpoint<Self>] = [
        Self.identities, Self.setIdentities, Self.changeIdentity, Self.deleteIdentity,
        Self.checkIssuer, Self.explain,
    ]

    static let identities = Endpoint<EmptyBody, IdentityDocument>(
        .GET, "/v1/identities", access: .token,
        .init("listIdentities", "List all policies, users, groups, issuers and roles.")
    ) { feature, _ in try await feature.identities() }

    static let setIdentities = Endpoint<IdentityDocument, EmptyBody>(
        .PUT, "/v1/identities", access: .token,
        .init(
            "setIdentities", "Create or replace the given entries.",
            query: [.onlyNew], statuses: [.noContent]
        )
    ) { feature, call in
        try await feature.set(call.body, onlyIfNew: call.wantsOnlyNew)
        return EmptyBody()
    }

    static let changeIdentity = Endpoint<IdentityPatch, EmptyBody>(
        .PATCH, "/v1/identities/{kind}/{name}", access: .token,
        .init(
            "changeIdentity", "Change the policies, members or status of a user, group or role.",
            statuses: [.noContent]
        )
    ) { feature, call in
        try await feature.access.change { [call] in
            try $0.apply(call.body, to: call.names[1], of: IdentityKind(named: call.names[0]))
        }
        return EmptyBody()
    }

    static let deleteIdentity = Endpoint<EmptyBody, EmptyBody>(
        .DELETE, "/v1/identities/{kind}/{name}", access: .token,
        .init("deleteIdentity", "Delete one entry; a user with its keys.", statuses: [.noContent])
    ) { feature, call in
        try await feature.access.change { [call] in
            try $0.delete(call.names[1], of: IdentityKind(named: call.names[0]))
        }
        return EmptyBody()
    }

    static let checkIssuer = Endpoint<EmptyBody, IssuerReport>(
        .GET, "/v1/issuers/{issuer}/check", access: .token,
        .init("checkIssuer", "Fetch the keys of an issuer.")
    ) { feature, call in try await feature.checkIssuer(call.names[0]) }

    static let explain = Endpoint<EmptyBody, ExplanationReport>(
        .GET, "/v1/explanation", access: .token,
        .init(
            "explain", "Name the statement that decides a request.",
            query: [
                .init("user", "A user, an access key, or role/NAME.", isRequired: true),
                .init("action", "An action, such as s3:GetObject.", isRequired: true),
                .init("bucket", "The bucket.", isRequired: true),
                .init("key", "The key of the object, or the prefix of a list."),
                .init("aws:SourceIp", "The value of this or any other condition key.", isExample: true),
            ]
        )
    ) { feature, call in try await feature.explain(call.query) }
}

extension IdentityKind {
    fileprivate init(named name: String) throws(AdminError) {
        guard let kind = Self(rawValue: name) else {
            let valid = Self.allCases.map(\.rawValue).joined(separator: ", ")
            throw AdminError(.unknown, "no such kind: \(name) (valid: \(valid))")
        }
        self = kind
    }
}
