import AdminAPI
import AdminCore
import CommandSupport
import Coordinator
import Encryption
import FoundationEssentials
import Maintenance
import MetadataClient
import NodeSettings
import Placement
import StorageNode
import StoreModel

/// Operations of the admin port that involve other nodes.
struct ClusterOperations: Sendable {
    /// Pause after a node has closed its connections, so that no two are without them at once.
    private static let reconnectPause = Duration.milliseconds(300)
    /// The longest wait for the repair rounds that count the lost content.
    private static let countTimeout = Duration.seconds(10)

    let relay: NodeRelay
    let access: NodeAccess

    private var admin: NodeAdmin { self.relay.monitor.admin }

    var members: [LayoutNode] { self.admin.clusterNode.members }

    func status() async -> StatusReport {
        async let statuses = self.admin.clusterNode.memberStatuses()
        // With a node down the answer is rarely in doubt, and waiting would delay the warning.
        let monitor = self.admin.redundancy
        var redundancy = await monitor.check(within: NodeAdmin.checkTimeout) {
            $0.isCounted && $0.isCurrent || $0.up.count < $0.layout.members.count
        }
        if redundancy?.isCurrent == false, redundancy?.up.isEmpty == false {
            redundancy = await monitor.check(isUrgent: true)
        }
        let replies = await statuses
        guard let redundancy else {
            return StatusReport(forming: self.admin.node.description, replies.values.first ?? nil)
        }
        let layout = redundancy.layout
        let hasQuorum = FaultTolerance(of: layout, up: redundancy.up).nodes >= 0
        let sizes = hasQuorum ? try? await self.access.sizes() : nil
        var report = StatusReport(redundancy, replies, sizes, now: Date().timeIntervalSince1970)
        if hasQuorum {
            async let advice = self.accessAdvice()
            report.add(await self.relay.monitor.features.bucketWarnings() + advice)
        }
        let keyring = self.admin.coordinator.metadata.keyring
        if let keys = keyring.lastRecord {
            report.addKeys(keys, own: keyring.keys.versions, layout)
        }
        return report
    }

    func traffic() async -> TrafficReport {
        let replies: [NodeID: [TrafficHistory.Counts]?] = await self.relay.gather(.traffic, from: self.members)
        return TrafficReport(replies.values.flatMap { $0 ?? [] }, now: Int(Date().timeIntervalSince1970))
    }

    func plan(_ request: LayoutChangeRequest) async throws(AdminError) -> PlanReport {
        let (layout, change) = try await self.admin.resolve(request)
        let loss = try await self.loss(by: request)
        do throws(LayoutPlanError) {
            var plan = PlanReport(
                Layout(try change.joint(after: layout.record)),
                after: layout,
                await self.admin.clusterNode.memberStatuses()
            )
            plan.loss = loss
            return plan
        } catch {
            throw AdminError(.invalid, "no valid layout with these nodes: \(error)")
        }
    }

    func repairs(of node: String, starting work: RepairWork?) async throws(AdminError) -> RepairReport {
        try await self.relay.send(.repairs(start: work), to: try self.member(node))
    }

    func lost(of node: String, after: String?) async throws(AdminError) -> LostReport {
        try await self.relay.send(.lost(after: after), to: try self.member(node), within: .seconds(25))
    }

    func disks() async -> DiskList {
        let replies: [NodeID: [DiskReport]?] = await self.relay.gather(.disks(change: nil), from: self.members)
        // A new node gets its disks before it joins.
        let isMember = self.members.contains { $0.id == self.admin.node.id }
        let disks = self.members.flatMap { replies[$0.id].flatMap(\.self) ?? [] }
        return DiskList(disks: isMember ? disks : disks + self.admin.disks())
    }

    /// - Returns: the disks of the node afterwards.
    func change(_ request: DiskRequest) async throws(AdminError) -> DiskList {
        // This node may be no member yet.
        let node = try request.node.map(self.member) ?? self.admin.node.description
        return DiskList(disks: try await self.relay.send(.disks(change: request), to: node))
    }

    // MARK: Losses

    /// What the change may lose: the only copies on a member that is down; nil for nothing.
    func loss(by change: LayoutChangeRequest) async throws(AdminError) -> String? {
        guard let name = change.remove ?? change.replace?.old else { return nil }
        let node = try LayoutCandidates.find(name, in: self.members.filter { $0.capacityBytes > 0 }, kind: "member")
        guard await self.admin.redundancy.check()?.up.contains(node.id) != true else { return nil }
        return await self.lossText().map {
            "\(node.name) is down, and \($0); the change waits for such content until: triolet layout give-up"
        }
    }

