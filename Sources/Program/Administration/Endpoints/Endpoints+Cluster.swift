package import AdminAPI
import Configuration
import NIOHTTP1
import PeerProtocol
import Placement
import StorageNode

// swift-format-ignore
/// The state of the cluster, its layout and its secrets.
extension Endpoints {
    static let ofCluster: [any AnyEndpoint] = [
        Self.cluster, Self.nodes, Self.status, Self.layout, Self.planLayout, Self.changeLayout,
        Self.rotateSecret,
    ]

    package static let cluster = Endpoint<EmptyBody, ClusterSummary>(
        .GET, "/v1/cluster", access: .localReads
    ) { admin, _ in
        ClusterSummary(
            version: ProductVersion.text,
            node: admin.local.node.settings.name,
            epoch: admin.local.node.layouts.epoch,
            nodes: await admin.local.nodes(),
            readiness: await admin.local.readiness()
        )
    }

    package static let nodes = Endpoint<EmptyBody, NodeList>(
        .GET, "/v1/nodes", access: .localReads
    ) { admin, _ in NodeList(nodes: await admin.local.nodes()) }

    package static let status = Endpoint<EmptyBody, StatusReport>(
        .GET, "/v1/status", access: .localReads
    ) { admin, _ in await admin.cluster.status() }

    package static let layout = Endpoint<EmptyBody, LayoutReport>(
        .GET, "/v1/layout", access: .localReads
    ) { admin, _ in await admin.local.layout() }

    package static let planLayout = Endpoint<LayoutChangeRequest, PlanReport>(
        .POST, "/v1/layout/plan", access: .localReads
    ) { admin, call in try await admin.cluster.plan(call.body) }

    package static let changeLayout = Endpoint<LayoutChangeRequest, LayoutReport>(
        .POST, "/v1/layout/change", access: .localReads
    ) { admin, call in
        if try await !admin.local.change(call.body) { call.status = .accepted }
        return await admin.local.layout()
    }

    package static let rotateSecret = Endpoint<RotationRequest, RotationReport>(
        .POST, "/v1/secrets/rotate", access: .token
    ) { admin, call in try await admin.cluster.rotate(call.body) }
}
