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
