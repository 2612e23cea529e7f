package import AdminAPI
import CommandSupport
import Coordinator
import Membership
import NIOHTTP1
import NodeSettings
import PeerProtocol
import Placement
import StorageNode

// swift-format-ignore
/// The state of the cluster, its layout and its secrets.
extension Endpoints {
    static let ofCluster: [any AnyEndpoint<Administrator>] = [
        Self.cluster, Self.nodes, Self.status, Self.layout, Self.planLayout, Self.changeLayout,
        Self.giveUpContent, Self.rotateSecret, Self.traffic, Self.claimStop,
    ]

    package static let cluster = Endpoint<EmptyBody, ClusterSummary>(
        .GET, "/v1/cluster", access: .localReads,
        .init("getCluster", "Get the version and the readiness of this node.")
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
        .GET, "/v1/nodes", access: .localReads,
        .init("listNodes", "List the nodes of the layout.")
    ) { admin, _ in NodeList(nodes: await admin.local.nodes()) }

    package static let status = Endpoint<EmptyBody, StatusReport>(
        .GET, "/v1/status", access: .localReads,
        .init("getStatus", "Get the health of the cluster, with warnings and their cures.")
    ) { admin, _ in await admin.cluster.status() }

    static let traffic = Endpoint<EmptyBody, TrafficReport>(
        .GET, "/v1/traffic", access: .localReads,
        .init("getTraffic", "Get the S3 requests of all nodes in the last 15 minutes.")
    ) { admin, _ in await admin.cluster.traffic() }

    package static let layout = Endpoint<EmptyBody, LayoutReport>(
        .GET, "/v1/layout", access: .localReads,
        .init("getLayout", "Get the nodes, waiting ones too, and the replicas of each partition.")
    ) { admin, _ in await admin.local.layout() }

    package static let planLayout = Endpoint<LayoutChangeRequest, PlanReport>(
        .POST, "/v1/layout/plan", access: .localReads,
        .init("planLayoutChange", "Compute what a layout change would move; change nothing.")
    ) { admin, call in try await admin.cluster.plan(call.body) }

    package static let changeLayout = Endpoint<LayoutChangeRequest, LayoutReport>(
        .POST, "/v1/layout/change", access: .localReads,
        .init(
            "changeLayout", "Add, remove, replace, change or forget one node.",
            query: [.confirm],
            statuses: [.ok, .accepted]
        )
    ) { admin, call in
        let change = try await admin.local.resolve(call.body).1
        try await call.confirm {
            guard let loss = try await admin.cluster.loss(by: call.body) else { return nil }
            try await admin.cluster.checkMajority()
            return loss
        }
        if try await !admin.local.begin(change) { call.status = .accepted }
        return await admin.local.layout()
    }

    package static let giveUpContent = Endpoint<EmptyBody, LayoutReport>(
        .POST, "/v1/layout/give-up", access: .localReads,
        .init(
            "giveUpContent", "Let the layout change end without the content that no running node has.",
            query: [.confirm],
            statuses: [.accepted]
        )
    ) { admin, call in
        let joint = try admin.local.jointLayout()
        try await call.confirm { "this gives up, for good, the content that no running node has (triolet repair lost)" }
        await admin.local.coordinator.membership.giveUpContent(of: joint)
        call.status = .accepted
        return await admin.local.layout()
    }

    package static let claimStop = Endpoint<StopRequest, StopReport>(
        .POST, "/v1/stop-claim", access: .localReads,
        .init("claimStop", "Ask whether this node may stop; if so, the others wait for it.")
    ) { admin, call in await admin.cluster.claimStop(call.body) }

    package static let rotateSecret = Endpoint<RotationRequest, RotationReport>(
        .POST, "/v1/secrets/rotate", access: .token,
        .init("rotateSecret", "Make all nodes read the files of a secret again.")
    ) { admin, call in try await admin.cluster.rotate(call.body) }
}
