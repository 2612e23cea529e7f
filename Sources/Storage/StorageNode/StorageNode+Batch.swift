import NIOCore
import PeerProtocol
import Runtime
import StoreModel

extension StorageNode {
    /// Executes the requests of a batch at the same time, each with all checks and limits.
    func batchReply(_ requests: [PeerMessage], from node: NodeID) async -> PeerReply {
        await withTaskGroup(of: (Int, PeerMessage).self) { group in
            for (place, request) in requests.enumerated() {
                group.addTask { (place, await self.handle(request, from: node)) }
            }
            var replies = [PeerMessage?](repeating: nil, count: requests.count)
            var bytes = 0
            for await (place, reply) in group where bytes + reply.head.readableBytes <= RequestBatcher.replyBytesMax {
                bytes += reply.head.readableBytes
                replies[place] = reply
            }
            return .batch(replies)
        }
    }
}
