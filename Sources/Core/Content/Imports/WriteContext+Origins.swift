import Register
import StoreModel

/// Origins: what keeps an import from undoing the changes of clients.
///
/// Source: docs/protocol/imports.md, rule UP-1.
extension WriteContext {
    /// What a change does with the origin of its key.
    package enum Origins: Hashable, Sendable {
        /// The bucket does not move in, so an origin is only left over.
        case removed
        /// The bucket moves in, and the change is that of a client.
        case marked
        /// The change is that of the import, or one that no client can see.
        case kept
    }

    func concernsOrigin(_ value: RegisterValue?) -> Bool {
        self.origins == .marked || self.origins == .removed && ObjectRecord.hasOrigin(in: value?.body)
    }

    /// The decision of `change`, with the origin that its record has to get.
    func mark<Change: RegisterChange>(
        _ decision: ChangeDecision<Change.Outcome>,
        of change: Change,
        after value: RegisterValue?
    ) throws(RecordError) -> ChangeDecision<Change.Outcome> {
        var old = try ObjectRecord(value)
        switch decision {
        case .retry: return decision
        case .keep(let outcome):
            // The source may have the key that a client has just deleted.
            guard self.origins == .marked, old.origin != .local, old.versions.isEmpty,
                let delete = change as? DeleteChange, delete.deletion == .null,
                outcome as? DeleteChange.Outcome == .absent
            else { return decision }
            old.origin = .local
            // In a live move it has deleted an object, so its retry must not delete a later one.
            let gone = Version(marker: .unstored, isNull: true, modified: delete.now, access: AccessList())
            let request = delete.attempt.map {
                RecentRequest($0.key, .deleted, gone, at: delete.now)
            }
            return old.decision(outcome).recording(request, after: value, at: delete.now)
        case .write(let body, let hasGarbage, let nextAbove, let requests, let outcome):
            var record = try ObjectRecord(body: body)
            if self.origins == .removed {
                record.origin = nil
            } else if record.versions != old.versions || record.archive != old.archive {
                record.origin = .local
            } else if record.incoming != nil {
                // The rename may still be cancelled; its arrival turns any origin into `local`.
                record.origin = old.effectiveOrigin
            }
            return .write(body: record.body, hasGarbage: hasGarbage, nextAbove: nextAbove, requests: requests, outcome)
        }
    }
}
