/// A node in the layout.
package struct LayoutNode: Hashable, Sendable, BinaryRecord {
    /// Longest name of a node and of a zone, in bytes.
    private static let nameBytes = 255
    private static let addressBytes = 512

    package let id: NodeID
    /// The name in the configuration, for example "n1".
    package let name: String
    /// Failure domain: replica sets prefer distinct zones.
    package let zone: String
    /// Weight of the node, in bytes; 0 after it has left the cluster for good.
    package let capacityBytes: UInt64
    /// Host and port of the peer protocol, for example "10.0.0.1:7332".
    package let address: String

    package init(id: NodeID, name: String, zone: String, capacityBytes: UInt64, address: String) {
        self.id = id
        self.name = name
        self.zone = zone
        self.capacityBytes = capacityBytes
        self.address = address
    }

    /// Whether only the id is left of a former member, to keep its number in ballots taken.
    package var isForgotten: Bool { self.name.isEmpty }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.id = try NodeID(from: &reader)
        self.name = try reader.readString(limit: Self.nameBytes)
        self.zone = try reader.readString(limit: Self.nameBytes)
        self.capacityBytes = try reader.read()
        self.address = try reader.readString(limit: Self.addressBytes)
    }

    package func encode(into writer: inout ByteWriter) {
        assert(self.name.utf8.count <= Self.nameBytes, "The name of a node is bounded.")
        assert(self.zone.utf8.count <= Self.nameBytes, "The name of a zone is bounded.")
        assert(self.address.utf8.count <= Self.addressBytes, "An address is bounded.")
        self.id.encode(into: &writer)
        writer.writeString(self.name)
        writer.writeString(self.zone)
        writer.write(self.capacityBytes)
        writer.writeString(self.address)
    }
}

/// The replica set of each partition.
package struct ReplicaSets: Hashable, Sendable {
    /// For each partition of the ring the indices of its nodes, in ring order, without duplicates.
    package let ring: [[UInt16]]
    /// The replica set of the system partition.
    package let system: [UInt16]

    package init(ring: [[UInt16]], system: [UInt16]) {
        self.ring = ring
        self.system = system
    }

    package subscript(_ partition: PartitionID) -> [UInt16] {
        partition.index.map { self.ring[$0] } ?? self.system
    }
}

/// The layout by which a node became a replica of a partition.
///
/// Data that the node has from an earlier time as a replica is not valid.
package struct ReplicaEntry: Hashable, Sendable, BinaryRecord {
    package let partition: PartitionID
    /// Index of the node.
    package let node: UInt16
    /// Epoch of the joint layout that added the node.
    package let epoch: UInt64

    package init(partition: PartitionID, node: UInt16, epoch: UInt64) {
        self.partition = partition
        self.node = node
        self.epoch = epoch
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.partition = try PartitionID(from: &reader)
        self.node = try reader.read()
        self.epoch = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        self.partition.encode(into: &writer)
        writer.write(self.node)
        writer.write(self.epoch)
    }

    package static func precedes(_ left: Self, _ right: Self) -> Bool {
        (left.partition, left.node) < (right.partition, right.node)
    }
}

