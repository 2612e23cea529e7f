package import StoreModel

/// The events of one node that make a ``Survey`` out of date.
///
///     incarnation u32 | disk loss u64 | damage u64 | incomplete write u64 | dropped write u64
///
/// A later event has a higher number. Those of losses grow across restarts, too; those of writes begin anew with each
/// start.
package struct NodeEvents: Hashable, Sendable, BinaryRecord {
    package var incarnation: UInt32 = 0
    /// The last loss of a disk or of volumes; 0 if there was none.
    package var diskLoss: UInt64 = 0
    /// The last discovery of a damaged chunk; 0 once all of them are replaced.
    package var damage: UInt64 = 0
    /// The last copy that a write of this node has left out; 0 if there was none.
    package var incompleteWrite: UInt64 = 0
    /// The last of these whose repair the node has given up.
    package var droppedWrite: UInt64 = 0

    package init() {}

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.incarnation = try reader.read()
        self.diskLoss = try reader.read()
        self.damage = try reader.read()
        self.incompleteWrite = try reader.read()
        self.droppedWrite = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.incarnation)
        writer.write(self.diskLoss)
        writer.write(self.damage)
        writer.write(self.incompleteWrite)
        writer.write(self.droppedWrite)
    }
}

/// The content that is not complete on its primary replicas.
///
///     missing copies u64 | lost chunks u64 | lost bytes u64 | list of copyset
///     | list of manifest id | list of (spare + 1 u8 | stripes u64)
package struct Deficit: Hashable, Sendable, BinaryRecord {
    /// The manifests with lost content that are named; with this many, there may be more.
    package static let manifestsMax = 256

    /// Copies of chunks that their primary replicas lack, or have on a node that is down.
    package var missingCopies = 0
    /// Replicated chunks and stripes that the responding nodes cannot deliver, and their content.
    package var lostChunks = 0
    package var lostBytes: UInt64 = 0
    /// Where the incomplete content is; at most ``Copyset/countMax``, and ``Copyset/any``.
    package private(set) var copysets: Set<Copyset> = []
    package private(set) var lostManifests: Set<ManifestID> = []
    /// All stripes by their spare chunks, complete ones too; under -1 those that cannot be read.
    package var stripes: [Int: Int] = [:]

    package init() {}

    package mutating func insert(_ copyset: Copyset) {
        self.copysets.insert(copyset.bounded(among: self.copysets))
    }

    package mutating func insert(lost manifest: ManifestID) {
        if self.lostManifests.count < Self.manifestsMax { self.lostManifests.insert(manifest) }
    }

    /// Whether chunks of this manifest may be among the lost ones.
    package func mayHaveLost(_ manifest: ManifestID) -> Bool {
        self.lostManifests.count >= Self.manifestsMax || self.lostManifests.contains(manifest)
    }

    /// Adds the deficit of other partitions; the sum is not bounded, and is never encoded.
    mutating func add(_ other: Deficit) {
        self.missingCopies += other.missingCopies
        self.lostChunks += other.lostChunks
        self.lostBytes += other.lostBytes
        self.copysets.formUnion(other.copysets)
        self.lostManifests.formUnion(other.lostManifests)
        self.stripes.merge(other.stripes, uniquingKeysWith: +)
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.missingCopies = try reader.readCount()
        self.lostChunks = try reader.readCount()
        self.lostBytes = UInt64(try reader.readCount())
        self.copysets = Set(try reader.readList(limit: Copyset.countMax + 1, Copyset.init(from:)))
        self.lostManifests = Set(try reader.readList(limit: Self.manifestsMax, ManifestID.init(from:)))
        let stripes = try reader.readList(limit: 256) { reader throws(RecordError) in
            (Int(try reader.read(UInt8.self)) - 1, try reader.readCount())
        }
        self.stripes = Dictionary(stripes, uniquingKeysWith: max)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt64(self.missingCopies))
        writer.write(UInt64(self.lostChunks))
        writer.write(self.lostBytes)
        writer.writeList(self.copysets.sorted()) { $1.encode(into: &$0) }
        writer.writeList(self.lostManifests.sorted()) { $1.encode(into: &$0) }
        writer.writeList(self.stripes.sorted { $0.key < $1.key }) {
            $0.write(UInt8($1.key + 1))
            $0.write(UInt64($1.value))
        }
    }
}

/// What one pass of a repair round has found in the indexes of the nodes.
///
///     epoch u64 | list of (node id | events) | list of partition | deficit
package struct Survey: Hashable, Sendable, BinaryRecord {
    /// The epoch of the layout during the whole pass.
    package var epoch: UInt64
    /// The nodes that have responded throughout, with their events before the pass.
    package var nodes: [NodeID: NodeEvents]
    /// The partitions of whose manifests and parts it has checked every one.
    package var partitions: Set<PartitionID>
    package var deficit = Deficit()

    package init(epoch: UInt64, nodes: [NodeID: NodeEvents], partitions: Set<PartitionID>) {
        self.epoch = epoch
        self.nodes = nodes
        self.partitions = partitions
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.epoch = try reader.read()
        let nodes = try reader.readList(limit: Limit.nodes) { reader throws(RecordError) in
            (try NodeID(from: &reader), try NodeEvents(from: &reader))
        }
        self.nodes = Dictionary(nodes) { first, _ in first }
        self.partitions = try Set(from: &reader)
        self.deficit = try Deficit(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.epoch)
        writer.writeList(self.nodes.sorted { $0.key < $1.key }) {
            $1.key.encode(into: &$0)
            $1.value.encode(into: &$0)
        }
        self.partitions.encode(into: &writer)
        self.deficit.encode(into: &writer)
    }
}

extension Set<PartitionID> {
    init(from reader: inout ByteReader) throws(RecordError) {
        self.init(try reader.readList(limit: PartitionID.all.count, PartitionID.init(from:)))
    }

    func encode(into writer: inout ByteWriter) {
        writer.writeList(PartitionID.all.filter(self.contains)) { $1.encode(into: &$0) }
    }
}

extension ByteReader {
    /// Reads a number whose sum over all nodes cannot overflow.
    fileprivate mutating func readCount() throws(RecordError) -> Int {
        let count: UInt64 = try self.read()
        guard count < 1 << 53 else { throw .invalid("count of a deficit") }
        return Int(count)
    }
}

extension Copyset {
    /// The copyset, or ``any`` if it would be one more than ``countMax`` among those that are known.
    package func bounded(among known: some Collection<Copyset>) -> Copyset {
        known.count < Self.countMax || known.contains(self) ? self : .any
    }
}
