import MetadataStore
import Placement
package import StoreModel

/// Which acknowledged writes a set of directories is certain to have.
///
/// A write is acknowledged by a majority of its partition's replicas. It is certain to be there if each majority
/// includes a directory that was copied after it.
package struct SalvageCoverage: Hashable, Sendable {
    /// Partitions of the ring of which every majority has a directory.
    package private(set) var complete = 0
    /// Partitions with fewer directories: writes that these replicas had missed are lost.
    package private(set) var partial = 0
    /// Partitions without a directory: even the names of their keys are lost.
    package private(set) var lost = 0
    /// Whether every majority of the replicas of buckets, keys and quotas has a directory.
    package private(set) var hasSettings = false
    /// The last write of the oldest directory; later ones may be missing.
    ///
    /// Nil if it is unknown.
    package let cutoff: HybridTime?

    init(of sources: [SalvageSource], by record: LayoutRecord?) {
        self.cutoff = sources.compactMap { $0.rows?.lastWrite }.min()
        guard let layout = record.map(Layout.init) else {
            self.partial = Limit.partitions
            return
        }
        // A directory from before a node joined a partition lacks its rows.
        func replicas(of partition: PartitionID) -> (found: Int, of: Int) {
            let set = layout.quorumSets(of: partition)[0]
            let found = set.count { node in
                let entry = layout.entryEpoch(of: node, in: partition) ?? 1
                return sources.contains {
                    $0.rows?.node == node && $0.rows?.layout?.epoch ?? 0 >= (entry > 1 ? entry + 1 : 1)
                }
            }
            return (found, set.count)
        }
        for partition in PartitionID.all {
            let (found, count) = replicas(of: partition)
            let isComplete = found + count / 2 + 1 > count
            if partition == .system {
                self.hasSettings = isComplete
            } else if isComplete {
                self.complete += 1
            } else if found > 0 {
                self.partial += 1
            } else {
                self.lost += 1
            }
        }
    }
}
