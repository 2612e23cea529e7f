/// The state of a bucket that gets recovery points, or was promoted: the bytes of its document.
///
///     state u8 | source's bucket id u64 | epoch | seconds between rounds u32 | since u64
///     | may rebind u8 | retention of points | promotion?
///
///     binding ───┐
///                ├─► following ─► promoting ─► promoted
///     rebinding ─┘◄──────┘
///
/// Source: docs/protocol/replication.md.
package struct PointTarget: Hashable, Sendable, BinaryRecord {
    package enum State: UInt8, Hashable, Sendable, BinaryRecord {
        /// All writes are refused, until the bucket has turned out to be empty.
        case binding = 1
        /// All writes are refused, until those of the former incarnation are decided.
        case rebinding
        /// Only the requests of ``PointTarget/epoch`` write.
        case following
        /// Only a rollback writes.
        case promoting
        /// The bucket is an ordinary one.
        case promoted
    }

    /// The end of a replication.
    ///
    ///     user id text | generation u64 | point u64? | is settled u8
    package struct Promotion: Hashable, Sendable, BinaryRecord {
        /// The user of the former source, which is told of the promotion; empty if it was revoked.
        package let user: String
        /// The first generation in which the bucket has refused its source.
        package let generation: UInt64
        /// The ``Snapshot/generation`` of the point that is restored; nil for the present state.
        package var point: UInt64?
        /// False while a node that was absent may still have a write of the source (POINT-11).
        package var isSettled = false

        package init(user: String, generation: UInt64) {
            self.user = user
            self.generation = generation
        }

        package init(from reader: inout ByteReader) throws(RecordError) {
            self.user = try reader.readText()
            self.generation = try reader.read()
            self.point = try reader.readOptional()
            self.isSettled = try reader.readBool()
            guard self.point ?? 0 < self.generation else { throw .invalid("point of a promotion") }
        }

        package func encode(into writer: inout ByteWriter) {
            writer.writeString(self.user)
            writer.write(self.generation)
            writer.writeOptional(self.point)
            writer.write(self.isSettled)
        }
    }

    /// The start of the error that a former source gets.
    package static let promotedMessage = "The bucket was promoted"

    /// Why a source that was recovered, or set up again, sends nothing.
    package static func recoveredMessage(for bucket: String) -> String {
        "the target may have newer data than this source; to replace that, accept the source again at the target"
            + " (triolet replication accept \(bucket) --again)"
    }

    package var state = State.binding
    /// The only bucket whose points this one ever takes.
    package let source: BucketID
    package var epoch: Epoch
    /// The pause between two rounds, as the source has last stated it.
    package var seconds: UInt32
    /// When the source has first bound the bucket.
    package let since: HybridTime
    /// Whether an administrator lets a recovered source begin the next epoch (rule POINT-9).
    package var mayRebind = false
    /// That of the consent which was last revoked; the next consent begins with it.
    package var formerRetention = PointRetention()
    /// Set exactly from the state `promoting` on.
    package var promotion: Promotion?

    package init(of source: BucketID, epoch: Epoch, seconds: UInt32, since: HybridTime) {
        self.source = source
        self.epoch = epoch
        self.seconds = seconds
        self.since = since
    }

    /// The ``Snapshot/generation`` of the point that a promotion still needs.
    package var heldPoint: UInt64? {
        self.promotion.flatMap { self.state == .promoting || !$0.isSettled ? $0.point : nil }
    }

    /// Whether the source may begin or repeat an epoch now.
    package func admits(_ epoch: Epoch) -> Bool {
        guard self.promotion == nil else { return false }
        guard epoch.incarnation != self.epoch.incarnation else {
            // Only an even epoch that is fully open is followed by an odd one.
            return epoch == self.epoch
                || (epoch.isOdd
                    ? epoch == self.epoch.next && self.state == .following : epoch.number > self.epoch.number)
        }
        return !epoch.isOdd && (self.mayRebind || self.state == .binding)
    }

    /// Begins an epoch that the target ``admits(_:)``.
    package mutating func begin(_ epoch: Epoch) {
        assert(self.admits(epoch), "The caller has checked the epoch.")
        guard epoch != self.epoch else { return }
        if epoch.incarnation != self.epoch.incarnation, self.state == .following {
            self.state = .rebinding
        }
        self.epoch = epoch
        self.mayRebind = false
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.state = try State(from: &reader)
        self.source = try BucketID(from: &reader)
        self.epoch = try Epoch(from: &reader)
        self.seconds = try reader.read()
        self.since = try HybridTime(from: &reader)
        self.mayRebind = try reader.readBool()
        self.formerRetention = try PointRetention(from: &reader)
        self.promotion = try reader.readOptional()
        guard [.promoting, .promoted].contains(self.state) == (self.promotion != nil) else {
            throw .invalid("state of a target")
        }
    }

    package func encode(into writer: inout ByteWriter) {
        self.state.encode(into: &writer)
        self.source.encode(into: &writer)
        self.epoch.encode(into: &writer)
        writer.write(self.seconds)
        self.since.encode(into: &writer)
        writer.write(self.mayRebind)
        self.formerRetention.encode(into: &writer)
        writer.writeOptional(self.promotion)
    }
}

extension BucketSettings {
    /// Nil unless the bucket was bound or promoted; its change has checked that it can be decoded.
    package var pointTarget: PointTarget? {
        get { self[.pointTarget].flatMap { try? PointTarget(decoding: $0) } }
        set { self[.pointTarget] = newValue?.encoded }
    }

    /// Whether clients may only read the bucket, until its promotion (rule POINT-1).
    package var takesOnlyRemoteCopies: Bool { self.pointTarget.map { $0.state != .promoted } ?? false }

    /// Why the settings cannot be combined, because of recovery points; nil if they can.
    package var conflictOfPoints: String? {
        if self.takesOnlyRemoteCopies, self[.upstream] ?? self[.replication] != nil {
            return "a bucket that gets recovery points has no import, and no target of its own"
        }
        guard self.acceptedSource != nil else { return nil }
        if self.pointTarget?.promotion != nil { return "a promoted bucket takes no remote copies" }
        return self.replication?.hasPoints == true ? "a bucket that sends recovery points takes no remote copies" : nil
    }
}
