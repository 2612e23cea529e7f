import StoreModel
import Wire

/// The node's own state, in the column family `node`; all rows are sealed.
///
///     identity 0x01              | node id (16 bytes) | incarnation u32
///     layout   0x02              | layout record
///     fence    0x03 | bucket u64 | generation u64
///     floor    0x04 | partition u16, manifests u8 | ballot
///     ceiling  0x05              | round u64
///     start    0x06 | node id    | incarnation u32 | number u64 | sequence u64
///     retired  0x08              | nothing: the directory must not be used again
///     joining  0x09 | partition  | nothing: the floors of the partition are not known yet
///     own      0x0A | incarnation u32 | number u64 | sequence u64: an incarnation of this node
///     format   0x0B              | cluster format u8
///     shutdown 0x0C              | checkpoint
///     written  0x0E              | time u64: the clock at a recent write of a register
///     migrated 0x0F              | see ``Format7Migration``
///
/// Keys from 0x80 on belong to the chunk store. Format: docs/format/metadata.md, "Node rows".
enum NodeRow {
    static let identity: [UInt8] = [0x01]
    static let layout: [UInt8] = [0x02]
    static let fences: [UInt8] = [0x03]
    static let floors: [UInt8] = [0x04]
    static let ceiling: [UInt8] = [0x05]
    /// The newest incarnations seen of other nodes.
    static let starts: [UInt8] = [0x06]
    static let retired: [UInt8] = [0x08]
    /// Partitions joined without their floors.
    static let joining: [UInt8] = [0x09]
    /// The newest incarnations of this node.
    static let ownStarts: [UInt8] = [0x0A]
    static let format: [UInt8] = [0x0B]
    static let checkpoint: [UInt8] = [0x0C]
    static let lastWrite: [UInt8] = [0x0E]
    /// The end of the metadata store's keys.
    static let ownEnd: [UInt8] = [0x80]

    static func fence(_ bucket: BucketID) -> [UInt8] { Self.fences + bucket.encoded }

    static func floor(_ domain: FloorDomain) -> [UInt8] { Self.floors + domain.encoded }

    static func start(_ node: NodeID) -> [UInt8] { Self.starts + node.encoded }

    static func ownStart(_ incarnation: UInt32) -> [UInt8] {
        Self.ownStarts + Incarnation(value: incarnation).encoded
    }

    static func joining(_ partition: PartitionID) -> [UInt8] { Self.joining + partition.encoded }

    /// Decodes what follows the tag of a key.
    static func subject<Subject: BinaryRecord>(of key: [UInt8], _ subject: Subject.Type) throws(RecordError) -> Subject
    {
        var reader = ByteReader(key[1...])
        let subject = try Subject(from: &reader)
        try reader.finish()
        return subject
    }
}

/// The identity of the node, fixed when its directory was created.
struct Identity: Hashable, Sendable, BinaryRecord {
    let node: NodeID
    /// Openings of the directory, the present one included.
    var incarnation: UInt32

    init(node: NodeID, incarnation: UInt32) {
        self.node = node
        self.incarnation = incarnation
    }

    init(from reader: inout ByteReader) throws(RecordError) {
        self.node = try NodeID(from: &reader)
        self.incarnation = try reader.read()
    }

    func encode(into writer: inout ByteWriter) {
        self.node.encode(into: &writer)
        writer.write(self.incarnation)
    }
}
