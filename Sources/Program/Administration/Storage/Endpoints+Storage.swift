package import AdminAPI
import NIOHTTP1

// swift-format-ignore
/// Disks and erasure codes.
extension Endpoints {
    static let ofStorage: [any AnyEndpoint<Administrator>] = [
        Self.disks, Self.changeDisk, Self.codes, Self.enableCode, Self.setBucketCode,
    ]

    package static let disks = Endpoint<EmptyBody, DiskList>(
        .GET, "/v1/disks", access: .localReads,
        .init("listDisks", "List the disks of all members that respond.")
    ) { admin, _ in await admin.cluster.disks() }

    package static let changeDisk = Endpoint<DiskRequest, DiskList>(
        .POST, "/v1/disks", access: .localReads,
        .init("changeDisk", "Add, drain or forget a disk of one node.", query: [.confirm])
    ) { admin, call in
        try await call.confirm { try await admin.cluster.loss(by: call.body) }
        return try await admin.cluster.change(call.body)
    }

    package static let codes = Endpoint<EmptyBody, CodeReport>(
        .GET, "/v1/codes", access: .localReads,
        .init("listCodes", "List the erasure codes that are enabled, and what they survive.")
    ) { admin, _ in try admin.local.codes() }

    package static let enableCode = Endpoint<CodeRequest, CodeReport>(
        .PUT, "/v1/codes", access: .localReads,
        .init("enableCode", "Enable an erasure code, by a layout change that moves nothing.")
    ) { admin, call in try await admin.local.enable(call.body) }

    package static let setBucketCode = Endpoint<CodeRequest, BucketReport>(
        .PUT, "/v1/buckets/{bucket}/code", access: .token,
        .init("setBucketCode", "Set the erasure code of new content in a bucket.")
    ) { admin, call in try await admin.access.setCode(call.body.code, of: call.names[0]) }
}
