/// What a quota limits.
///
///     1 | bucket name, or 2 | canonical id text
package enum QuotaSubject: Hashable, Comparable, Sendable, BinaryRecord {
    /// By name, so that the quota still applies after its bucket was deleted and created again.
    case bucket(BucketName)
    /// All buckets of the user with this canonical id; empty for the root user.
    case user(String)

    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 1: self = .bucket(try BucketName(from: &reader))
        case 2: self = .user(try reader.readString(limit: ACL.ownerBytes))
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .bucket(let name):
            writer.write(UInt8(1))
            name.encode(into: &writer)
        case .user(let id):
            writer.write(UInt8(2))
            writer.writeString(id)
        }
    }
}

/// Limits of a bucket or a user; nil is no limit.
///
///     subject | bytes u64? | objects u64?
package struct Quota: Hashable, Sendable, BinaryRecord {
    package let subject: QuotaSubject
    /// Of all versions and open uploads.
    package let bytes: UInt64?
    /// Versions and delete markers, current or not; open uploads have the same limit of their own.
    package let objects: UInt64?
    /// Buckets that a user may own; nil is ``Limit/userBuckets``.
    ///
    /// Stored by ``QuotasRecord``.
    package fileprivate(set) var buckets: UInt64?
    /// Set if `mc admin` has chosen ``bytes``; stored by ``QuotasRecord``.
    package var delegation: Delegation?

    /// What remains of an administrator's quota while `mc admin` has set a lower one.
    package struct Delegation: Hashable, Sendable {
        /// The administrator's limit, in bytes; nil if there is none.
        package let bytesMax: UInt64?

        package init(bytesMax: UInt64?) { self.bytesMax = bytesMax }
    }

    package init(of subject: QuotaSubject, bytes: UInt64? = nil, objects: UInt64? = nil, buckets: UInt64? = nil) {
        self.buckets = buckets
        self.subject = subject
        self.bytes = bytes
        self.objects = objects
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.subject = try QuotaSubject(from: &reader)
        self.bytes = try reader.readBool() ? try reader.read(UInt64.self) : nil
        self.objects = try reader.readBool() ? try reader.read(UInt64.self) : nil
    }

    package func encode(into writer: inout ByteWriter) {
        self.subject.encode(into: &writer)
        writer.writeOptional(self.bytes)
        writer.writeOptional(self.objects)
    }

    package var isUnlimited: Bool { !self.limitsSizes && self.buckets == nil }

    /// Whether the sizes of its subject have to be measured.
    package var limitsSizes: Bool { self.bytes != nil || self.objects != nil }
}

/// All quotas of the cluster: the record of the register `quotas`.
///
///     version u8 = 3 or 4 | quotas: u32 count, each: quota, buckets u64?, in version 4: delegation (bytes u64?)?
///
/// Version 3 is written while no quota has a delegation, since release 0.2.0 reads only that.
package struct QuotasRecord: Hashable, Sendable, BinaryRecord {
    /// Sorted by subject, one for each; at most ``Limit/quotas``.
    package let quotas: [Quota]

    package init(_ quotas: [Quota]) {
        precondition(quotas.count <= Limit.quotas, "Quotas are bounded.")
        self.quotas = quotas.sorted { $0.subject < $1.subject }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 3 || version == 4 else { throw .unsupportedVersion(version) }
        self.quotas = try reader.readList(limit: Limit.quotas) { reader throws(RecordError) in
            var quota = try Quota(from: &reader)
            if try reader.readBool() { quota.buckets = try reader.read(UInt64.self) }
            if version == 4, try reader.readBool() { quota.delegation = .init(bytesMax: try reader.readOptional()) }
            return quota
        }
        guard zip(self.quotas, self.quotas.dropFirst()).allSatisfy({ $0.subject < $1.subject }) else {
            throw .invalid("order of quotas")
        }
        guard version == self.version else { throw .invalid("version of quotas") }
    }

    private var version: UInt8 { self.quotas.contains { $0.delegation != nil } ? 4 : 3 }

    package func encode(into writer: inout ByteWriter) {
        let version = self.version
        writer.write(version)
        writer.writeList(self.quotas) { writer, quota in
            quota.encode(into: &writer)
            writer.writeOptional(quota.buckets)
            if version == 4 { writer.writeOptional(quota.delegation) { $0.writeOptional($1.bytesMax) } }
        }
    }
}
