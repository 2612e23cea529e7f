package import ChunkStore
package import MetadataStore
import StoreModel
package import Wire

/// Identity, capacity and limits of a storage node.
package struct StorageNodeSettings: Hashable, Sendable {
    /// Name for operators.
    package var name: String
    package var zone: String
    /// Capacity in bytes, at least 1: the node's weight in the layout.
    package var capacityBytes: UInt64
    /// Address of the peer port for other nodes.
    package var address: String

    /// Requests in flight; further ones are refused as `overloaded`.
    package var requestsMax: Int
    /// Memory of register requests and pages of rows in flight, in bytes; further ones wait.
    package var rowBytesMax: Int
    /// Memory of chunks being pulled, in bytes; further pulls wait.
    ///
    /// Enough for four, one per file thread: more would only wait for the disk. Separate from the memory of reads, so
    /// that two nodes that pull from each other cannot deadlock.
    package var pullBytesMax: Int
    /// Memory of the chunks that repair pulls and reconstructs, in bytes for each disk of the node.
    package var repairBytesPerDisk = 16 << 20
    /// Memory of relayed chunks that wait for their pulls, in bytes; further ones are read again.
    ///
    /// The node's own pulls from relays have twice as much.
    package var relayBytesMax = 16 << 20
    /// Timeout of one source of a pull.
    package var sourceTimeout: Duration
    /// Hedge delay: after it a pull sends the same request to the next source, too.
    ///
    /// Its chunk may then be in memory twice for a moment.
    package var hedgeDelay: Duration
    /// No further source is tried after this time.
    package var pullTimeout: Duration
    /// The codec of new blocks; blocks of every codec are read.
    package var codec = BlockCodec.planes
    /// Whether a start adds the data disks that are empty, without an operator.
    package var addsDisks = false
    /// Settings of the chunk store.
    package var chunks = ChunkStoreSettings()
    /// Settings of the metadata store.
    package var rows = RowSettings()

    package init(name: String, zone: String, capacityBytes: UInt64, address: String) {
        precondition(capacityBytes > 0, "Only nodes that leave have no capacity.")
        self.name = name
        self.zone = zone
        self.capacityBytes = capacityBytes
        self.address = address
        self.requestsMax = 1_024
        self.rowBytesMax = 64 << 20
        self.pullBytesMax = 16 << 20
        self.sourceTimeout = .seconds(4)
        self.hedgeDelay = .milliseconds(300)
        self.pullTimeout = .seconds(6)
    }

    func node(_ id: NodeID) -> LayoutNode {
        LayoutNode(id: id, name: self.name, zone: self.zone, capacityBytes: self.capacityBytes, address: self.address)
    }
}