    /// Refuses a layout change that lacks its majority, since no confirmation could help it.
    func checkMajority() async throws(AdminError) {
        guard let redundancy = await self.admin.redundancy.check() else { return }
        for replicas in redundancy.layout.quorumSets(of: .system)
        where replicas.count(where: redundancy.up.contains) <= replicas.count / 2 {
            throw AdminError(.unavailable, "no quorum; nothing was changed (see triolet status)")
        }
    }

    /// What forgetting a failed disk may lose; nil for nothing.
    func loss(by request: DiskRequest) async throws(AdminError) -> String? {
        guard request.action == .forget else { return nil }
        let node = try request.node.map(self.member) ?? self.admin.node.description
        let disks: [DiskReport] = try await self.relay.send(.disks(change: nil), to: node)
        let path = NodeConfiguration.diskPath(request.path)
        guard
            let failed = disks.first(where: {
                $0.state == .failed && ($0.path == path || $0.number == Int(request.path))
            })
        else { return nil }
        return await self.lossText().map { "\(failed.path) is not given up: \($0)" }
    }

    /// Says how much content the responding nodes lack; nil if they are known to lack none.
    private func lossText() async -> String? {
        let redundancy = await self.admin.redundancy.check(within: Self.countTimeout, until: \.knowsAllLosses)
        guard redundancy?.isScanning != true else {
            return "whether it has the only copy of some content is unknown while a disk is being"
                + " scanned (see triolet disk)"
        }
        guard let redundancy, redundancy.knowsAllLosses else {
            return "whether it has the only copy of some content is unknown, checking" + " (see triolet status)"
        }
        let deficit = redundancy.deficit
        guard deficit.lostChunks > 0 else { return nil }
        return "it may have the only copy of \(ByteSize.text(bytes: deficit.lostBytes))"
            + " in \(deficit.lostChunks) chunks (see triolet repair lost)"
    }

    // MARK: Single nodes

    func copies(of node: String) async throws(AdminError) -> CopiesReport {
        try await self.relay.send(.copies, to: try self.member(node))
    }

    private func member(_ name: String) throws(AdminError) -> LayoutNode {
        try LayoutCandidates.find(name, in: self.members, kind: "member")
    }

    // MARK: Secrets

    func rotate(_ request: RotationRequest) async throws(AdminError) -> RotationReport {
        let members = self.members
        let challenge = SecretFile.random(32).text
        func execute(
            _ step: RotatingSecret.Step,
            fingerprint: String?,
            on node: LayoutNode
        ) async throws(AdminError) -> RotatingSecret.State {
            try await self.relay.send(
                .secret(kind: request.secret, step: step, challenge: challenge, fingerprint: fingerprint),
                to: node
            )
        }
        var states: [RotatingSecret.State] = []
        for node in members { states.append(try await execute(.check, fingerprint: nil, on: node)) }
        try Self.check(states, of: members, request: request)
        for node in members {
            _ = try await execute(.accept, fingerprint: states[0].fingerprint, on: node)
        }
        for node in members {
            _ = try await execute(.revoke, fingerprint: states[0].fingerprint, on: node)
            if request.secret == .cluster { try? await Task.sleep(for: Self.reconnectPause) }
        }
        return RotationReport(
            nodes: members.count,
            changed: states.contains(where: \.isChanged),
            previous: states[0].hasPrevious
        )
    }

    private static func check(
        _ states: [RotatingSecret.State],
        of members: [LayoutNode],
        request: RotationRequest
    ) throws(AdminError) {
        let groups = Dictionary(grouping: zip(members, states), by: \.1.fingerprint).values.map {
            $0.map(\.0.name).joined(separator: ",")
        }
        guard groups.count == 1 else {
            throw AdminError(
                .conflict,
                "nothing was changed: the files differ between " + groups.sorted().joined(separator: " and ")
            )
        }
        guard request.secret == .root, request.force != true, states.contains(where: \.revokesUsed) else { return }
        throw AdminError(
            .conflict,
            "nothing was changed: clients may still use the secret that this revokes"
                + " (repeat this once it has been unused for 5 minutes, or add --force)"
        )
    }
}
