/// The object lock configuration of a bucket; a bucket that has one keeps it for good.
///
///     default retention?: mode u8 | count u32 | in years u8
package struct LockConfiguration: Hashable, Sendable, BinaryRecord {
    /// The retention of new versions whose requests name none.
    package struct DefaultRetention: Hashable, Sendable, CustomStringConvertible {
        /// The longest period, as in S3.
        package static let yearsMax = 100

        package let mode: Retention.Mode
        /// The period, in days or in years of 365 days.
        package let count: UInt32
        package let isInYears: Bool

        /// - Returns: nil unless the period is between one day and ``yearsMax``.
        package init?(_ mode: Retention.Mode, count: Int, isInYears: Bool) {
            guard (1...Self.yearsMax * (isInYears ? 1 : 365)).contains(count) else { return nil }
            self.mode = mode
            self.count = UInt32(count)
            self.isInYears = isInYears
        }

        /// The retention of a version that is created before the second `start`, since 1970.
        package func retention(from start: UInt64) -> Retention {
            let days = UInt64(self.count) * (self.isInYears ? 365 : 1)
            return Retention(self.mode, until: start + days * 86_400)
        }

        /// For example `COMPLIANCE for 30 days`.
        package var description: String {
            let unit = (self.isInYears ? "year" : "day") + (self.count == 1 ? "" : "s")
            return "\(self.mode.name) for \(self.count) \(unit)"
        }
    }

    package let defaultRetention: DefaultRetention?

    package init(_ defaultRetention: DefaultRetention? = nil) {
        self.defaultRetention = defaultRetention
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.defaultRetention = try reader.readOptional { reader throws(RecordError) in
            let mode = try Retention.Mode(from: &reader)
            let count = try reader.read(UInt32.self)
            let isInYears = try reader.readBool()
            guard let rule = DefaultRetention(mode, count: Int(count), isInYears: isInYears) else {
                throw .invalid("default retention")
            }
            return rule
        }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeOptional(self.defaultRetention) { writer, rule in
            rule.mode.encode(into: &writer)
            writer.write(rule.count)
            writer.write(rule.isInYears)
        }
    }
}

extension BucketSettings {
    /// Whether versions of the bucket may have locks.
    package var hasObjectLock: Bool { self[.objectLock] != nil }

    /// Nil if the bucket has no object lock, or if its configuration cannot be decoded.
    package var objectLock: LockConfiguration? {
        self[.objectLock].flatMap { try? LockConfiguration(decoding: $0) }
    }

    /// Enables object lock without a default retention, and versioning, which object lock needs.
    package mutating func enableObjectLock() {
        self.versioning = .enabled
        self[.objectLock] = LockConfiguration().encoded
    }

    /// Whether a bucket may get these settings in place of `old` (rule K5).
    package func keepsObjectLock(of old: BucketSettings) -> Bool {
        guard self.hasObjectLock else { return !old.hasObjectLock }
        return self.versioning == .enabled && self.objectLock != nil
    }
}
