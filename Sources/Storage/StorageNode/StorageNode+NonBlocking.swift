import MetadataStore
import PeerProtocol
import Placement
package import Register
package import Runtime
package import StoreModel
import Synchronization
import Wire

/// Non-blocking requests, which run on the caller's event loop without a task.
///
/// Only requests that succeed are answered here: each refusal and each failure is left to
/// ``StorageNode/handle(_:from:)``.
extension StorageNode {
    package func tryHandle(_ message: PeerMessage, from node: NodeID) -> PeerMessage? {
        guard PeerRequest.isRegisterWithoutValue(message),
            case .register(let key, let request)? = try? PeerRequest(message),
            let reply = self.tryExecute(request, on: key, under: message.epoch)
        else { return nil }
        return PeerReply.register(reply).message(epoch: message.epoch)
    }

    package func tryExecute(_ request: RegisterRequest, on key: RegisterKey, under epoch: UInt64) -> RegisterReply? {
        // The rows switch to a new layout before `layouts` does, and compare the epoch once more.
        guard self.isInService, self.requestCount < self.settings.requestsMax,
            self.announcement.withLock({ $0.isComplete }),
            self.layouts.hasReplica(self.id, of: key.partition, in: epoch),
            let reply = NonBlockingAcceptor(self.rows).tryExecute(request, on: key, under: epoch)
        else { return nil }
        self.instruments.received(.register)
        return reply
    }
}
