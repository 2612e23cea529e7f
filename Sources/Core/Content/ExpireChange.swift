package import Register
package import StoreModel

/// Lifecycle expiration: removes the versions of a key that are due by its bucket's rules.
///
/// The rules are evaluated on the record that the change finds, not on an earlier read: newer writes have their own
/// age. Idempotent. Source: docs/protocol/content.md, "Lifecycle rules".
package struct ExpireChange: PagedChange {
    /// Maximum number of versions removed by one change: the garbage list keeps room for clients.
    package static let entriesMax = 200

    /// The number of removed or hidden entries.
    package struct Outcome: Hashable, Sendable {
        package var objects = 0
        /// Noncurrent versions, and expired delete markers.
        package var versions = 0
        package var uploads = 0
        /// More entries are due than one change may remove.
        package var isMoreDue = false
        /// ``ExpireChange/start`` of the next change; nil if it stays the same.
        package var next: UInt64?
        /// Why a due entry was not removed.
        package var refusal: WriteRefusal?
        var effects: [ObjectEffect] = []

        package init() {}

        package var isEmpty: Bool { self.objects == 0 && self.versions == 0 && self.uploads == 0 }
    }

    package let key: ObjectKey
    package let rules: LifecycleRules
    package let clock: LifecycleClock
    /// The delete marker that hides the current version; nil if the bucket was never versioned.
    package let marker: Version?
    /// The least sequence number that is evaluated, if the key has archive pages.
    package var start: UInt64 = 0
    /// Whether the bucket replicates, so that versions stay until they are sent (rule REPL-1).
    package var sparesUnsent = false
    /// Whether the bucket gets recovery points, so that only its source ends an object (POINT-1).
    package var sparesCurrent = false

    package init(_ key: ObjectKey, by rules: LifecycleRules, at clock: LifecycleClock, behind marker: Version?) {
        precondition(marker.map(\.isMarker) ?? true, "Only a delete marker hides versions.")
        self.key = key
        self.rules = rules
        self.clock = clock
        self.marker = marker
    }

    package func apply(
        to value: RegisterValue?,
        ballot: Ballot,
        pages: inout PageSet
    ) throws(RecordError) -> ChangeDecision<Outcome> {
        let record = try ObjectRecord(value)
        var due = self.rules.dueEntries(in: record, of: self.key, at: self.clock)
        if self.sparesCurrent { due.current = nil }
        let decision = self.remove(due, from: record, ballot: ballot, pages: &pages).checked(after: value, at: ballot)
        // A record of the largest size has no room for a marker; the other entries can be removed.
        guard case .keep(let outcome) = decision, outcome.refusal == .tooManyVersions, due.current != nil else {
            return decision
        }
        due.current = nil
        return self.remove(due, from: record, ballot: ballot, pages: &pages, after: .tooManyVersions).checked(
            after: value,
            at: ballot
        )
    }

    private func remove(
        _ due: DueEntries,
        from record: ObjectRecord,
        ballot: Ballot,
        pages: inout PageSet,
        after refusal: WriteRefusal? = nil
    ) -> ChangeDecision<Outcome> {
        var removal = Removal(record: record, ballot: ballot)
        removal.outcome.refusal = refusal
        for id in due.versions {
            guard let version = record.versions.first(where: { $0.id == id }), !self.spares(version, of: record) else {
                continue
            }
            removal.remove(\.versions, as: ObjectEffect(.expiry, version: version.name)) {
                $0.drop(version, at: $1, by: self.clock.authority)
            }
        }
        if due.needsPages { self.removeArchived(&removal, pages: &pages) }
        if let id = due.current, let current = record.current, current.id == id, !self.spares(current, of: record) {
            let effect = ObjectEffect(
                self.marker == nil ? .expiry : .expiryMarker,
                version: (self.marker ?? current).name
            )
            removal.remove(\.objects, as: effect) { record, ballot in
                guard let marker = self.marker else {
                    return record.delete(current, at: ballot, by: self.clock.authority, &pages)
                }
                let dropping = record.makeRoom(for: marker, at: ballot)
                if case .dropped = dropping { _ = record.add(marker, at: ballot) }
                return dropping
            }
        }
        if let ceiling = removal.ceiling {
            assert(ceiling >= ballot, "The ballot is not above the ceiling.")
            return .retry(above: ceiling)
        }
        assert(removal.outcome.objects <= 1, "A key has one current version.")
        guard !removal.outcome.isEmpty else { return .keep(removal.outcome) }
        removal.record.advance(to: self.clock.now)
        var tooLong = Outcome()
        tooLong.refusal = .tooManyVersions
        return removal.record.decision(removal.outcome, orIfTooLong: tooLong, bytesMax: Limit.registerValueBytes)
    }

    private func spares(_ version: Version, of record: ObjectRecord) -> Bool {
        self.sparesUnsent && record.isAwaitedByTarget(version)
    }

    private func removeArchived(_ removal: inout Removal, pages: inout PageSet) {
        assert(removal.record.archive != nil, "The key has pages.")
        let (due, next) = self.rules.dueVersions(
            in: removal.record,
            of: self.key,
            from: self.start,
            limit: Self.entriesMax,
            at: self.clock,
            &pages
        )
        for version in due where !self.spares(version, of: removal.record) {
            removal.remove(\.versions, as: ObjectEffect(.expiry, version: version.name)) {
                $0.delete(version, at: $1, by: self.clock.authority, &pages)
            }
        }
        guard let next, removal.outcome.versions == due.count else { return }
        removal.outcome.next = next
        removal.outcome.isMoreDue = true
    }
}

/// A record whose entries are removed one by one.
private struct Removal {
    var record: ObjectRecord
    let ballot: Ballot
    var outcome = ExpireChange.Outcome()
    /// The highest ceiling of a due entry that does not lie below the ballot.
    private(set) var ceiling: Ballot?
    private var entries = 0

    init(record: ObjectRecord, ballot: Ballot) {
        self.record = record
        self.ballot = ballot
    }

    mutating func remove(
        _ counter: WritableKeyPath<ExpireChange.Outcome, Int>,
        as effect: ObjectEffect,
        _ drop: (inout ObjectRecord, Ballot) -> ObjectRecord.Dropping
    ) {
        guard self.entries < ExpireChange.entriesMax else {
            self.outcome.isMoreDue = true
            return
        }
        switch drop(&self.record, self.ballot) {
        case .dropped:
            self.entries += 1
            self.outcome.effects.append(effect)
            self.outcome[keyPath: counter] += 1
            assert(self.outcome.objects + self.outcome.versions == self.entries, "Each entry is counted once.")
        case .above(let ceiling): self.ceiling = max(self.ceiling ?? ceiling, ceiling)
        case .refused(let refusal): self.outcome.refusal = refusal
        }
    }
}
