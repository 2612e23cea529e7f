#if INJECTED_BUGS

import Runtime
import StoreModel

extension ChunkReplicas {
    /// Copies that a write waits for.
    func quorumWithBugs(_ storageClass: StorageClass, replicas: Int) -> Int {
        self.settings.injects(.chunkQuorumOfOne) ? 1 : min(storageClass.writeQuorum, replicas)
    }
}

#endif
