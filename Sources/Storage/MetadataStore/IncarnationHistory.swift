import Runtime
import StoreModel
import Wire

/// The newest incarnations of a node's own directory.
///
/// Each other node remembers one incarnation of this node. If it is not in this history, the directory was restored to
/// an earlier state.
struct IncarnationHistory: Sendable {
    /// Incarnations kept; 12 bytes each, and a row.
    static let startsMax = 1_024

    /// In order.
    private var starts: [NodeIncarnation] = []
    /// By incarnation, the last write that has survived it; the present one has no entry.
    private var lastSequences: [UInt32: UInt64] = [:]

    /// The incarnation before the present one.
    var previous: NodeIncarnation? { self.starts.dropLast().last }

    /// Whether it is an incarnation of this directory.
    ///
    /// Any incarnation older than those kept counts as one of them.
    func contains(_ start: NodeIncarnation) -> Bool {
        guard let oldest = self.starts.first else { return false }
        return start.incarnation < oldest.incarnation || self.starts.contains(start)
    }

    /// Whether the directory has everything that an earlier incarnation had synced at this mark.
    func contains(_ progress: NodeProgress) -> Bool {
        self.contains(progress.start) && progress.sequence <= self.lastSequences[progress.start.incarnation] ?? .max
    }

    /// Appends the next row while opening.
    mutating func add(_ incarnation: Incarnation, _ number: StartNumber) {
        self.starts.append(NodeIncarnation(incarnation: incarnation.value, number: number.value))
        self.lastSequences[incarnation.value &- 1] = number.sequenceAtStart
    }

    /// Adds an incarnation to the rows, and deletes the oldest beyond ``startsMax``.
    ///
    /// `sequence` is that of the last write before it.
    static func put(_ start: NodeIncarnation, after sequence: UInt64, into batch: inout RowBatch) {
        let number = StartNumber(value: start.number, sequenceAtStart: sequence)
        let key = NodeRow.ownStart(start.incarnation)
        batch.put(.node, key, number.sealed(under: key))
        if start.incarnation > Self.startsMax {
            batch.delete(.node, NodeRow.ownStart(start.incarnation - UInt32(Self.startsMax)))
        }
    }
}

/// The incarnation in a key.
struct Incarnation: Hashable, Sendable, BinaryRecord {
    let value: UInt32

    init(value: UInt32) { self.value = value }

    init(from reader: inout ByteReader) throws(RecordError) { self.value = try reader.read() }

    func encode(into writer: inout ByteWriter) { writer.write(self.value) }
}

/// The random number of an incarnation, and the last write that it has found.
struct StartNumber: Hashable, Sendable, BinaryRecord {
    let value: UInt64
    let sequenceAtStart: UInt64

    init(value: UInt64, sequenceAtStart: UInt64) {
        self.value = value
        self.sequenceAtStart = sequenceAtStart
    }

    init(from reader: inout ByteReader) throws(RecordError) {
        self.value = try reader.read()
        self.sequenceAtStart = try reader.read()
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(self.value)
        writer.write(self.sequenceAtStart)
    }
}
