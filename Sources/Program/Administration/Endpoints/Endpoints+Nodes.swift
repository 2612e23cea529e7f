package import AdminAPI
import NIOHTTP1

// swift-format-ignore
/// Copies, repair and scrub: of the node that answers, or of a member that the path names.
extension Endpoints {
    static let ofNodes: [any AnyEndpoint] =
        [
            Self.copies, Self.copy, Self.copiesOfNode, Self.repairs, Self.repair, Self.scrub,
            Self.repairsOfNode,
        ]
        + RepairWork.allCases.flatMap { work -> [any AnyEndpoint] in
            [Self.start(work), Self.startOnNode(work)]
        }

    package static let copies = Endpoint<EmptyBody, CopiesReport>(
        .GET, "/v1/copies", access: .localReads
    ) { admin, _ in await admin.local.copies() }

    package static let copy = Endpoint<EmptyBody, CopiesReport.Copy>(
        .GET, "/v1/copies/*", access: .localReads
    ) { admin, call in
        let id = call.names[0]
        let found = await admin.local.copies().copies(id)
        guard found.count == 1 else {
            throw AdminError(
                .unknown,
                found.isEmpty
                    ? "no such copy on this node: \(id)"
                    : "ambiguous id \(id): \(found.count) copies (valid: a longer prefix)"
            )
        }
        return found[0]
    }

    package static let copiesOfNode = Endpoint<EmptyBody, CopiesReport>(
        .GET, "/v1/nodes/*/copies", access: .localReads
    ) { admin, call in try await admin.cluster.copies(of: call.names[0]) }

    package static let repairs = Endpoint<EmptyBody, RepairReport>(
        .GET, "/v1/repairs", access: .localReads
    ) { admin, _ in await admin.local.repairs() }

    package static let repair = Endpoint<EmptyBody, RepairReport.Repair>(
        .GET, "/v1/repairs/repair", access: .localReads
    ) { admin, _ in await admin.local.repairs().repair }

    package static let scrub = Endpoint<EmptyBody, RepairReport.Scrub>(
        .GET, "/v1/repairs/scrub", access: .localReads
    ) { admin, _ in await admin.local.repairs().scrub }

    package static let repairsOfNode = Endpoint<EmptyBody, RepairReport>(
        .GET, "/v1/nodes/*/repairs", access: .localReads
    ) { admin, call in try await admin.cluster.repairs(of: call.names[0], starting: nil) }

    static func start(_ work: RepairWork) -> Endpoint<EmptyBody, RepairReport> {
        Endpoint(.POST, "/v1/repairs/\(work.rawValue)", access: .localReads, status: .accepted) {
            admin,
            _ in
            await admin.local.start(work)
            return await admin.local.repairs()
        }
    }

    package static func startOnNode(_ work: RepairWork) -> Endpoint<EmptyBody, RepairReport> {
        Endpoint(
            .POST,
            "/v1/nodes/*/repairs/\(work.rawValue)",
            access: .localReads,
            status: .accepted
        ) { admin, call in
            try await admin.cluster.repairs(of: call.names[0], starting: work)
        }
    }
}
