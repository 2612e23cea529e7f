/// When a bucket gets snapshots, and which of them stay: the bytes of its document.
///
///     version u8 = 1 | interval in seconds u32 | kept u8 each: last, hourly, daily, weekly
package struct SnapshotSchedule: Hashable, Sendable, BinaryRecord {
    /// Most snapshots that a schedule keeps: administrators and rollbacks need the other places.
    package static let keptMax = Limit.snapshots - 10
    private static let prefix = "auto-"

    /// Snapshots are due at the multiples of this interval since 1970; it is at least 1.
    package let seconds: UInt32
    /// The number of most recent snapshots that the schedule keeps.
    package let last: UInt8
    /// The numbers of recent hours, days and weeks (UTC) whose newest snapshot the schedule keeps.
    ///
    /// Only those that have a snapshot count.
    package let hourly: UInt8
    package let daily: UInt8
    package let weekly: UInt8

    /// Nil unless the interval is positive, and 1 to ``keptMax`` snapshots stay in all.
    package init?(seconds: UInt32, last: Int = 0, hourly: Int = 0, daily: Int = 0, weekly: Int = 0) {
        let counts = [last, hourly, daily, weekly]
        guard seconds > 0, counts.allSatisfy((0...Self.keptMax).contains),
            (1...Self.keptMax).contains(counts.reduce(0, +))
        else { return nil }
        self.seconds = seconds
        self.last = UInt8(last)
        self.hourly = UInt8(hourly)
        self.daily = UInt8(daily)
        self.weekly = UInt8(weekly)
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 1 else { throw .unsupportedVersion(version) }
        let seconds: UInt32 = try reader.read()
        let kept: [Int] = try reader.readRaw(4).map(Int.init)
        guard let schedule = Self(seconds: seconds, last: kept[0], hourly: kept[1], daily: kept[2], weekly: kept[3])
        else { throw .invalid("schedule") }
        self = schedule
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt8(1))
        writer.write(self.seconds)
        writer.writeRaw([self.last, self.hourly, self.daily, self.weekly])
    }

    /// The start of the present interval, in seconds since 1970; nil if it has its snapshot.
    package func dueTime(among snapshots: [Snapshot], at now: HybridTime) -> UInt64? {
        let start = now.seconds - now.seconds % UInt64(self.seconds)
        let name = SnapshotName(Self.prefix, at: start)
        let exists = Self.own(snapshots).contains { $0.name == name }
        return exists ? nil : start
    }

    /// The name of the snapshot that is due at a time; all nodes choose the same one.
    package static func name(dueAt seconds: UInt64) -> SnapshotName? {
        SnapshotName(Self.prefix, at: seconds)
    }

    /// The snapshots of schedules that do not stay, oldest first; the newest one always stays.
    package func expired(among snapshots: [Snapshot]) -> [Snapshot] {
        let own = Self.own(snapshots)
        var kept = Set(own.suffix(max(1, Int(self.last))).map(\.generation))
        let periods: [(count: UInt8, seconds: UInt64)] = [
            (self.hourly, 3_600), (self.daily, 86_400), (self.weekly, 7 * 86_400),
        ]
        for (count, seconds) in periods {
            var seen: Set<UInt64> = []
            // Weeks begin on Monday, three days before 1970 did.
            for snapshot in own.reversed()
            where seen.count < count && seen.insert((snapshot.created.seconds + 3 * 86_400) / seconds).inserted {
                kept.insert(snapshot.generation)
            }
        }
        return own.filter { !kept.contains($0.generation) }
    }

    /// The sealed snapshots that schedules have created.
    package static func own(_ snapshots: [Snapshot]) -> [Snapshot] {
        snapshots.filter { $0.isSealed && $0.name?.text.hasPrefix(Self.prefix) == true }
    }
}

extension BucketSettings {
    /// Nil if the bucket has no schedule, or one that cannot be read.
    package var snapshotSchedule: SnapshotSchedule? {
        self[.snapshotSchedule].flatMap { try? SnapshotSchedule(decoding: $0) }
    }
}

extension SnapshotName {
    /// The prefix, `YYYYMMDD-HHMMSS` of a time in seconds since 1970 in UTC, and the suffix.
    ///
    /// Source: Howard Hinnant, "chrono-Compatible Low-Level Date Algorithms", `civil_from_days`.
    package init?(_ prefix: String, at seconds: UInt64, suffix: String = "") {
        let days = seconds / 86_400 + 719_468
        let (era, dayOfEra) = days.quotientAndRemainder(dividingBy: 146_097)
        let leapDays = dayOfEra / 1_460 - dayOfEra / 36_524 + dayOfEra / 146_096
        let yearOfEra = (dayOfEra - leapDays) / 365
        let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
        let fromMarch = (5 * dayOfYear + 2) / 153
        let day = dayOfYear - (153 * fromMarch + 2) / 5 + 1
        let year = era * 400 + yearOfEra + fromMarch / 10
        let month = (fromMarch + 2) % 12 + 1
        let second = seconds % 86_400
        let time = 1_000_000 + second / 3_600 * 10_000 + second / 60 % 60 * 100 + second % 60
        let date = year * 10_000 + month * 100 + day
        self.init("\(prefix)\(date)-\(String(time).dropFirst())\(suffix)")
    }
}
