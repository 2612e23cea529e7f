package import Register
package import StoreModel

/// Replaces the quota of one subject; an unlimited one removes it.
///
/// The outcome is false if there are ``Limit/quotas`` others; nothing changes then.
package struct QuotasChange: RegisterChange {
    private let quota: Quota

    package init(_ quota: Quota) {
        self.quota = quota
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Bool> {
        var old: [Quota] = []
        if let body = value?.body { old = try QuotasRecord(decoding: body).quotas }
        let others = old.filter { $0.subject != self.quota.subject }
        assert(old.count - others.count <= 1, "A subject has one quota.")
        let new = self.quota.isUnlimited ? others : others + [self.quota]
        guard new.count <= Limit.quotas else { return .keep(false) }
        guard Set(new) != Set(old) else { return .keep(true) }
        return .write(body: new.isEmpty ? nil : QuotasRecord(new).encoded, hasGarbage: false, true)
    }
}

/// Sets or removes the limit of bytes that `mc admin` has chosen for a bucket.
///
/// Invariant: the limit in force never exceeds that of an administrator, and the other limits stay.
package struct DelegatedQuotaChange: RegisterChange {
    package enum Outcome: Hashable, Sendable {
        case stored
        /// An administrator has set this lower limit, in bytes; nothing has changed.
        case limited(to: UInt64)
        /// There are ``Limit/quotas`` others; nothing has changed.
        case tooMany
    }

    private let bucket: BucketName
    private let bytes: UInt64?

    /// With nil for `bytes` the administrator's limit applies again.
    package init(of bucket: BucketName, bytes: UInt64?) {
        self.bucket = bucket
        self.bytes = bytes
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        let subject = QuotaSubject.bucket(self.bucket)
        let old = try (value?.body).map(QuotasRecord.init(decoding:))?.quotas.first { $0.subject == subject }
        var bytesMax = old?.bytes
        if let delegation = old?.delegation { bytesMax = delegation.bytesMax }
        if let bytesMax, self.bytes.map({ $0 > bytesMax }) ?? (old?.delegation == nil) {
            return .keep(.limited(to: bytesMax))
        }
        var quota = Quota(of: subject, bytes: self.bytes ?? bytesMax, objects: old?.objects)
        if quota.bytes != bytesMax { quota.delegation = .init(bytesMax: bytesMax) }
        assert(quota.bytes ?? .max <= bytesMax ?? .max, "An administrator's quota is never loosened.")
        return try QuotasChange(quota).apply(to: value, ballot: ballot).map { $0 ? .stored : .tooMany }
    }
}
