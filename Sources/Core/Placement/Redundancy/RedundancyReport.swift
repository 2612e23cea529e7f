package import StoreModel

/// What one node contributes to the ``Redundancy`` of the cluster.
///
///     events | is full u8 | lacks rows u8 | is scanning u8 | is stalled u8 | takes no chunks u8
///     | list of partition with damaged rows
///     | list of (copyset | number u64) | overdue copies u32
///     | last survey? | last survey with all members?
package struct RedundancyReport: Hashable, Sendable, BinaryRecord {
    /// Stands for a node of release 0.2.0, which responds and has no report.
    package static var ofOlderRelease: RedundancyReport { RedundancyReport(NodeEvents()) }

    package var events: NodeEvents
    /// Whether the disk of its rows is within its reserve, so that it counts for no write.
    package var isFull = false
    /// Whether it has refused rows for lack of space, and has not fetched them since.
    package var lacksRows = false
    /// Whether it has volumes that are not scanned yet, so that its index may lack chunks.
    package var isScanning = false
    /// Whether one of its disks does not answer, and has not failed yet.
    package var isStalled = false
    /// Whether all its data disks are full, draining or out of service.
    package var takesNoChunks = false
    /// The partitions in which it knows of a damaged row of its own.
    package var damagedPartitions: Set<PartitionID> = []
    /// Where the chunks are that the node's writes have left incomplete.
    ///
    /// Each has the number of its last ``NodeEvents/incompleteWrite`` that is not repaired.
    /// At most ``Copyset/countMax``, and ``Copyset/any``.
    package var writes: [Copyset: UInt64] = [:]
    /// The copies in its repair queue whose first attempt has failed.
    package var overdueCopies: UInt32 = 0
    /// The last survey since the node's start.
    package var lastSurvey: Survey?
    /// The last survey to which all members have responded; it outlasts restarts.
    package var fullSurvey: Survey?

    package init(_ events: NodeEvents) { self.events = events }

    /// Whether the node can check its partitions, and apply their lifecycle rules.
    var canTakeShare: Bool { self.events.incarnation > 0 && !self.lacksRows }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.events = try NodeEvents(from: &reader)
        self.isFull = try reader.readBool()
        self.lacksRows = try reader.readBool()
        self.isScanning = try reader.readBool()
        self.isStalled = try reader.readBool()
        self.takesNoChunks = try reader.readBool()
        self.damagedPartitions = try Set(from: &reader)
        let writes = try reader.readList(limit: Copyset.countMax + 1) { reader throws(RecordError) in
            (try Copyset(from: &reader), try reader.read(UInt64.self))
        }
        self.writes = Dictionary(writes, uniquingKeysWith: max)
        self.overdueCopies = try reader.read()
        self.lastSurvey = try reader.readOptional()
        self.fullSurvey = try reader.readOptional()
    }

    package func encode(into writer: inout ByteWriter) {
        self.events.encode(into: &writer)
        writer.write(self.isFull)
        writer.write(self.lacksRows)
        writer.write(self.isScanning)
        writer.write(self.isStalled)
        writer.write(self.takesNoChunks)
        self.damagedPartitions.encode(into: &writer)
        writer.writeList(self.writes.sorted { $0.key < $1.key }) {
            $1.key.encode(into: &$0)
            $0.write($1.value)
        }
        writer.write(self.overdueCopies)
        writer.writeOptional(self.lastSurvey)
        writer.writeOptional(self.fullSurvey)
    }
}
