package import AdminAPI
import NIOHTTP1
import S3Gateway

// swift-format-ignore
/// Other stores, and moves from them.
extension Endpoints {
    static let ofImports: [any AnyEndpoint] = [
        Self.remotes, Self.addRemote, Self.deleteRemote, Self.remoteBuckets, Self.importUsers,
        Self.imports, Self.planImport, Self.beginImport, Self.nameKeys, Self.runImport,
        Self.importStatus, Self.cancelImport,
    ]

    package static let remotes = Endpoint<EmptyBody, RemoteList>(
        .GET, "/v1/remotes", access: .token,
        .init("listRemotes", "List the other stores, without their secrets.")
    ) { admin, _ in try await admin.access.remotes() }

    package static let addRemote = Endpoint<RemoteDocument, RemoteDocument>(
        .POST, "/v1/remotes", access: .token,
        .init("addRemote", "Try the key of another store, and create or replace its entry.")
    ) { admin, call in try await admin.access.add(call.body) }

    package static let deleteRemote = Endpoint<EmptyBody, EmptyBody>(
        .DELETE, "/v1/remotes/{remote}", access: .token,
        .init(
            "deleteRemote", "Forget another store and its key.",
            query: [.confirm], statuses: [.noContent]
        )
    ) { admin, call in
        try await call.confirm { try await admin.access.use(ofRemote: call.names[0]) }
        try await admin.access.deleteRemote(call.names[0])
        return EmptyBody()
    }

    package static let remoteBuckets = Endpoint<EmptyBody, RemoteBucketList>(
        .GET, "/v1/remotes/{remote}/buckets", access: .token,
        .init("listRemoteBuckets", "List the buckets of another store.")
    ) { admin, call in try await admin.access.buckets(ofRemote: call.names[0]) }

    package static let importUsers = Endpoint<UserImportRequest, UserImportReport>(
        .POST, "/v1/remotes/{remote}/users", access: .token,
        .init("importUsers", "Plan or take over the users, keys and policies of a MinIO.")
    ) { admin, call in try await admin.access.importUsers(of: call.names[0], by: call.body) }

    package static let imports = Endpoint<EmptyBody, ImportList>(
        .GET, "/v1/imports", access: .token,
        .init("listImports", "List the buckets that move in, or have moved in.")
    ) { admin, _ in try await admin.access.imports() }

    package static let planImport = Endpoint<ImportRequest, ImportPlan>(
        .POST, "/v1/imports/{bucket}/plan", access: .token,
        .init("planImport", "Say what a move would do, and count a page of its keys.")
    ) { admin, call in
        try await ImportPlanner(call.body, into: call.names[0], access: admin.access)
            .plan { await admin.cluster.status() }
    }

    package static let beginImport = Endpoint<ImportRequest, ImportReport>(
        .PUT, "/v1/imports/{bucket}", access: .token,
        .init("beginImport", "Create the bucket of a move with the settings of its source.")
    ) { admin, call in
        try await ImportPlanner(call.body, into: call.names[0], access: admin.access).begin()
        return try await admin.access.importStatus(of: call.names[0], cancels: false)
    }

    package static let nameKeys = Endpoint<NamedKeys, EmptyBody>(
        .POST, "/v1/imports/{bucket}/keys", access: .token,
        .init("nameKeys", "Add keys that the source's lists may omit.", statuses: [.noContent])
    ) { admin, call in
        try await admin.access.name(call.body, in: call.names[0])
        return EmptyBody()
    }

    package static let runImport = Endpoint<RunRequest, ImportReport>(
        .POST, "/v1/imports/{bucket}/run", access: .token,
        .init("runImport", "Start a job that copies, compares or finishes.", statuses: [.accepted])
    ) { admin, call in try await admin.access.start(call.body, into: call.names[0]) }

    package static let importStatus = Endpoint<EmptyBody, ImportReport>(
        .GET, "/v1/imports/{bucket}", access: .token,
        .init("getImport", "Get a move, with the progress or the report of its last run.")
    ) { admin, call in try await admin.access.importStatus(of: call.names[0], cancels: false) }

    package static let cancelImport = Endpoint<EmptyBody, ImportReport>(
        .DELETE, "/v1/imports/{bucket}/run", access: .token,
        .init("cancelImport", "Ask the run to stop; the move stays open.")
    ) { admin, call in try await admin.access.importStatus(of: call.names[0], cancels: true) }
}

extension AnyEndpoint {
    /// Whether the answer may have to wait for another server, and so take minutes.
    package var asksOtherServer: Bool {
        let others: [any AnyEndpoint] = [
            Endpoints.resendDeadLetters, Endpoints.startReplication, Endpoints.verifyReplication,
        ]
        return (Endpoints.ofImports + others).contains { $0.path == self.path }
    }
}
