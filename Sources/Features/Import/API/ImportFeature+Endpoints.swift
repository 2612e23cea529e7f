package import AdminAPI
import NIOHTTP1
import S3Gateway

// swift-format-ignore
/// The endpoints of imports.
extension ImportFeature {
    package static let endpoints: [any AnyEndpoint<Self>] = [
        Self.importUsers,
        Self.imports, Self.planImport, Self.beginImport, Self.nameKeys, Self.runImport,
        Self.importStatus, Self.cancelImport,
    ]

    static let importUsers = Endpoint<UserImportRequest, UserImportReport>(
        .POST, "/v1/remotes/{remote}/users", access: .token,
        .init("importUsers", "Plan or take over the users, keys and policies of a MinIO."),
        asksOtherServer: true
    ) { feature, call in try await feature.importUsers(of: call.names[0], by: call.body) }

    static let imports = Endpoint<EmptyBody, ImportList>(
        .GET, "/v1/imports", access: .token,
        .init("listImports", "List the buckets that are being imported, or were imported."),
        asksOtherServer: true
    ) { feature, _ in try await feature.imports() }

    static let planImport = Endpoint<ImportRequest, ImportPlan>(
        .POST, "/v1/imports/{bucket}/plan", access: .token,
        .init("planImport", "Say what an import would do, and count a page of its keys."),
        asksOtherServer: true
    ) { feature, call in
        try await ImportPlanner(call.body, into: call.names[0], of: feature).plan()
    }

    static let beginImport = Endpoint<ImportRequest, ImportReport>(
        .PUT, "/v1/imports/{bucket}", access: .token,
        .init("beginImport", "Create the bucket of an import with the settings of its source."),
        asksOtherServer: true
    ) { feature, call in
        try await ImportPlanner(call.body, into: call.names[0], of: feature).begin()
        return try await feature.importStatus(of: call.names[0], cancels: false)
    }

    static let nameKeys = Endpoint<NamedKeys, EmptyBody>(
        .POST, "/v1/imports/{bucket}/keys", access: .token,
        .init("nameKeys", "Add keys that the source's lists may omit.", statuses: [.noContent]),
        asksOtherServer: true
    ) { feature, call in
        try await feature.name(call.body, in: call.names[0])
        return EmptyBody()
    }

    static let runImport = Endpoint<RunRequest, ImportReport>(
        .POST, "/v1/imports/{bucket}/run", access: .token,
        .init("runImport", "Start a job that copies, compares or finishes.", statuses: [.accepted]),
        asksOtherServer: true
    ) { feature, call in try await feature.start(call.body, into: call.names[0]) }

    static let importStatus = Endpoint<EmptyBody, ImportReport>(
        .GET, "/v1/imports/{bucket}", access: .token,
        .init("getImport", "Get an import, with the progress or the report of its last run."),
        asksOtherServer: true
    ) { feature, call in try await feature.importStatus(of: call.names[0], cancels: false) }

    static let cancelImport = Endpoint<EmptyBody, ImportReport>(
        .DELETE, "/v1/imports/{bucket}/run", access: .token,
        .init("cancelImport", "Ask the run to stop; the import stays open."),
        asksOtherServer: true
    ) { feature, call in try await feature.importStatus(of: call.names[0], cancels: true) }
}
