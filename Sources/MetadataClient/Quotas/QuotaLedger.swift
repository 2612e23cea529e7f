package import ObjectStore
package import StoreModel
import Synchronization

/// Enforces quotas on one coordinator: its own writes are added to the last measured sizes.
///
/// So a write costs no message, and writes through one node cannot exceed a quota. Those of other
/// nodes count from the next measurement on.
///
/// Source: docs/operate/quotas.md, "How far a quota can be exceeded".
package final class QuotaLedger: Sendable {
    /// What counts against a quota.
    package struct Amount: Hashable, Sendable {
        package var bytes: Int64 = 0
        package var objects: Int64 = 0

        package init(bytes: UInt64 = 0, objects: Int64 = 0) {
            self.bytes = Int64(min(bytes, 1 << 56))
            self.objects = objects
        }

        package init(_ usage: Usage) {
            self.bytes = usage.bytes &+ usage.oldBytes &+ usage.uploadBytes
            self.objects = usage.objects &+ usage.oldVersions
        }

        mutating func add(_ other: Amount, times: Int64 = 1) {
            self.bytes &+= other.bytes &* times
            self.objects &+= other.objects &* times
        }
    }

    private struct Account {
        var quota: Quota
        var measured = Amount()
        /// Writes that had completed when the present measurement began.
        var settling = Amount()
        /// Later writes, and those in flight.
        var recent = Amount()
        var inFlight = Amount()

        /// The limit that the amount would exceed; nil if it fits.
        func limit(exceededBy amount: Amount) -> String? {
            var total = amount
            for part in [self.measured, self.settling, self.recent, self.inFlight] {
                total.add(part)
            }
            if let bytes = self.quota.bytes, amount.bytes > 0, total.bytes > bytes {
                return "\(bytes) bytes"
            }
            if let objects = self.quota.objects, amount.objects > 0, total.objects > objects {
                return "\(objects) objects"
            }
            return nil
        }
    }

    private let accounts = Mutex<[QuotaSubject: Account]>([:])
    private let isAwaited = Atomic(false)

    /// Whether writes are admitted: see ``refuseUntilMeasured()``.
    package var isInitialized: Bool { !self.isAwaited.load(ordering: .acquiring) }

    /// Refuses all writes with `notReady` until the quotas have been read; called at the start.
    package func refuseUntilMeasured() { self.isAwaited.store(true, ordering: .releasing) }

    /// Reserves room for a write; the caller ends the reservation.
    ///
    /// - Returns: nil if no quota applies.
    /// - Throws: `quotaExceeded`; `notReady` while the node starts.
    package func reserve(_ amount: Amount, at target: ObjectLocation) throws(ClusterError)
        -> QuotaReservation?
    {
        guard self.isInitialized else { throw ClusterError(.notReady, "quotas are being read") }

        let subjects: [QuotaSubject] = self.accounts.withLock { accounts in
            guard !accounts.isEmpty else { return [] }
            return [.bucket(target.name.bucket), .user(target.bucket.settings.access.owner)].filter
            { accounts[$0] != nil }
        }
        guard !subjects.isEmpty else { return nil }
        let reservation = QuotaReservation(of: subjects, in: self)
        try reservation.add(amount)
        return reservation
    }

    func reserve(_ amount: Amount, of subjects: [QuotaSubject]) throws(ClusterError) {
        try self.accounts.withLock { accounts throws(ClusterError) in
            for subject in subjects {
                guard let limit = accounts[subject]?.limit(exceededBy: amount) else { continue }
                let holder =
                    if case .bucket = subject { "the bucket" } else { "the bucket's owner" }
                throw ClusterError(.quotaExceeded, "\(holder) has a quota of \(limit)")
            }
            for subject in subjects { accounts[subject]?.inFlight.add(amount) }
        }
    }

    func release(_ amount: Amount, of subjects: [QuotaSubject], isStored: Bool) {
        self.accounts.withLock { accounts in
            for subject in subjects {
                guard var account = accounts[subject] else { continue }
                account.inFlight.add(amount, times: -1)
                // The quota may have been removed and set again meanwhile.
                account.inFlight.bytes = max(0, account.inFlight.bytes)
                account.inFlight.objects = max(0, account.inFlight.objects)
                if isStored { account.recent.add(amount) }
                accounts[subject] = account
            }
        }
    }

    // MARK: Measurements

    /// Marks the writes that the next measurement will include.
    func beginMeasurement() {
        self.accounts.withLock { accounts in
            accounts = accounts.mapValues { account in
                var account = account
                account.settling.add(account.recent)
                account.recent = Amount()
                return account
            }
        }
    }

    /// Replaces all quotas; without `sizes` the last ones stay in force.
    func endMeasurement(_ quotas: [Quota], sizes: [QuotaSubject: Usage]?) {
        defer { self.isAwaited.store(false, ordering: .releasing) }
        self.accounts.withLock { accounts in
            let old = accounts
            accounts = [:]
            for quota in quotas {
                var account = old[quota.subject] ?? Account(quota: quota)
                account.quota = quota
                if let sizes {
                    account.measured = Amount(sizes[quota.subject] ?? .zero)
                    account.settling = Amount()
                }
                accounts[quota.subject] = account
            }
        }
    }
}

/// The room that one write takes in the quotas of its bucket and its owner.
package final class QuotaReservation: Sendable {
    private let subjects: [QuotaSubject]
    private let ledger: QuotaLedger
    private let amount = Mutex(QuotaLedger.Amount())

    fileprivate init(of subjects: [QuotaSubject], in ledger: QuotaLedger) {
        self.subjects = subjects
        self.ledger = ledger
    }

    /// - Throws: `quotaExceeded`; the reservation stays as it was.
    package func add(_ more: QuotaLedger.Amount) throws(ClusterError) {
        try self.ledger.reserve(more, of: self.subjects)
        self.amount.withLock { $0.add(more) }
    }

    /// Ends the reservation; further calls change nothing.
    package func end(isStored: Bool) {
        let amount = self.amount.withLock { amount in
            defer { amount = QuotaLedger.Amount() }
            return amount
        }
        self.ledger.release(amount, of: self.subjects, isStored: isStored)
    }
}
