package import Placement
package import Register
package import StoreModel

/// Forwarded change: the receiver proposes a change of a register in the sender's place.
///
///     receiver's incarnation u32 | sender's incarnation u32 | number u64 | register key
///     | generation u64 | deadline u64 | ceiling? | kind u8, with 4 added to mark the import state,
///     and 16 to record the generation
///     | with 2 added to the kind: closed generation u64 | with 32 added: charged generation u64
///     | with 8 added: context of events: u32 length, bytes | change: u32 length, bytes
///
/// Source: docs/protocol/registers.md, "Forwarded changes".
package struct ChangeRequest: Hashable, Sendable, BinaryRecord {
    /// Longest change (256 KiB); a longer one is not forwarded.
    package static let changeBytesMax = 256 << 10

    package enum Kind: UInt8, Hashable, Sendable, CaseIterable {
        case put = 1
        case delete = 2
    }

    /// The receiver's incarnation that the request is meant for; 0 only queries it.
    package var receiver: UInt32
    /// The sender's incarnation that the number belongs to.
    package let sender: UInt32
    /// Sequence number: unique, and executed by the receiver at most once.
    package var number: UInt64
    package let key: RegisterKey
    package let generation: UInt64
    /// After it the change is not wanted any more: wall-clock time in microseconds.
    package let deadline: UInt64
    /// No accept with the change may be sent at a higher ballot without another reference; nil if any ballot will do.
    package var ceiling: Ballot?
    /// The generation that the bucket's newest snapshot closes; 0 if it has none.
    package var closed: UInt64 = 0
    /// The same for the snapshots that count in quotas; nil if it is ``closed``.
    package var charged: UInt64?
    /// See `BucketRecord.recordsGenerations`.
    package var recordsGeneration = false
    /// Whether the bucket moves in from another store, so that the change marks its key as local.
    package var marksImportState = false
    /// The encoded `FeedContext`; nil if no subscription covers the key.
    package var feed: [UInt8]?
    package let kind: Kind
    /// In the format of its kind (docs/protocol/messages.md).
    package let change: [UInt8]

    package init(sender: UInt32, key: RegisterKey, generation: UInt64, deadline: UInt64, kind: Kind, change: [UInt8]) {
        self.receiver = 0
        self.sender = sender
        self.number = 0
        self.key = key
        self.generation = generation
        self.deadline = deadline
        self.ceiling = nil
        self.kind = kind
        self.change = change
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.receiver = try reader.read()
        self.sender = try reader.read()
        self.number = try reader.read()
        self.key = try RegisterKey(from: &reader)
        self.generation = try reader.read()
        self.deadline = try reader.read()
        self.ceiling = try reader.readOptional()
        let tag: UInt8 = try reader.read()
        guard (1...64).contains(tag) else { throw .unknownTag(tag) }
        let flags = tag - 1
        self.kind = flags & 1 == 0 ? .put : .delete
        self.marksImportState = flags & 4 != 0
        if flags & 2 != 0 {
            self.closed = try reader.read()
            guard self.closed > 0 else { throw .invalid("closed generation") }
        }
        self.recordsGeneration = flags & 16 != 0
        if flags & 32 != 0 { self.charged = try reader.read(UInt64.self) }
        if flags & 8 != 0 { self.feed = try reader.readBytes(limit: Self.changeBytesMax) }
        self.change = try reader.readBytes(limit: Self.changeBytesMax)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.receiver)
        writer.write(self.sender)
        writer.write(self.number)
        self.key.encode(into: &writer)
        writer.write(self.generation)
        writer.write(self.deadline)
        writer.writeOptional(self.ceiling)
        var tag = self.kind.rawValue
        if self.closed > 0 { tag += 2 }
        if self.marksImportState { tag += 4 }
        if self.feed != nil { tag += 8 }
        if self.recordsGeneration { tag += 16 }
        if self.charged != nil { tag += 32 }
        writer.write(tag)
        if self.closed > 0 { writer.write(self.closed) }
        if let charged = self.charged { writer.write(charged) }
        if let feed = self.feed { writer.writeBytes(feed) }
        writer.writeBytes(self.change)
    }
}

/// The outcome of a forwarded change.
///
///     done     1 | outcome: u32 length, bytes
///     refused  3 | incarnation u32
///     failed   4 | reason u8 | what the reason needs
///     begun    5
package enum ChangeReply: Hashable, Sendable, BinaryRecord {
    /// The outcome, in the format of the change's kind.
    case done([UInt8])
    /// Not begun, and never will be under this number; has the receiver's incarnation.
    case refused(incarnation: UInt32)
    /// Proposed, and failed.
    case failed(RegisterError)
    /// It may have been begun before, and its outcome is not known any more.
    case begun

    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 1: self = .done(try reader.readBytes(limit: ChangeRequest.changeBytesMax))
        case 3: self = .refused(incarnation: try reader.read())
        case 4: self = .failed(try Self.error(from: &reader))
        case 5: self = .begun
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .done(let outcome):
            writer.write(UInt8(1))
            writer.writeBytes(outcome)
        case .refused(let incarnation):
            writer.write(UInt8(3))
            writer.write(incarnation)
        case .failed(let error):
            writer.write(UInt8(4))
            Self.encode(error, into: &writer)
        case .begun: writer.write(UInt8(5))
        }
    }

    private static func error(from reader: inout ByteReader) throws(RecordError) -> RegisterError {
        switch try reader.read(UInt8.self) {
        case 1:
            let needed = Int(try reader.read(UInt32.self))
            let answered = Int(try reader.read(UInt32.self))
            return .unavailable(needed: needed, answered: answered, mayHaveHappened: try reader.readBool())
        case 2: return .contended
        case 3: return .unknownOutcome
        case 4: return .fenced(generation: try reader.read())
        case 5: return .damaged(try RegisterKey(from: &reader))
        case 6: return .noLayout
        case let tag: throw .unknownTag(tag)
        }
    }

    private static func encode(_ error: RegisterError, into writer: inout ByteWriter) {
        switch error {
        case .unavailable(let needed, let answered, let mayHaveHappened):
            writer.write(UInt8(1))
            writer.write(UInt32(clamping: needed))
            writer.write(UInt32(clamping: answered))
            writer.write(mayHaveHappened)
        case .contended: writer.write(UInt8(2))
        case .unknownOutcome: writer.write(UInt8(3))
        case .fenced(let generation):
            writer.write(UInt8(4))
            writer.write(generation)
        case .damaged(let key):
            writer.write(UInt8(5))
            key.encode(into: &writer)
        case .noLayout: writer.write(UInt8(6))
        }
    }
}

/// Executes forwarded changes, and receives events for the node's coordinator.
///
/// A storage node does not know the format of changes, so it passes them on.
package protocol ChangeHandler: Sendable {
    func answer(_ request: ChangeRequest, from node: NodeID) async -> ChangeReply

    /// Another node has restarted: it refuses requests for its earlier incarnations.
    func noticed(_ start: NodeIncarnation, of node: NodeID)

    /// A read has found a damaged copy on this node.
    func foundDamaged(_ chunk: ChunkName)

    /// The node's part of the answer to what may fail.
    func answer(_ request: RedundancyRequest) -> RedundancyReport
}
