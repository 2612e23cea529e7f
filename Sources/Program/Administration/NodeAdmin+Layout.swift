package import AdminAPI
import CommandSupport
import Coordinator
import Membership
import NodeSettings
import ObjectStore
import Placement
import Runtime
import StorageNode
import StoreModel

extension NodeAdmin {
    /// After this the response is 202 and the change continues in the background.
    private static let changeTimeout = Duration.seconds(5)

    package func layout() async -> LayoutReport {
        await self.layout(waiting: self.nonMembers(at: []))
    }

    private func memberLayout() throws(AdminError) -> Layout {
        guard let layout = self.node.layouts.layout, self.coordinator.membership.isMember else {
            throw AdminError(.unavailable, "this node is not a member of the cluster (use the admin port of a member)")
        }
        return layout
    }

    /// The layout of the change in progress.
    func jointLayout() throws(AdminError) -> Layout {
        let layout = try self.memberLayout()
        guard layout.isJoint else { throw AdminError(.conflict, "no layout change is in progress") }
        return layout
    }

    /// The layout from which a change can start.
    func stableLayout() throws(AdminError) -> Layout {
        let layout = try self.memberLayout()
        guard !layout.isJoint else {
            throw AdminError(
                .conflict,
                "another layout change is in progress (epoch \(layout.epoch)): retry when it ends"
            )
        }
        return layout
    }

    /// The change that a request names, and the stable layout that it starts from.
    func resolve(_ change: LayoutChangeRequest) async throws(AdminError) -> (Layout, MembershipChange) {
        let layout = try self.stableLayout()
        let named = [change.add, change.replace?.new].compactMap(\.self)
        let candidates = LayoutCandidates(
            members: layout.record.nodes.filter { $0.capacityBytes > 0 },
            waiting: await self.nonMembers(at: named.filter { $0.contains(":") }),
            former: layout.record.nodes.filter { $0.capacityBytes == 0 && !$0.isForgotten }
        )
        let resolved = try candidates.resolve(change)
        try Self.checkCodes(after: resolved, in: layout.record)
        if case .update(let node) = resolved, change.set?.address != nil,
            (try? await self.connector.connect(to: node.address)) != node.id
        {
            throw AdminError(
                .conflict,
                "\(node.name) does not respond at \(node.address):" + " start it with that peer.advertise first"
            )
        }
        return (layout, resolved)
    }

    /// Changes the layout.
    ///
    /// - Returns: whether the change is complete; otherwise it continues in the background.
    func begin(_ resolved: MembershipChange) async throws(AdminError) -> Bool {
        let done: LayoutRecord?
        do throws(ClusterError) {
            done = try await self.coordinator.membership.beginLayoutChange(resolved, waiting: Self.changeTimeout)
        } catch { throw AdminError(ofLayoutChange: error) }
        return done != nil
    }

    /// Nodes that are not members, at the seeds, the members' addresses and `addresses`.
    private func nonMembers(at addresses: [String]) async -> [LayoutNode] {
        let own = self.node.description.address
        let known = self.node.layouts.layout?.record.nodes.filter { !$0.isForgotten }.map(\.address) ?? []
        return await self.coordinator.membership.nonMembers(
            at: (self.seeds + known + addresses).filter { $0 != own },
            connector: self.connector
        )
    }

    private func layout(waiting: [LayoutNode]) async -> LayoutReport {
        guard let layout = self.node.layouts.layout else {
            return LayoutReport(epoch: 0, state: .forming, nodes: [], partitions: [], system: [])
        }
        let record = layout.record
        let up = await self.answering(layout.members).union(waiting.map(\.id))
        let named = Set(record.nodes.map(\.id))
        var nodes = layout.reports(up: up)
        nodes += waiting.filter { !named.contains($0.id) }.map {
            LayoutReport.Node($0, state: .waiting, partitions: 0, up: true)
        }
        return LayoutReport(
            epoch: record.epoch,
            state: record.isJoint ? .joint : .stable,
            nodes: nodes,
            partitions: record.replicaSets.map { $0.map(Int.init) },
            system: record.systemSet.map(Int.init),
            oldPartitions: record.old?.ring.map { $0.map(Int.init) }
        )
    }
}

/// Resolves the node names of a layout change.
struct LayoutCandidates {
    let members: [LayoutNode]
    /// Nodes that can join.
    let waiting: [LayoutNode]
    /// Nodes that have left.
    var former: [LayoutNode] = []

