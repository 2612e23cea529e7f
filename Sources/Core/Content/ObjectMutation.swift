package import Register
package import StoreModel

/// What a change of an object knows of its bucket: the record whose generation its accept carries.
package struct WriteContext: Sendable {
    /// The generation of the change.
    package let generation: UInt64
    /// The generation that the newest snapshot closes; 0 if there is none.
    package let closed: UInt64
    /// The same for the snapshots that count in quotas.
    package var charged: UInt64
    /// See ``BucketRecord/recordsGenerations``.
    package var recordsGeneration = false
    package var importStates = ImportStates.removed
    /// Nil if neither a subscription nor replication covers the key.
    package var feed: FeedContext?

    package init(generation: UInt64 = 0, closed: UInt64 = 0) {
        self.generation = generation
        self.closed = closed
        self.charged = closed
    }

    package init(of bucket: BucketRecord, under format: ClusterFormat) {
        self.init(generation: bucket.generation, closed: bucket.closedGeneration)
        if format >= .fourth { self.charged = bucket.chargedGeneration }
        self.recordsGeneration = bucket.recordsGenerations
        if bucket.settings.isImporting { self.importStates = .marked }
    }
}

/// The only wrapper of a change of an object: it adds the steps that all changes have in common.
///
/// Problem: renames, snapshots and events concern every put, edit and deletion, and a change that forgets one of them
/// loses a version. Idea: a change knows only its own rule, and ``apply`` lists what happens before and after it, in
/// the same proposal. Invariant: a wrapped change never takes effect while a rename is pending at its key, and never
/// drops a version that a snapshot shows.
///
/// Garbage collection and the steps that finish a rename are not wrapped, since they must run while it is pending.
/// Source: docs/protocol/renaming.md and snapshots.md.
package struct ObjectMutation<Base: RegisterChange>: RegisterChange {
    package enum Outcome: Sendable {
        case executed(Base.Outcome)
        /// A rename is pending; nothing changes.
        case pending(PendingRename)
        /// The record has no room for the revision that a snapshot needs; nothing changes.
        case full
        /// Too many events of the key wait for their receivers; nothing changes.
        case outboxFull
    }

    package let base: Base
    /// Not part of the binary form: the request that forwards a change carries it.
    package let context: WriteContext

    package init(_ base: Base, context: WriteContext = WriteContext()) {
        self.base = base
        self.context = context
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        // 1. Wait for a rename: the caller finishes it, and proposes the change again.
        if let pending = try ObjectRecord.pending(in: value?.body) {
            return .keep(.pending(pending))
        }

        // 2. Apply the change.
        var decision = try self.base.apply(to: value, ballot: ballot)

        // 3. Keep the replaced version as a revision if a snapshot shows it.
        if self.context.concernsSnapshots(value) {
            guard let revised = try self.context.revise(decision, after: value, at: ballot) else { return .keep(.full) }
            decision = revised
        }
        // 4. Record that a client has changed the key, if an import could undo that.
        if self.context.concernsImportState(value) {
            decision = try self.context.mark(decision, of: self.base, after: value)
        }
        // 5. Add its events and its pending replication, so that they are chosen with it.
        if let feed = self.context.feed {
            guard let announced = try feed.announce(decision, of: self.base, after: value, at: ballot) else {
                return .keep(.outboxFull)
            }
            decision = announced
        }
        return decision.map { .executed($0) }
    }
}

extension ObjectMutation: BinaryRecord, ForwardableChange where Base: ForwardableChange {
    package init(from reader: inout ByteReader) throws(RecordError) {
        self.init(try Base(from: &reader))
    }

    package func encode(into writer: inout ByteWriter) { self.base.encode(into: &writer) }
}

extension ObjectMutation.Outcome: BinaryRecord where Base.Outcome: BinaryRecord {
    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 0: self = .executed(try Base.Outcome(from: &reader))
        case 1: self = .pending(try PendingRename(from: &reader))
        case 2: self = .full
        case 3: self = .outboxFull
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .executed(let outcome):
            writer.write(UInt8(0))
            outcome.encode(into: &writer)
        case .full: writer.write(UInt8(2))
        case .outboxFull: writer.write(UInt8(3))
        case .pending(let rename):
            writer.write(UInt8(1))
            rename.encode(into: &writer)
        }
    }
}
