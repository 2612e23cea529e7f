package import ObjectStore
package import StoreModel

/// What the source of a bucket with recovery points asks of its target, apart from writes.
///
///     step u8 | source's bucket id u64 | epoch | identity u64 | seconds u32 | age u64
///
/// Each request may be repeated. Source: docs/protocol/recovery-points.md.
package struct RoundRequest: Hashable, Sendable, BinaryRecord {
    package enum Step: UInt8, Hashable, Sendable, BinaryRecord {
        /// Begins an epoch; an odd one only returns when all earlier writes are decided.
        case begin = 1
        /// Takes the point of an odd epoch, or renews its time.
        case point
    }

    package let step: Step
    package let source: BucketID
    package let epoch: Epoch
    /// The ``TargetProfile/identity`` for which the request is meant.
    package let identity: UInt64
    /// The pause between two rounds.
    package let seconds: UInt32
    /// For a point: how long ago the source has had that state, in microseconds.
    package var age: UInt64 = 0

    package init(_ step: Step, of source: BucketID, in epoch: Epoch, identity: UInt64, seconds: UInt32) {
        self.step = step
        self.source = source
        self.epoch = epoch
        self.identity = identity
        self.seconds = seconds
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.step = try Step(from: &reader)
        self.source = try BucketID(from: &reader)
        self.epoch = try Epoch(from: &reader)
        self.identity = try reader.read()
        self.seconds = try reader.read()
        self.age = try reader.read()
        guard ReplicationSettings.pointSeconds.contains(Int(self.seconds)), self.step == .begin || self.epoch.isOdd
        else { throw .invalid("request of a round") }
    }

    package func encode(into writer: inout ByteWriter) {
        self.step.encode(into: &writer)
        self.source.encode(into: &writer)
        self.epoch.encode(into: &writer)
        writer.write(self.identity)
        writer.write(self.seconds)
        writer.write(self.age)
    }
}

/// What a Triolet says about the recovery points of a bucket.
///
///     target? | ticket of the newest point u64?
package struct PointProfile: Hashable, Sendable, BinaryRecord {
    /// Nil until a source binds the bucket.
    package let target: PointTarget?
    package let newestTicket: UInt64?

    package init(of bucket: BucketSummary) {
        self.target = bucket.settings.pointTarget
        self.newestTicket = bucket.snapshots.points.last?.point?.ticket
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.target = try reader.readOptional()
        self.newestTicket = try reader.readOptional()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeOptional(self.target)
        writer.writeOptional(self.newestTicket)
    }
}