    func resolve(_ change: LayoutChangeRequest) throws(AdminError) -> MembershipChange {
        switch (change.add, change.remove, change.replace, change.set, change.forget) {
        case (let name?, nil, nil, nil, nil):
            return .add(try self.waitingNode(name))
        case (nil, let name?, nil, nil, nil): return .remove(try self.member(name).id)
        case (nil, nil, let replacement?, nil, nil):
            let old = try self.member(replacement.old)
            let new = try self.waitingNode(replacement.new ?? old.name)
            return .replace(old.id, by: new)
        case (nil, nil, nil, let update?, nil): return .update(try self.updated(by: update))
        case (nil, nil, nil, nil, let name?):
            return .forget(try Self.find(name, in: self.former, kind: "former member").id)
        default:
            throw AdminError(.invalid, "expected exactly one of add, remove, replace, set and forget")
        }
    }

    private func updated(by update: LayoutChangeRequest.Update) throws(AdminError) -> LayoutNode {
        let old = try self.member(update.node)
        guard (1...255).contains(update.zone?.utf8.count ?? 1) else {
            throw AdminError(.invalid, "invalid zone (expected 1 to 255 bytes)")
        }
        guard update.capacity.map({ $0 >= 64 << 20 && $0 <= 1 << 60 }) ?? true else {
            throw AdminError(.invalid, "invalid capacity (expected at least 64MiB)")
        }
        guard let address = SocketName(update.address ?? old.address), !address.isWildcard,
            address.host.utf8.count <= 255
        else {
            throw AdminError(.invalid, "invalid address (expected host:port)")
        }
        return LayoutNode(
            id: old.id,
            name: old.name,
            zone: update.zone ?? old.zone,
            capacityBytes: update.capacity ?? old.capacityBytes,
            address: address.description
        )
    }

    private func waitingNode(_ name: String) throws(AdminError) -> LayoutNode {
        do { return try Self.find(name, in: self.waiting, kind: "waiting node") } catch {
            throw AdminError(error.kind, error.message + "; a node of another cluster needs an empty directory to join")
        }
    }

    private func member(_ name: String) throws(AdminError) -> LayoutNode {
        try Self.find(name, in: self.members, kind: "member")
    }

    /// The only node with this name, id prefix (at least 4 digits) or address.
    static func find(_ name: String, in nodes: [LayoutNode], kind: String) throws(AdminError) -> LayoutNode {
        var found = nodes.filter { $0.name == name || $0.address == name }
        if found.isEmpty, name.utf8.count >= 4 {
            found = nodes.filter { "\($0.id)".hasPrefix(name.lowercased()) }
        }
        guard let node = found.first else {
            let all = nodes.map { "\($0.name) (\($0.id.short))" }.joined(separator: ", ")
            throw AdminError(.unknown, "no such \(kind): \(name) (valid: \(all.isEmpty ? "none" : all))")
        }
        guard found.count == 1 else {
            let ids = found.map(\.id.short).joined(separator: ", ")
            throw AdminError(.unknown, "ambiguous \(kind) \(name) (valid ids: \(ids))")
        }
        return node
    }
}

extension AdminError {
    fileprivate init(ofLayoutChange error: ClusterError) {
        switch error.code {
        case .quorumUnavailable, .outcomeUnknown:
            self.init(.unavailable, "no quorum, the change may have started: \(error)")
        case .internalError: self.init(.invalid, "no valid layout with these nodes: \(error)")
        case .busy: self.init(.conflict, "\(error)")
        default: self.init(.unavailable, "\(error)")
        }
    }
}

extension LayoutReport.Node {
    init(_ node: LayoutNode, state: State, partitions: Int, up: Bool) {
        self.init(
            id: "\(node.id)",
            name: node.name,
            address: node.address,
            zone: node.zone,
            capacityBytes: node.capacityBytes,
            state: state,
            partitions: partitions,
            up: up
        )
    }
}

extension Layout {
    /// All nodes in the order of the layout.
    func reports(up: Set<NodeID>) -> [LayoutReport.Node] {
        self.record.nodes.enumerated().map { index, node in
            LayoutReport.Node(
                node,
                state: self.state(of: UInt16(index)),
                partitions: self.record.replicaSets.count { $0.contains(UInt16(index)) },
                up: up.contains(node.id)
            )
        }
    }

    /// The state of the node with this index.
    func state(of index: UInt16) -> LayoutReport.Node.State {
        let node = self.record.nodes[Int(index)]
        let old = self.record.old.map { Set($0.ring.joined() + $0.system) }
        if node.capacityBytes == 0 { return old?.contains(index) == true ? .leaving : .left }
        return old?.contains(index) == false ? .joining : .member
    }
}
