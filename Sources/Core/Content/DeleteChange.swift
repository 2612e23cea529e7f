package import Register
package import StoreModel

/// The effect of a deletion on a key.
package enum Deletion: Hashable, Sendable {
    /// Removes the null version, or a null delete marker: the only version in a bucket that was never versioned.
    case null
    /// Removes this version or delete marker.
    case version(VersionID)
    /// Adds this delete marker; a null one replaces the null version.
    case hide(Version)
}

/// Deletes a version of a key, or hides all behind a delete marker, if the condition holds.
///
/// The condition applies to the version that is removed, or to the current one that is hidden. Source:
/// docs/protocol/versions.md.
package struct DeleteChange: RegisterChange, PagedChange {
    package enum Outcome: Hashable, Sendable {
        case deleted
        /// The removed version was a delete marker.
        case markerDeleted
        /// A delete marker was added.
        case hidden(isNull: Bool)
        /// There was nothing to delete, or the key is hidden already and has no room for another marker.
        case absent
        /// An earlier try of the request has taken effect; nothing changes.
        case repeated(RecentRequest)
        case refused(WriteRefusal)
        /// The deletion concerns archive pages, and has to be executed with them; nothing changes.
        case needsPages
    }

    package let deletion: Deletion
    package let condition: WriteCondition
    package let now: HybridTime
    package let attempt: RequestTry?
    package var authority = LockAuthority.none

    package init(_ deletion: Deletion = .null, condition: WriteCondition, now: HybridTime, attempt: RequestTry? = nil) {
        self.deletion = deletion
        self.condition = condition
        self.now = now
        self.attempt = attempt
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        try ChangeWithPages(self, PageSet()).apply(to: value, ballot: ballot).map {
            if case .executed(let outcome) = $0 { outcome } else { .needsPages }
        }
    }

    package func apply(
        to value: RegisterValue?,
        ballot: Ballot,
        pages: inout PageSet
    ) throws(RecordError) -> ChangeDecision<Outcome> {
        if let first = try value.firstTry(of: self.attempt, at: self.now) {
            return .keep(.repeated(first))
        }
        var record = try ObjectRecord(value)
        let request = self.request(on: record, &pages)
        let isHidden = record.isHidden
        let decision: ChangeDecision<Outcome> =
            switch self.apply(to: &record, at: ballot, &pages) {
            case .unchanged(let outcome): .keep(outcome)
            case .above(let ceiling): .retry(above: ceiling)
            case .changed(let outcome):
                // A marker may use the space reserved for tags and grants, so that every key can be deleted.
                record.decision(
                    outcome,
                    orIfTooLong: isHidden ? .absent : .refused(.tooManyVersions),
                    bytesMax: Limit.registerValueBytes
                )
            }
        return decision.checked(after: value, at: ballot).recording(request, after: value, at: self.now)
    }

    /// What the key remembers if the deletion changes this record.
    private func request(on record: ObjectRecord, _ pages: inout PageSet) -> RecentRequest? {
        guard let key = self.attempt?.key else { return nil }
        let removed: Version?
        switch self.deletion {
        case .hide(let marker): return RecentRequest(key, .hidden, marker, at: self.now)
        case .null: removed = record[.null]
        case .version(let id): removed = pages.version(.id(id), of: record)
        }
        return removed.map {
            RecentRequest(key, $0.isMarker ? .markerDeleted : .deleted, $0, at: self.now)
        }
    }

    /// The effect of a deletion on a record.
    enum Effect {
        case changed(Outcome)
        case unchanged(Outcome)
        /// None: the change needs a ballot above this one.
        case above(Ballot)
    }

    /// Applies the deletion to a record.
    func apply(to record: inout ObjectRecord, at ballot: Ballot, _ pages: inout PageSet) -> Effect {
        if let refusal = self.condition.refusal(in: record) { return .unchanged(.refused(refusal)) }
        return switch self.deletion {
        case .hide(let marker): self.hide(&record, behind: marker, ballot: ballot)
        case .null: self.remove(.null, from: &record, ballot: ballot, pages: &pages)
        case .version(let id): self.remove(.id(id), from: &record, ballot: ballot, pages: &pages)
        }
    }

    private func remove(
        _ name: VersionName,
        from record: inout ObjectRecord,
        ballot: Ballot,
        pages: inout PageSet
    ) -> Effect {
        let version = pages.version(name, of: record)

        if let refusal = self.condition.refusal(on: version) {
            return .unchanged(.refused(refusal))
        }
        guard let version else { return .unchanged(.absent) }
        switch record.delete(version, at: ballot, by: self.authority, &pages) {
        case .dropped: break
        case .above(let ceiling): return .above(ceiling)
        case .refused(let refusal): return .unchanged(.refused(refusal))
        }
        assert(record[version.name] == nil, "The deleted version is not found any more.")
        record.advance(to: self.now)
        return .changed(version.isMarker ? .markerDeleted : .deleted)
    }

    private func hide(_ record: inout ObjectRecord, behind marker: Version, ballot: Ballot) -> Effect {
        assert(marker.isMarker, "Only a delete marker hides versions.")
        if let refusal = self.condition.refusal(on: record.newest) {
            return .unchanged(.refused(refusal))
        }
        switch record.makeRoom(for: marker, at: ballot) {
        case .dropped: break
        case .above(let ceiling): return .above(ceiling)
        // Another marker would hide nothing more.
        case .refused(.tooManyVersions) where record.isHidden: return .unchanged(.absent)
        case .refused(let refusal): return .unchanged(.refused(refusal))
        }
        let added = record.add(marker, at: ballot)
        assert(record.current == nil, "Behind a delete marker there is no current version.")
        return .changed(.hidden(isNull: added.isNull))
    }
}

extension ObjectRecord {
    /// Whether the newest version is a delete marker.
    fileprivate var isHidden: Bool { self.newest?.isMarker == true }
}