/// The agreed layout of the cluster: stable, or joint while replica sets change (joint consensus).
///
/// A change takes two steps, and each adds one to the epoch: stable e, joint e + 1, stable e + 2. In a joint layout
/// every quorum needs a majority of the old replica set and one of the new.
///
///     version u8 = 2 or 3 | epoch u64 | nodes: u32 count, each
///     | replica sets: u32 count (256), each u8 count and node indices u16
///     | system: u8 count, indices u16
///     | old? : replica sets and system, likewise
///     | entries: u32 count, each partition u16, node u16, epoch u64
///     | in version 3, which has codes: u32 count, each ``CodedSets`` | default ``BucketCode``
///
/// Source: docs/protocol/layout.md.
package struct LayoutRecord: Hashable, Sendable, BinaryRecord {
    /// Maximum number of entries: an old and a new replica set for each partition.
    package static let entriesMax = 2 * (Limit.partitions * Limit.replicas + Limit.systemReplicas)
    private static let version: UInt8 = 2
    private static let codedVersion: UInt8 = 3

    /// 1 for the first layout; 0 means that no layout exists yet.
    package let epoch: UInt64
    /// A node's index in this list is its number in ballots, for ever.
    ///
    /// Nodes that have left stay in the list with a capacity of 0 and are in no set, except in the old sets of a joint
    /// layout.
    package let nodes: [LayoutNode]
    /// The replica sets; in a joint layout the new ones.
    package let sets: ReplicaSets
    /// The old replica sets while their data migrates; nil in a stable layout.
    package let old: ReplicaSets?
    /// Replicas that were added after the first layout, sorted by partition and node.
    package let entries: [ReplicaEntry]
    /// The erasure codes that are enabled; only under ``ClusterFormat/second``.
    package var codes: [CodedSets] = []
    /// The code of buckets without a setting, which is among ``codes``; nil for replicas.
    package var defaultCode: ErasureCode?

    package init(
        epoch: UInt64,
        nodes: [LayoutNode],
        replicaSets: [[UInt16]],
        systemSet: [UInt16],
        old: ReplicaSets? = nil,
        entries: [ReplicaEntry] = []
    ) {
        assert(old.map { $0.ring.count == replicaSets.count } ?? true, "Old and new sets have the same partitions.")
        self.epoch = epoch
        self.nodes = nodes
        self.sets = ReplicaSets(ring: replicaSets, system: systemSet)
        self.old = old
        self.entries = entries
    }

    package var replicaSets: [[UInt16]] { self.sets.ring }
    package var systemSet: [UInt16] { self.sets.system }
    package var isJoint: Bool { self.old != nil }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == Self.version || version == Self.codedVersion else {
            throw .unsupportedVersion(version)
        }
        self.epoch = try reader.read()
        self.nodes = try reader.readList(limit: Limit.nodes)
        let nodes = self.nodes
        guard !nodes.isEmpty else { throw .invalid("layout without nodes") }
        // A node with two indices would count twice in a majority.
        guard Set(nodes.map(\.id)).count == nodes.count else { throw .invalid("node named twice") }
        self.sets = try Self.sets(from: &reader, of: nodes, mayHaveLeft: false)
        let old = try reader.readOptional { reader throws(RecordError) in
            try Self.sets(from: &reader, of: nodes, mayHaveLeft: true)
        }
        self.old = old
        self.entries = try reader.readList(limit: Self.entriesMax)
        guard old == nil || self.epoch > 1 else { throw .invalid("joint layout without old sets") }
        try self.checkEntries()
        guard version == Self.codedVersion else { return }
        self.codes = try reader.readList(limit: CodedSets.countMax) { reader throws(RecordError) in
            try CodedSets(from: &reader, of: nodes, isJoint: old != nil)
        }
        self.defaultCode = try BucketCode(from: &reader).code
        let codes = Set(self.codes.map(\.code))
        guard !codes.isEmpty, codes.count == self.codes.count, self.defaultCode.map(codes.contains) ?? true else {
            throw .invalid("codes")
        }
    }

    /// The sets of a code; nil if it is not enabled.
    package func sets(of code: ErasureCode) -> CodedSets? { self.codes.first { $0.code == code } }

    /// The code of new content in a bucket; nil for replicas, also if its code is not enabled.
    package func code(of bucket: BucketSettings) -> ErasureCode? {
        guard !self.codes.isEmpty else { return nil }
        guard let own = bucket.code else { return self.defaultCode }
        return own.code.flatMap(self.sets(of:))?.code
    }

    private static func sets(
        from reader: inout ByteReader,
        of nodes: [LayoutNode],
        mayHaveLeft: Bool
    ) throws(RecordError) -> ReplicaSets {
        func indices(_ reader: inout ByteReader) throws(RecordError) -> [UInt16] {
            let count = Int(try reader.read(UInt8.self))
            guard (1...nodes.count).contains(count) else { throw .invalid("replica set size") }
            var indices: [UInt16] = []
            for _ in 0..<count {
                let index: UInt16 = try reader.read()
                guard index < nodes.count, !indices.contains(index) else { throw .invalid("replica set") }
                guard mayHaveLeft || nodes[Int(index)].capacityBytes > 0 else { throw .invalid("capacity") }
                indices.append(index)
            }
            return indices
        }
        let ring = try reader.readList(limit: Limit.partitions) { reader throws(RecordError) in try indices(&reader) }
        guard ring.count == Limit.partitions else { throw .invalid("partitions") }
        return ReplicaSets(ring: ring, system: try indices(&reader))
    }

    private func checkEntries() throws(RecordError) {
        for (entry, next) in zip(self.entries, self.entries.dropFirst()) {
            guard ReplicaEntry.precedes(entry, next) else { throw .invalid("order of entries") }
        }
        for entry in self.entries {
            guard (2...max(2, self.epoch)).contains(entry.epoch) else {
                throw .invalid("epoch of an entry")
            }
            guard
                self.sets[entry.partition].contains(entry.node)
                    || self.old?[entry.partition].contains(entry.node) == true
            else { throw .invalid("entry of no replica") }
        }
    }

    package func encode(into writer: inout ByteWriter) {
        assert(self.nodes.count <= Limit.nodes, "Nodes are bounded.")
        assert(self.entries.count <= Self.entriesMax, "Entries are bounded.")
        writer.write(self.codes.isEmpty ? Self.version : Self.codedVersion)
        writer.write(self.epoch)
        writer.writeList(self.nodes)
        Self.write(self.sets, into: &writer)
        writer.writeOptional(self.old) { Self.write($1, into: &$0) }
        writer.writeList(self.entries)
        guard !self.codes.isEmpty else { return }
        writer.writeList(self.codes) { $1.encode(into: &$0, isJoint: self.isJoint) }
        BucketCode(self.defaultCode).encode(into: &writer)
    }

    private static func write(_ sets: ReplicaSets, into writer: inout ByteWriter) {
        func write(_ indices: [UInt16], _ writer: inout ByteWriter) {
            writer.write(UInt8(indices.count))
            for index in indices { writer.write(index) }
        }
        writer.writeList(sets.ring) { write($1, &$0) }
        write(sets.system, &writer)
    }
}
