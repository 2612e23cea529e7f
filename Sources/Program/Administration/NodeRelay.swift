import AdminAPI
import Coordinator
import FoundationEssentials
import Membership
import PeerProtocol
import Placement
import S3Gateway
import StorageNode
import StoreModel

/// Requests of operators that the node at the admin port relays to others, as JSON.
///
/// Source: docs/protocol/messages.md, "Requests of operators".
struct NodeRelay: Sendable {
    enum Request: Codable, Sendable {
        case status
        /// The sender waits to be added.
        case introduce(address: String)
        /// Keys or identities have changed, so the receiver drops its cache of them.
        case accessChanged
        case copies
        case traffic
        /// The ids of the members that respond to the receiver.
        case reachable
        case stopIntent
        /// Which of these buckets have objects with a public ACL at the receiver.
        case publicObjects(buckets: [UInt64])
        case repairs(start: RepairWork?)
        case lost(after: String?)
        /// The disks of the receiver, after the change if there is one.
        case disks(change: DiskRequest?)
        case secret(kind: SecretKind, step: RotatingSecret.Step, challenge: String, fingerprint: String?)
    }

    /// One of the two is set.
    private struct Reply<Value: Codable>: Codable {
        var value: Value?
        var error: String?
    }

    /// Longer than a node needs to find that it has no quorum.
    private static let timeout = Duration.seconds(5)

    let monitor: NodeMonitor
    let keys: KeyDirectory

    /// Sends a request to a member, which may be this node.
    ///
    /// - Throws: `unavailable` if it does not respond; `conflict` if it refuses the request.
    func send<Value: Codable>(
        _ request: Request,
        to node: LayoutNode,
        within timeout: Duration = Self.timeout
    ) async throws(AdminError) -> Value {
        try await Self.send(request, to: node, by: self.monitor.admin.caller, within: timeout)
    }

    static func send<Value: Codable>(
        _ request: Request,
        to node: LayoutNode,
        by caller: PeerCaller,
        within timeout: Duration = Self.timeout
    ) async throws(AdminError) -> Value {
        let bytes: [UInt8]
        do throws(PeerCallError) {
            bytes = try await caller.relay(Self.encode(request), to: node.id, within: timeout)
        } catch {
            throw AdminError(.unavailable, "\(node.name) does not respond")
        }
        let reply = try? AdminJSON.decode(Reply<Value>.self, from: Data(bytes))
        guard let value = reply?.value else {
            throw AdminError(.conflict, "\(node.name): \(reply?.error ?? "unexpected reply, from another release?")")
        }
        return value
    }

    /// Sends a request to several members at once.
    ///
    /// - Returns: the reply of each one that responds; nil if this release cannot read it.
    func gather<Value: Codable & Sendable>(_ request: Request, from nodes: [LayoutNode]) async -> [NodeID: Value?] {
        await Self.gather(request, from: nodes, by: self.monitor.admin.caller)
    }

    static func gather<Value: Codable & Sendable>(
        _ request: Request,
        from nodes: [LayoutNode],
        by caller: PeerCaller,
        within timeout: Duration = Self.timeout
    ) async -> [NodeID: Value?] {
        await withTaskGroup(of: (NodeID, Value?)?.self) { group in
            for node in nodes {
                group.addTask {
                    do throws(AdminError) {
                        return (node.id, try await Self.send(request, to: node, by: caller, within: timeout) as Value)
                    } catch {
                        return error.kind == .unavailable ? nil : (node.id, nil)
                    }
                }
            }
            var replies: [NodeID: Value?] = [:]
            for await case (let node, let value)? in group {
                replies.updateValue(value, forKey: node)
            }
            return replies
        }
    }

    /// Sends the address of this node to all members, if it waits to be added.
    func introduce() async {
        let admin = self.monitor.admin
        guard admin.node.layouts.layout?.members.contains(admin.node.id) == false else { return }
        await withDiscardingTaskGroup { group in
            for member in admin.coordinator.layout?.nodes ?? [] where member.capacityBytes > 0 {
                // Repeated a second later.
                group.addTask {
                    _ = try? await self.send(.introduce(address: admin.node.description.address), to: member) as Bool
                }
            }
        }
    }

    /// Executes a request on this node.
    func answer(_ bytes: [UInt8]) async -> [UInt8] {
        let admin = self.monitor.admin
        do throws(AdminError) {
            try AdminJSON.checkText(bytes)
            switch try? AdminJSON.decode(Request.self, from: Data(bytes)) {
            case .status?: return Self.encode(Reply(value: await self.monitor.status()))
            case .introduce(let address)?:
                admin.introductions.add(address)
                return Self.encode(Reply(value: true))
            case .accessChanged?:
                self.keys.invalidate()
                self.monitor.features.invalidateCaches()
                return Self.encode(Reply(value: true))
            case .copies?: return Self.encode(Reply(value: await admin.copies()))
            case .traffic?: return Self.encode(Reply(value: self.monitor.traffic.intervals))
            case .reachable?:
                let up = await admin.answering(admin.node.layouts.layout?.members ?? [])
                return Self.encode(Reply(value: up.map { "\($0)" }))
            case .stopIntent?: return Self.encode(Reply(value: await StopClaim.Report(of: admin)))
            case .publicObjects(let buckets)?:
                return Self.encode(
                    Reply(value: await self.monitor.publicObjects.report(on: buckets.map { BucketID($0) }))
                )
            case .repairs(let work)?:
                if let work { await admin.start(work) }
                return Self.encode(Reply(value: await admin.repairs()))
            case .lost(let after)?:
                return Self.encode(Reply(value: try await admin.lost(after: after)))
            case .disks(let change)?:
                if let change { try await admin.changeDisk(change.action, at: change.path) }
                return Self.encode(Reply(value: admin.disks()))
            case .secret(let kind, let step, let challenge, let fingerprint)?:
                guard let secret = self.monitor.secrets.first(where: { $0.kind == kind }) else {
                    throw AdminError(.conflict, "no cluster secret is set")
                }
                return Self.encode(
                    Reply(value: try secret.execute(step, challenge: challenge, fingerprint: fingerprint))
                )
            case nil: throw AdminError(.invalid, "unknown request: upgrade this node")
            }
        } catch {
            return Self.encode(Reply<Bool>(error: error.message))
        }
    }

    /// Empty, which the receiver refuses, for a number that is not finite.
    private static func encode(_ value: some Encodable) -> [UInt8] {
        Array((try? AdminJSON.encode(value)) ?? Data())
    }
}
