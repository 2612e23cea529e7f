import NIOCore
import PeerProtocol
import Runtime
import SimulatedRuntime
import StoreModel
import Wire

/// Bugs injected from outside of a node's code: by its disk, its network or the client.
package struct NodeBugs: OptionSet, Hashable, Sendable {
    package let rawValue: Int

    package init(rawValue: Int) { self.rawValue = rawValue }

    /// A promise is sent before it is on disk.
    package static let promiseBeforeSync = NodeBugs(rawValue: 1 << 0)
    /// Rows are acknowledged before they are on disk.
    package static let rowsBeforeSync = NodeBugs(rawValue: 1 << 1)
    /// Chunks are acknowledged before they are on disk.
    package static let chunksBeforeSync = NodeBugs(rawValue: 1 << 2)
    /// A node's ballots repeat after a restart.
    package static let ballotsWithoutIncarnation = NodeBugs(rawValue: 1 << 3)
    /// A node acknowledges bucket fences and does not store them.
    package static let bucketFenceNotStored = NodeBugs(rawValue: 1 << 4)
    /// Nodes do not remember each other's incarnations.
    package static let rolledBackDiskAccepted = NodeBugs(rawValue: 1 << 5)
    /// A put's condition is evaluated by a read before the change.
    package static let nonAtomicCondition = NodeBugs(rawValue: 1 << 6)

    /// Injects the bugs that concern a machine's disk.
    func inject(into machine: SimulatedMachine) {
        if self.contains(.rowsBeforeSync) {
            machine.engine.lie { _ in true }
        } else if self.contains(.promiseBeforeSync) {
            machine.engine.forget { batch in
                // A row without an index entry is a promise: nothing was accepted.
                let families = batch.changes.map { change in
                    switch change {
                    case .put(let family, _, _), .delete(let family, _): family
                    }
                }
                return families.contains(.rows) && !families.contains(.partitions)
            }
        }
        if self.contains(.chunksBeforeSync) { machine.disk.lie() }
    }
}

/// A node that acknowledges some requests without executing them.
struct BuggyNode: PeerHandler {
    let node: any PeerHandler
    let bugs: NodeBugs
    /// Whether coded blocks are damaged in transit at the moment.
    let corruptsReplies: @Sendable () -> Bool

    func tryHandle(_ request: PeerMessage, from sender: NodeID) -> PeerMessage? {
        self.node.tryHandle(request, from: sender)
    }

    func progress(of node: NodeID) -> NodeProgress? {
        self.bugs.contains(.rolledBackDiskAccepted) ? nil : self.node.progress(of: node)
    }

    func confirm(_ progress: NodeProgress?, rememberedBy node: NodeID) -> Bool {
        self.node.confirm(progress, rememberedBy: node)
    }

    func handle(_ request: PeerMessage, from sender: NodeID) async -> PeerMessage {
        if self.corruptsReplies(), case .readChunk(let name, _)? = try? PeerRequest(request),
            name.coded != nil, !name.isParity
        {
            let reply = await self.node.handle(request, from: sender)
            var body = reply.body
            guard let byte = body.getInteger(at: body.readerIndex, as: UInt8.self) else {
                return reply
            }
            body.setInteger(byte ^ 1, at: body.readerIndex)
            return PeerMessage(kind: reply.kind, epoch: reply.epoch, head: reply.head, body: body)
        }
        guard !self.bugs.isEmpty, let known = try? PeerRequest(request) else {
            return await self.node.handle(request, from: sender)
        }
        switch known {
        case .fence where self.bugs.contains(.bucketFenceNotStored),
            .announce where self.bugs.contains(.rolledBackDiskAccepted),
            .heartbeat where self.bugs.contains(.rolledBackDiskAccepted):
            return PeerReply.done(0).message(epoch: request.epoch)
        default:
            return await self.node.handle(request, from: sender)
        }
    }
}
