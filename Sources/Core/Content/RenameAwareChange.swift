package import Register
package import StoreModel

/// Executes a change of an object only if no rename is pending; the caller first finishes a pending
/// rename.
///
/// All changes of objects use it, except the steps of renames and garbage collection. Source:
/// docs/protocol/renaming.md.
package struct RenameAwareChange<Base: RegisterChange>: RegisterChange {
    package enum Outcome: Sendable {
        case executed(Base.Outcome)
        /// A rename is pending; nothing changes.
        case pending(PendingRename)
    }

    package let base: Base

    package init(_ base: Base) { self.base = base }

    package func apply(
        to value: RegisterValue?,
        ballot: Ballot
    ) throws(RecordError) -> ChangeDecision<Outcome> {
        if let pending = try ObjectRecord.pending(in: value?.body) {
            return .keep(.pending(pending))
        }
        return try self.base.apply(to: value, ballot: ballot).map { .executed($0) }
    }
}

extension RenameAwareChange: BinaryRecord, ForwardableChange where Base: ForwardableChange {
    package init(from reader: inout ByteReader) throws(RecordError) {
        self.init(try Base(from: &reader))
    }

    package func encode(into writer: inout ByteWriter) { self.base.encode(into: &writer) }
}

extension RenameAwareChange.Outcome: BinaryRecord where Base.Outcome: BinaryRecord {
    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 0: self = .executed(try Base.Outcome(from: &reader))
        case 1: self = .pending(try PendingRename(from: &reader))
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .executed(let outcome):
            writer.write(UInt8(0))
            outcome.encode(into: &writer)
        case .pending(let rename):
            writer.write(UInt8(1))
            rename.encode(into: &writer)
        }
    }
}
