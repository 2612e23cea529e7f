package import StoreModel

/// One row of a replica, as partition migration and anti-entropy read it.
///
///     0 | nothing: damaged
///     1 | promised ballot | accepted ballot | value? (only on request)
///
/// A register without a row has two zeroes. Source: docs/protocol/layout.md, "Migrating rows".
package enum ReplicaRow: Hashable, Sendable, BinaryRecord {
    case damaged
    case row(promised: Ballot, accepted: Ballot, value: RegisterValue?)

    package init(_ row: AcceptorRow?, withValue: Bool) {
        if let row {
            self = .row(promised: row.promised, accepted: row.accepted, value: withValue ? row.value : nil)
        } else {
            self = .damaged
        }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 0: self = .damaged
        case 1:
            self = .row(
                promised: try Ballot(from: &reader),
                accepted: try Ballot(from: &reader),
                value: try reader.readOptional { reader throws(RecordError) in
                    let value = try RegisterValue(from: &reader)
                    guard value.detachedList == nil else {
                        throw .invalid("value without its detached list")
                    }
                    return value
                }
            )
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .damaged: writer.write(UInt8(0))
        case .row(let promised, let accepted, let value):
            writer.write(UInt8(1))
            promised.encode(into: &writer)
            accepted.encode(into: &writer)
            writer.writeOptional(value)
        }
    }
}

extension ReplicaRow {
    /// Zero for a corrupt row, whose promises are unknown.
    fileprivate var promised: Ballot {
        if case .row(let promised, _, _) = self { promised } else { .zero }
    }
}

/// The floors of one partition: for manifests, and for all other registers.
///
///     objects ballot | manifests ballot | complete u8
package struct PartitionFloors: Hashable, Sendable, BinaryRecord {
    package var objects: Ballot
    package var manifests: Ballot
    /// False while the node has joined the partition and does not know its floors yet.
    package var isComplete: Bool

    package init(objects: Ballot = .zero, manifests: Ballot = .zero, isComplete: Bool = true) {
        self.objects = objects
        self.manifests = manifests
        self.isComplete = isComplete
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.objects = try Ballot(from: &reader)
        self.manifests = try Ballot(from: &reader)
        self.isComplete = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        self.objects.encode(into: &writer)
        self.manifests.encode(into: &writer)
        writer.write(self.isComplete)
    }

    /// Raises each floor to the higher one of both.
    package mutating func merge(_ other: PartitionFloors) {
        self.objects = max(self.objects, other.objects)
        self.manifests = max(self.manifests, other.manifests)
    }
}

/// The fence of one bucket: the least generation that accepts on its objects must carry.
///
///     bucket u64 | generation u64
package struct BucketFence: Hashable, Sendable, BinaryRecord {
    package let bucket: BucketID
    package let generation: UInt64

    package init(bucket: BucketID, generation: UInt64) {
        self.bucket = bucket
        self.generation = generation
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.bucket = try BucketID(from: &reader)
        self.generation = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        self.bucket.encode(into: &writer)
        writer.write(self.generation)
    }
}

/// The step that migrates one register from its old replicas, decided by the rows of a majority of them.
///
/// Pure. A value that all of the majority have accepted at one ballot is chosen: it may be copied to the replicas
/// without it, like a repeated accept, whatever was promised since, because every higher ballot has found it. Any other
/// value may be copied if none of the majority has promised a higher ballot. Otherwise the register is recommitted at a
/// still higher ballot by both replica sets. Source: docs/protocol/layout.md, "Migrating rows".
package enum MigrationStep: Hashable, Sendable {
    /// No replica has accepted a value.
    case nothing
    /// Replicas without the value accepted at this ballot get it; it is chosen already if all rows have it.
    case install(Ballot, isChosen: Bool)
    /// Commit the value again at a new ballot.
    case recommit

    /// - Parameters:
    ///   - rows: The rows of a majority of the old replicas, all of which act by the joint layout.
    ///   - floors: The floor of each of them for this kind of register: what a register without a row has promised.
    package init(_ rows: [ReplicaRow], floors: [Ballot]) {
        precondition(!rows.isEmpty, "A majority is not empty.")
        precondition(rows.count == floors.count, "Each row has a floor.")
        var ballots: [Ballot] = []
        var promised = Ballot.zero
        for (row, floor) in zip(rows, floors) {
            guard case .row(let promise, let accepted, _) = row else {
                self = .recommit
                return
            }
            ballots.append(accepted)
            promised = max(promised, accepted == .zero ? max(promise, floor) : promise)
        }
        let newest = ballots.reduce(.zero, max)
        if newest == .zero {
            self = .nothing
        } else if ballots.allSatisfy({ $0 == newest }) {
            self = .install(newest, isChosen: true)
        } else if promised <= newest {
            assert(
                rows.allSatisfy { $0.promised <= newest },
                "No replica has promised a ballot above the copied value."
            )
            self = .install(newest, isChosen: false)
        } else {
            self = .recommit
        }
    }
}
