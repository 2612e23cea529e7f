package import AdminAPI
package import AdminCore
import HTTPServer
import NIOHTTP1
import S3Protocol
import StoreModel

// swift-format-ignore
/// Access keys, grants, buckets and quotas.
///
/// A key is named by its id, or by a unique prefix of it.
extension Endpoints {
    static let ofAccess: [any AnyEndpoint<Administrator>] = [
        Self.keys, Self.createKey, Self.key, Self.deleteKey, Self.grant, Self.revoke, Self.buckets,
        Self.createBucket, Self.bucket, Self.deleteBucket, Self.usage, Self.setQuota,
        Self.exportSettings, Self.importSettings, Self.manageSettings, Self.placement, Self.locks,
    ]

    package static let keys = Endpoint<EmptyBody, KeyList>(
        .GET, "/v1/keys", access: .token,
        .init("listKeys", "List all access keys, without their secrets.")
    ) { admin, _ in try await admin.access.keys() }

    package static let createKey = Endpoint<KeyRequest, NewKey>(
        .POST, "/v1/keys", access: .token,
        .init("createKey", "Create or import an access key.", statuses: [.created])
    ) { admin, call in
        let new = try await admin.access.createKey(call.body)
        call.audit.event.accessKey = new.key.id
        return new
    }

    package static let key = Endpoint<EmptyBody, KeyReport>(
        .GET, "/v1/keys/{key}", access: .token,
        .init("getKey", "Get an access key and its grants.")
    ) { admin, call in try await admin.access.key(call.names[0]) }

    package static let deleteKey = Endpoint<EmptyBody, KeyReport>(
        .DELETE, "/v1/keys/{key}", access: .token,
        .init("deleteKey", "Delete an access key.")
    ) { admin, call in try await admin.access.deleteKey(call.names[0]) }

    package static let grant = Endpoint<GrantPermissions, GrantReport>(
        .PUT, "/v1/keys/{key}/grants/{bucket}", access: .token,
        .init("grant", "Give a key's user permissions on a bucket.")
    ) { admin, call in
        try await admin.access.change(
            call.body, of: call.names[0], on: call.names[1], isGrant: true
        )
    }

    package static let revoke = Endpoint<EmptyBody, GrantReport>(
        .DELETE, "/v1/keys/{key}/grants/{bucket}", access: .token,
        .init(
            "revoke", "Revoke permissions of a key's user.",
            query: [.init("permissions", "Some of read,write,backup,snapshots,owner; by default all.")]
        )
    ) { admin, call in
        let named = try GrantPermissions(list: call.query["permissions"])
        return try await admin.access.change(
            named, of: call.names[0], on: call.names[1], isGrant: false
        )
    }

    package static let buckets = Endpoint<EmptyBody, BucketList>(
        .GET, "/v1/buckets", access: .token,
        .init("listBuckets", "List all buckets.")
    ) { admin, _ in try await admin.access.buckets() }

    package static let createBucket = Endpoint<BucketRequest, BucketReport>(
        .POST, "/v1/buckets", access: .token,
        .init("createBucket", "Create a bucket.", statuses: [.created])
    ) { admin, call in try await admin.access.createBucket(call.body) }

    package static let bucket = Endpoint<EmptyBody, BucketReport>(
        .GET, "/v1/buckets/{bucket}", access: .token,
        .init("getBucket", "Get a bucket and its grants.")
    ) { admin, call in try await admin.access.bucket(call.names[0]) }

    package static let deleteBucket = Endpoint<EmptyBody, EmptyBody>(
        .DELETE, "/v1/buckets/{bucket}", access: .token,
        .init("deleteBucket", "Delete an empty bucket.", statuses: [.noContent])
    ) { admin, call in
        try await admin.access.deleteBucket(call.names[0])
        return EmptyBody()
    }

    static let placement = Endpoint<EmptyBody, PlacementReport>(
        .GET, "/v1/buckets/{bucket}/placement", access: .token,
        .init(
            "getPlacement", "Get the nodes on which the layout places an object.",
            query: [
                .init("key", "The key of the object.", isRequired: true),
                .init("version", "The id of a version; by default the current one."),
            ]
        )
    ) { admin, call in
        try await admin.access.placement(
            of: call.query["key"], in: call.names[0], version: call.query["version"]
        )
    }

    package static let locks = Endpoint<EmptyBody, LockReport>(
        .GET, "/v1/buckets/{bucket}/locks", access: .token,
        .init(
            "getLocks", "Count the locked ones among the next 20,000 versions of a bucket.",
            query: [.init("after", "The next of the last response; by default the beginning.")]
        )
    ) { admin, call in try await admin.access.locks(in: call.names[0], after: call.query["after"]) }

    package static let usage = Endpoint<EmptyBody, AccountList>(
        .GET, "/v1/usage", access: .token,
        .init("getUsage", "Get the sizes and quotas of buckets and users.")
    ) { admin, _ in
        AccountList(accounts: try await admin.access.sizes().accounts.map(\.report))
    }

    package static let setQuota = Endpoint<QuotaReport, EmptyBody>(
        .PUT, "/v1/quotas", access: .token,
        .init("setQuota", "Set a quota; one without limits is removed.", statuses: [.noContent])
    ) { admin, call in
        try await admin.access.set(call.body)
        return EmptyBody()
    }

    package static let exportSettings = Endpoint<EmptyBody, SettingsDocument>(
        .GET, "/v1/settings", access: .token,
        .init(
            "exportSettings", "Export keys with their secrets, identities, buckets and quotas.",
            revealsSecrets: true
        )
    ) { admin, _ in try await admin.exportSettings() }

    package static let importSettings = Endpoint<SettingsDocument, EmptyBody>(
        .PUT, "/v1/settings", access: .token,
        .init("importSettings", "Import an export of the settings.", statuses: [.noContent]),
        // All keys and identities arrive together, and JSON escapes the text of policies.
        bodyBytesMax: 4 * Limit.identityBytes
    ) { admin, call in
        try await admin.importSettings(call.body)
        return EmptyBody()
    }

    package static let manageSettings = Endpoint<SettingsDocument, ManagedReport>(
        .PUT, "/v1/settings/managed/{manager}", access: .token,
        .init("manageSettings", "Set the identities and webhooks of a tool, and withdraw its former ones."),
        bodyBytesMax: 4 * Limit.identityBytes
    ) { admin, call in
        try await admin.manageSettings(call.body, as: call.names[0])
    }
}

/// The response of `PUT /v1/settings/managed/{manager}`.
package struct ManagedReport: Sendable, Codable {
    /// The entries that have lost their access, such as `user/alice`.
    package var withdrawn: [String]
}

extension GrantPermissions {
    /// Parses names of permissions, separated by commas; nil means all permissions.
    init(list: String?) throws(AdminError) {
        guard let list else {
            self = .all
            return
        }
        self.init()
        for name in list.split(separator: ",", omittingEmptySubsequences: false) {
            switch name {
            case "read": self.read = true
            case "write": self.write = true
            case "backup": self.backup = true
            case "snapshots": self.snapshots = true
            case "owner": self.owner = true
            default:
                throw AdminError(
                    .invalid,
                    "invalid permission \"\(name)\" (valid: read, write, backup, snapshots, owner)"
                )
            }
        }
    }
}
