package import ObjectStore
package import StoreModel

/// A request with which the source of a bucket makes its target begin an epoch, or take a recovery point.
///
///     step u8 | source's bucket id u64 | epoch | identity u64 | seconds u32 | age u64
///
/// Each request may be repeated. Source: docs/protocol/replication.md.
package struct RoundRequest: Hashable, Sendable, BinaryRecord {
    package enum Step: UInt8, Hashable, Sendable, BinaryRecord {
        /// Makes the target begin an epoch, which is a numbered period of the replication.
        ///
        /// Recovery points are taken in the epochs with odd numbers. For such an epoch the request returns only when
        /// every earlier write at the target has definitely succeeded or failed.
        case begin = 1
        /// Asks the target to create the recovery point of the request's epoch, or to update the time of that point if
        /// it already exists.
        ///
        /// The epoch's number must be odd: in such an epoch the source only makes the target equal to one snapshot (see
        /// `Epoch`).
        case point
    }

    package let step: Step
    package let source: BucketID
    package let epoch: Epoch
    /// The ``TargetProfile/identity`` of the target for which the request is meant; any other target refuses the
    /// request.
    package let identity: UInt64
    /// The time between two recovery points, in seconds.
    package let seconds: UInt32
    /// The age of the source's data that the requested recovery point captures, in microseconds at the time of the
    /// request.
    ///
    /// The field is used only if `step` is `.point`.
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

/// The state of a bucket's recovery points, as a Triolet target reports it to the source.
///
///     target? | ticket of the newest point u64?
package struct PointProfile: Hashable, Sendable, BinaryRecord {
    /// The target's state; nil until a source has begun to send recovery points.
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
