package import ObjectStore
package import StoreModel
import Synchronization

/// Enforces quotas on one coordinator: its own writes are added to the last measured sizes.
///
/// Problem: a counter that all nodes share would cost each write a round trip. Idea: each node measures the sizes once
/// a second, and adds its own writes since then in memory. So a write costs no message, and the writes of other nodes
/// count from the next measurement on.
///
/// Invariant: a successful write counts from its admission until a measurement includes it, so such writes through one
/// node cannot exceed a quota.
///
/// Source: docs/operate/quotas.md, "How far a quota can be exceeded".
package final class QuotaLedger: Sendable {
    /// What counts against a quota.
    package struct Amount: Hashable, Sendable {
        package var bytes: Int64 = 0
        package var objects: Int64 = 0
        package var uploads: Int64 = 0

        package init(bytes: UInt64 = 0, objects: Int64 = 0, uploads: Int64 = 0) {
            self.uploads = uploads
            self.bytes = Int64(min(bytes, 1 << 56))
            self.objects = objects
        }

        /// One object for each key.
        package init(_ count: KeyCount) {
            self.init(bytes: count.bytes, objects: Int64(min(count.keys, 1 << 56)))
        }

        package init(_ usage: Usage) {
            self.bytes = usage.bytes &+ usage.oldBytes &+ usage.uploadBytes
            self.objects = usage.objects &+ usage.oldVersions &+ usage.markers
            self.uploads = usage.uploads
        }

        mutating func add(_ other: Amount, times: Int64 = 1) {
            self.bytes &+= other.bytes &* times
            self.objects &+= other.objects &* times
            self.uploads &+= other.uploads &* times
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

        /// The limit that `more` would exceed; nil if it fits.
        ///
        /// The write has reserved `held` before, and frees `replaced` when it takes effect. A write that does not grow
        /// the account always fits.
        func limit(exceededBy more: Amount, held: Amount, replaced: Amount) -> String? {
            var growth = more
            var total = more
            growth.add(held)
            for part in [self.measured, self.settling, self.recent, self.inFlight] {
                total.add(part)
            }
            growth.add(replaced, times: -1)
            total.add(replaced, times: -1)
            func exceeds(_ count: KeyPath<Amount, Int64>, limit: UInt64?) -> Bool {
                more[keyPath: count] > 0 && growth[keyPath: count] > 0 && total[keyPath: count] > limit ?? .max
            }
            let bytes = self.quota.bytes
            let objects = self.quota.objects
            if exceeds(\.bytes, limit: bytes) { return "\(bytes ?? 0) bytes" }
            if exceeds(\.objects, limit: objects) { return "\(objects ?? 0) objects" }
            return exceeds(\.uploads, limit: objects) ? "\(objects ?? 0) open uploads" : nil
        }
    }

    private let accounts = Mutex<[QuotaSubject: Account]>([:])
    private let isAwaited = Atomic(false)

    /// Whether writes are admitted: see ``refuseUntilMeasured()``.
    package var isInitialized: Bool { !self.isAwaited.load(ordering: .acquiring) }

    /// Refuses all writes with `notReady` until the quotas have been read; called at the start.
    package func refuseUntilMeasured() { self.isAwaited.store(true, ordering: .releasing) }

    /// Reserves room for a write; the write then runs in ``Swift/Optional/covering(_:)``.
    ///
    /// The write keeps all of `amount` until the next measurement, although it may have needed less: what it replaces
    /// can be deleted meanwhile.
    ///
    /// - Returns: nil if no quota applies.
    /// - Throws: `quotaExceeded`; `notReady` while the node starts.
    package func reserve(
        _ amount: Amount,
        at target: ObjectLocation,
        replacing replaced: Amount = Amount()
    ) throws(ClusterError) -> QuotaReservation? {
        try self.reserve(amount, in: target.name.bucket.name, of: target.bucket, replacing: replaced)
    }

    /// Reserves room in a bucket, as ``reserve(_:at:replacing:)`` does for one of its keys.
    package func reserve(
        _ amount: Amount,
        in name: BucketName,
        of bucket: BucketRecord,
        replacing replaced: Amount = Amount()
    ) throws(ClusterError) -> QuotaReservation? {
        guard self.isInitialized else { throw ClusterError(.notReady, "quotas are being read") }

        let subjects: [QuotaSubject] = self.accounts.withLock { accounts in
            guard !accounts.isEmpty else { return [] }
            return Self.subjects(of: name, record: bucket).filter { accounts[$0] != nil }
        }
        guard !subjects.isEmpty else { return nil }
        let reservation = QuotaReservation(of: subjects, replacing: replaced, in: self)
        try reservation.add(amount)
        return reservation
    }

    /// The limits in bytes of the quotas that apply to an object.
    package func byteLimits(at target: ObjectLocation) -> [QuotaSubject: UInt64] {
        self.accounts.withLock { accounts in
            var limits: [QuotaSubject: UInt64] = [:]
            for subject in Self.subjects(of: target.name.bucket.name, record: target.bucket) {
                limits[subject] = accounts[subject]?.quota.bytes
            }
            return limits
        }
    }

    /// The subjects against whose quotas the objects of a bucket count.
    static func subjects(of name: BucketName, record: BucketRecord) -> [QuotaSubject] {
        [.bucket(name), .user(record.settings.access.owner)]
    }

    fileprivate func reserve(
        _ amount: Amount,
        held: Amount,
        replaced: Amount,
        of subjects: [QuotaSubject]
    ) throws(ClusterError) {
        try self.accounts.withLock { accounts throws(ClusterError) in
            for subject in subjects {
                let limit = accounts[subject]?.limit(exceededBy: amount, held: held, replaced: replaced)
                guard let limit else { continue }
                let holder = if case .bucket = subject { "the bucket" } else { "the bucket's owner" }
                throw ClusterError(.quotaExceeded, "\(holder) has a quota of \(limit)")
            }
            for subject in subjects {
                accounts[subject]?.inFlight.add(amount)
                assert(accounts[subject]?.inFlight.bytes ?? .max >= amount.bytes, "The write counts in full.")
            }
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
                account.inFlight.uploads = max(0, account.inFlight.uploads)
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
    private let replaced: QuotaLedger.Amount
    private let ledger: QuotaLedger
    private let amount = Mutex(QuotaLedger.Amount())
    private let isStored = Atomic(false)

    fileprivate init(of subjects: [QuotaSubject], replacing replaced: QuotaLedger.Amount, in ledger: QuotaLedger) {
        self.replaced = replaced
        self.subjects = subjects
        self.ledger = ledger
    }

    /// - Throws: `quotaExceeded`; the reservation stays as it was.
    package func add(_ more: QuotaLedger.Amount) throws(ClusterError) {
        let held = self.amount.withLock { $0 }
        try self.ledger.reserve(more, held: held, replaced: self.replaced, of: self.subjects)
        self.amount.withLock { $0.add(more) }
    }

    /// Records that the write has taken effect, so that its room stays taken when it ends.
    package func markStored() { self.isStored.store(true, ordering: .releasing) }

    /// Ends the reservation; further calls change nothing.
    func end() {
        let amount = self.amount.withLock { amount in
            defer { amount = QuotaLedger.Amount() }
            return amount
        }
        let isStored = self.isStored.load(ordering: .acquiring)
        self.ledger.release(amount, of: self.subjects, isStored: isStored)
    }
}

extension QuotaReservation? {
    /// Runs the write that the reservation is for, and then ends it; no other module can end one.
    ///
    /// The room is free again afterwards, unless the write has called `markStored()`.
    package func covering<Value>(_ write: () async throws(ClusterError) -> Value) async throws(ClusterError) -> Value {
        defer { self?.end() }
        return try await write()
    }
}
