/// The retention of a version: until its end the version cannot be deleted.
///
///     mode u8 | until u64
package struct Retention: Hashable, Sendable, BinaryRecord {
    package enum Mode: UInt8, Hashable, Sendable, CaseIterable, BinaryRecord {
        /// Users with a special permission may bypass the retention.
        case governance = 1
        /// No user may bypass the retention, not even the root user.
        case compliance = 2

        /// The name in the S3 API.
        package var name: String { self == .governance ? "GOVERNANCE" : "COMPLIANCE" }
    }

    /// The last second of the year 9999, which ends the dates of S3.
    package static let untilMax: UInt64 = 253_402_300_799

    package let mode: Mode
    /// The first second without retention, since 1970; at most ``untilMax``.
    package let until: UInt64

    package init(_ mode: Mode, until: UInt64) {
        self.mode = mode
        self.until = min(until, Self.untilMax)
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.mode = try Mode(from: &reader)
        self.until = try reader.read()
        guard self.until <= Self.untilMax else { throw .invalid("end of a retention") }
    }

    package func encode(into writer: inout ByteWriter) {
        self.mode.encode(into: &writer)
        writer.write(self.until)
    }
}

/// What a change may do despite the retention of a version.
///
///     now u64? | bypasses governance u8
package struct LockAuthority: Hashable, Sendable, BinaryRecord {
    /// The authority that unlocks nothing.
    package static let none = LockAuthority(now: nil)

    /// A second since 1970 that a majority of members has confirmed as begun; nil if none has.
    package var now: UInt64?
    package var bypassesGovernance: Bool

    package init(now: UInt64?, bypassesGovernance: Bool = false) {
        self.now = now
        self.bypassesGovernance = bypassesGovernance
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.now = try reader.readOptional()
        self.bypassesGovernance = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeOptional(self.now)
        writer.write(self.bypassesGovernance)
    }
}

/// Retention and legal hold of a version, and the rules that they impose.
///
/// Problem: a locked version must survive its own users, the root user, background jobs and one wrong clock. Idea: the
/// lock is part of the version, and is evaluated inside the change that would destroy the version or weaken the lock,
/// by a time that a majority of members has confirmed.
///
///     retention? | legal hold u8?
///
/// Invariant: nothing lifts a COMPLIANCE retention before its end.
///
/// Source: docs/protocol/object-lock.md.
package struct ObjectLock: Hashable, Sendable, BinaryRecord {
    package var retention: Retention?
    /// Whether the legal hold is on; nil if no request has ever set it.
    package var legalHold: Bool?

    package init(retention: Retention? = nil, legalHold: Bool? = nil) {
        self.retention = retention
        self.legalHold = legalHold
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.retention = try reader.readOptional()
        self.legalHold = try reader.readOptional { reader throws(RecordError) in
            try reader.readBool()
        }
        guard !self.isEmpty else { throw .invalid("empty lock") }
    }

    /// - Precondition: the lock is not empty; a record omits an empty one.
    package func encode(into writer: inout ByteWriter) {
        writer.writeOptional(self.retention)
        writer.writeOptional(self.legalHold) { $0.write($1) }
    }

    package var isEmpty: Bool { self.retention == nil && self.legalHold == nil }

    /// Why the version must not be destroyed; nil if it may be (rule K1).
    package func refusalOfDeletion(by authority: LockAuthority) -> WriteRefusal? {
        if self.legalHold == true { return .locked }
        let refusal = self.refusal(ofRetention: nil, by: authority)
        if let retention = self.retention, retention.mode == .compliance {
            assert(refusal != nil || authority.now ?? 0 >= retention.until, "Only time lifts it.")
        }
        return refusal
    }

    /// Why the retention must not be replaced by `new`; nil if it may be (rule K2).
    package func refusal(ofRetention new: Retention?, by authority: LockAuthority) -> WriteRefusal? {
        guard let old = self.retention else { return nil }
        if let new, new.mode == old.mode, new.until >= old.until { return nil }
        if old.mode == .governance, authority.bypassesGovernance { return nil }
        guard let now = authority.now else { return .timeUnconfirmed }
        return now < old.until ? .locked : nil
    }
}
