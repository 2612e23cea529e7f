/// What makes a snapshot of a target a recovery point: it equals a snapshot of the source.
///
///     ticket u64 | time u64 | pinned u8
///
/// Source: docs/protocol/replication.md.
package struct RecoveryPoint: Hashable, Sendable, BinaryRecord {
    /// The names of points begin with this.
    package static let prefix = "point-"

    /// The ``Epoch/ticket`` of the epoch in which it was taken.
    package let ticket: UInt64
    /// The last time, by the target's clock, at which the source is known to have had this state.
    package var time: HybridTime
    /// Whether it stays until an administrator deletes it.
    package var isPinned = false

    package init(ticket: UInt64, time: HybridTime) {
        self.ticket = ticket
        self.time = time
    }

    /// The age at which the newest point is too old, in seconds; `interval` is that of its rounds.
    package static func ageMax(interval: UInt32) -> UInt64 { max(900, 3 * UInt64(interval)) }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.ticket = try reader.read()
        self.time = try HybridTime(from: &reader)
        self.isPinned = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.ticket)
        self.time.encode(into: &writer)
        writer.write(self.isPinned)
    }
}

/// Which recovery points a target keeps (rule POINT-3).
///
///     last u8 | hourly u8 | daily u8
package struct PointRetention: Hashable, Sendable, BinaryRecord {
    /// The number of newest points that stay; at least 1.
    package private(set) var last: UInt8 = 10
    /// The numbers of recent hours and days (UTC) whose first point stays.
    ///
    /// Only those that have a point count. No later point can displace a first one.
    package private(set) var hourly: UInt8 = 24
    package private(set) var daily: UInt8 = 30

    package init() {}

    /// Nil unless the newest point stays, and at most ``SnapshotSchedule/keptMax`` do in all.
    package init?(last: Int, hourly: Int, daily: Int) {
        let valid = 0...SnapshotSchedule.keptMax
        guard last > 0, [last, hourly, daily].allSatisfy(valid.contains), valid.contains(last + hourly + daily) else {
            return nil
        }
        self.last = UInt8(last)
        self.hourly = UInt8(hourly)
        self.daily = UInt8(daily)
    }

    /// The points among a bucket's snapshots that do not stay, oldest first.
    package func expired(among snapshots: [Snapshot]) -> [Snapshot] {
        let points = snapshots.points
        var kept = Set(points.suffix(Int(self.last)).map(\.generation))
        for (count, seconds) in [(self.hourly, UInt64(3_600)), (self.daily, 86_400)] {
            var seen: Set<UInt64> = []
            let firsts = points.filter { seen.insert($0.created.seconds / seconds).inserted }
            kept.formUnion(firsts.suffix(Int(count)).map(\.generation))
        }
        return points.filter { !kept.contains($0.generation) && $0.point?.isPinned == false }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let kept: [Int] = try reader.readRaw(3).map(Int.init)
        guard let retention = Self(last: kept[0], hourly: kept[1], daily: kept[2]) else {
            throw .invalid("retention of points")
        }
        self = retention
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeRaw([self.last, self.hourly, self.daily])
    }
}

extension [Snapshot] {
    /// The sealed recovery points, oldest first.
    package var points: [Snapshot] { self.filter { $0.isSealed && $0.point != nil } }
}

extension BucketRecord {
    /// Changes the newest recovery point; returns false if there is none.
    @discardableResult
    package mutating func editNewestPoint(_ edit: (inout RecoveryPoint) -> Void) -> Bool {
        guard let index = self.snapshots.lastIndex(where: { $0.isSealed && $0.point != nil }),
            var point = self.snapshots[index].point
        else { return false }
        edit(&point)
        self.snapshots[index].point = point
        return true
    }
}
