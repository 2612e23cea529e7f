package import Register
package import StoreModel

/// Executes a change of an object only if no rename is pending; the caller first finishes a pending
/// rename.
///
/// All changes of objects use it, except the steps of renames and garbage collection. It also
/// keeps the versions that snapshots show. Source: docs/protocol/renaming.md and snapshots.md.
package struct RenameAwareChange<Base: RegisterChange>: RegisterChange {
    package enum Outcome: Sendable {
        case executed(Base.Outcome)
        /// A rename is pending; nothing changes.
        case pending(PendingRename)
        /// The record has no room for the revision that a snapshot needs; nothing changes.
        case full
    }

    package let base: Base
    /// Not part of the binary form: the request that forwards a change carries it.
    package let boundary: SnapshotBoundary

    package init(_ base: Base, _ boundary: SnapshotBoundary = SnapshotBoundary()) {
        self.base = base
        self.boundary = boundary
    }

    package func apply(
        to value: RegisterValue?,
        ballot: Ballot
    ) throws(RecordError) -> ChangeDecision<Outcome> {
        if let pending = try ObjectRecord.pending(in: value?.body) {
            return .keep(.pending(pending))
        }
        let decision = try self.base.apply(to: value, ballot: ballot)
        guard self.boundary.closed > 0 || ObjectRecord.hasGeneration(in: value?.body) else {
            return decision.map { .executed($0) }
        }
        return try self.boundary.revise(decision, after: value, at: ballot)?.map { .executed($0) }
            ?? .keep(.full)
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
        case 2: self = .full
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .executed(let outcome):
            writer.write(UInt8(0))
            outcome.encode(into: &writer)
        case .full: writer.write(UInt8(2))
        case .pending(let rename):
            writer.write(UInt8(1))
            rename.encode(into: &writer)
        }
    }
}
