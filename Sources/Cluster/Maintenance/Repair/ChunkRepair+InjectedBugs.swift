#if INJECTED_BUGS

import ChunkClient
import MetadataClient
import PeerProtocol
import Runtime
import StoreModel

extension ChunkRepair {
    /// Whether a node's index has a chunk, whose bytes may be damaged.
    func isInIndex(_ chunk: ChunkName, on node: NodeID) async -> Bool {
        guard self.settings.injects(.handoffTrustsIndex) else { return false }
        let missing = try? await self.metadata.caller.missingChunks(among: [chunk], on: node, within: self.chunkTimeout)
        return missing == []
    }
}

#endif
