package import Placement
package import StoreModel

/// Requests a node's ``RedundancyReport``, and tells it of lost disks.
///
///     list of (node id | disk loss u64) | is urgent u8
package struct RedundancyRequest: Hashable, Sendable, BinaryRecord {
    /// The last ``NodeEvents/diskLoss`` that the sender knows of each member that has had one.
    package var diskLosses: [NodeID: UInt64]
    /// Whether an operator waits, so that a survey that is out of date is renewed at once.
    package var isUrgent: Bool

    package init(diskLosses: [NodeID: UInt64], isUrgent: Bool) {
        self.diskLosses = diskLosses
        self.isUrgent = isUrgent
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let losses = try reader.readList(limit: Limit.nodes) { reader throws(RecordError) in
            (try NodeID(from: &reader), try reader.read(UInt64.self))
        }
        self.diskLosses = Dictionary(losses, uniquingKeysWith: max)
        self.isUrgent = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeList(self.diskLosses.sorted { $0.key < $1.key }) {
            $1.key.encode(into: &$0)
            $0.write($1.value)
        }
        writer.write(self.isUrgent)
    }
}

/// What the stores of the local node lack.
package struct StorageCondition: Sendable {
    /// Without those of writes, which the coordinator counts.
    package var events = NodeEvents()
    /// Whether the disk of the rows is within its reserve.
    package var isFull = false
    /// See the fields of the same names in `RedundancyReport`.
    package var isScanning = false
    package var isStalled = false
    package var takesNoChunks = false
    /// The disks that the settings name, with that of the data directory.
    package var disks = 1
    /// The rows that the node has refused for lack of space since its start.
    package var refusedRows = 0
    package var damagedPartitions: Set<PartitionID> = []

    package init() {}
}
