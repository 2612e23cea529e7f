import Coordinator
import NIOCore
import PeerProtocol
import Runtime
import SimulatedRuntime
import StoreModel
import Wire

#if INJECTED_BUGS
extension Set<InjectedBug> {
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
#endif

/// A node that damages some replies, and with injected bugs acknowledges requests that it ignores.
struct BuggyNode: PeerHandler {
    let node: any PeerHandler
    let settings: CoordinatorSettings
    /// Whether coded blocks are damaged in transit at the moment.
    let corruptsReplies: @Sendable () -> Bool

    func tryHandle(_ request: PeerMessage, from sender: NodeID) -> PeerMessage? {
        self.node.tryHandle(request, from: sender)
    }

    func progress(of node: NodeID) -> NodeProgress? {
        #if INJECTED_BUGS
        if self.settings.injects(.rolledBackDiskAccepted) { return nil }
        #endif
        return self.node.progress(of: node)
    }

    func confirm(_ progress: NodeProgress?, rememberedBy node: NodeID) -> Bool {
        self.node.confirm(progress, rememberedBy: node)
    }

    func handle(_ request: PeerMessage, from sender: NodeID) async -> PeerMessage {
        if self.corruptsReplies(), case .readChunk(let name, _, _)? = try? PeerRequest(request), name.coded != nil,
            !name.isParity
        {
            let reply = await self.node.handle(request, from: sender)
            var body = reply.body
            guard let byte = body.getInteger(at: body.readerIndex, as: UInt8.self) else { return reply }
            body.setInteger(byte ^ 1, at: body.readerIndex)
            return PeerMessage(kind: reply.kind, epoch: reply.epoch, head: reply.head, body: body)
        }
        #if INJECTED_BUGS
        if self.ignores(request) { return PeerReply.done(0).message(epoch: request.epoch) }
        #endif
        return await self.node.handle(request, from: sender)
    }

    #if INJECTED_BUGS
    private func ignores(_ request: PeerMessage) -> Bool {
        let ignoresFences = self.settings.injects(.bucketFenceNotStored)
        let ignoresStarts = self.settings.injects(.rolledBackDiskAccepted)
        guard ignoresFences || ignoresStarts else { return false }
        return switch try? PeerRequest(request) {
        case .fence?: ignoresFences
        case .announce?, .heartbeat?: ignoresStarts
        default: false
        }
    }
    #endif
}
