package import AdminAPI
import NIOHTTP1
import S3Protocol

// swift-format-ignore
/// Copies, repair and scrub: of the node that answers, or of a member that the path names.
extension Endpoints {
    static let ofNodes: [any AnyEndpoint<Administrator>] =
        [
            Self.copies, Self.copy, Self.copiesOfNode, Self.repairs, Self.repair, Self.scrub,
            Self.repairsOfNode, Self.lostOfNode,
        ]
        + RepairWork.allCases.flatMap { work -> [any AnyEndpoint<Administrator>] in
            [Self.start(work), Self.startOnNode(work)]
        }

    package static let copies = Endpoint<EmptyBody, CopiesReport>(
        .GET, "/v1/copies", access: .token,
        .init("listCopies", "List the present and recent copies of this node.")
    ) { admin, _ in await admin.local.copies() }

    package static let copy = Endpoint<EmptyBody, CopiesReport.Copy>(
        .GET, "/v1/copies/{id}", access: .token,
        .init("getCopy", "Get one copy of this node.")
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
        .GET, "/v1/nodes/{node}/copies", access: .token,
        .init("listCopiesOfNode", "List the present and recent copies of a member.")
    ) { admin, call in try await admin.cluster.copies(of: call.names[0]) }

    package static let repairs = Endpoint<EmptyBody, RepairReport>(
        .GET, "/v1/repairs", access: .localReads,
        .init("getRepairs", "Get the progress of repair and scrub on this node.")
    ) { admin, _ in await admin.local.repairs() }

    package static let repair = Endpoint<EmptyBody, RepairReport.Repair>(
        .GET, "/v1/repairs/repair", access: .localReads,
        .init("getRepair", "Get the progress of repair on this node.")
    ) { admin, _ in await admin.local.repairs().repair }

    package static let scrub = Endpoint<EmptyBody, RepairReport.Scrub>(
        .GET, "/v1/repairs/scrub", access: .localReads,
        .init("getScrub", "Get the progress of scrub on this node.")
    ) { admin, _ in await admin.local.repairs().scrub }

    package static let repairsOfNode = Endpoint<EmptyBody, RepairReport>(
        .GET, "/v1/nodes/{node}/repairs", access: .localReads,
        .init("getRepairsOfNode", "Get the progress of repair and scrub on a member.")
    ) { admin, call in try await admin.cluster.repairs(of: call.names[0], starting: nil) }

    package static let lostOfNode = Endpoint<EmptyBody, LostReport>(
        .GET, "/v1/nodes/{node}/lost", access: .token,
        .init(
            "listLostOfNode", "List the objects and parts of a member's share that cannot be read.",
            query: [.init("after", "The next of the last response; by default the beginning.")]
        )
    ) { admin, call in try await admin.cluster.lost(of: call.names[0], after: call.query["after"]) }

    static func start(_ work: RepairWork) -> Endpoint<EmptyBody, RepairReport> {
        Endpoint(
            .POST, "/v1/repairs/\(work.rawValue)", access: .localReads,
            .init("\(work)", "Start a \(work) on this node.", statuses: [.accepted])
        ) { admin, _ in
            await admin.local.start(work)
            return await admin.local.repairs()
        }
    }

    package static func startOnNode(_ work: RepairWork) -> Endpoint<EmptyBody, RepairReport> {
        Endpoint(
            .POST,
            "/v1/nodes/{node}/repairs/\(work.rawValue)",
            access: .localReads,
            .init("\(work)Node", "Start a \(work) on a member.", statuses: [.accepted])
        ) { admin, call in
            try await admin.cluster.repairs(of: call.names[0], starting: work)
        }
    }
}
