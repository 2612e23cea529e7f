import Register
import StoreModel

/// Import states: what keeps an import from undoing the changes of clients.
///
/// Source: docs/protocol/imports.md, rule UP-1.
extension WriteContext {
    /// What a change does with the import state of its key.
    package enum ImportStates: Hashable, Sendable {
        /// The bucket does not move in, so an import state is only left over.
        case removed
        /// The bucket moves in, and the change is that of a client.
        case marked
        /// The change is that of the import, or one that no client can see.
        case kept
    }

    func concernsImportState(_ value: RegisterValue?) -> Bool {
        self.importStates == .marked || self.importStates == .removed && ObjectRecord.hasImportState(in: value?.body)
    }

    /// The decision of `change`, with the import state that its record has to get.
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
            guard self.importStates == .marked, old.importState != .local, old.versions.isEmpty,
                let delete = change as? DeleteChange, delete.deletion == .null,
                outcome as? DeleteChange.Outcome == .absent
            else { return decision }
            old.importState = .local
            // In a live import it has deleted an object, so its retry must not delete a later one.
            let gone = Version(marker: .unstored, isNull: true, modified: delete.now, access: ACL())
            let request = delete.attempt.map {
                RecentRequest($0.key, .deleted, gone, at: delete.now)
            }
            return old.decision(outcome).recording(request, after: value, at: delete.now)
        case .write(let body, let hasGarbage, let nextAbove, let requests, let outcome):
            var record = try ObjectRecord(body: body, replacing: value)
            if self.importStates == .removed {
                record.importState = nil
            } else if record.versions != old.versions || record.archive != old.archive {
                record.importState = .local
            } else if record.incoming != nil {
                // The rename may still be cancelled; its arrival turns any import state into `local`.
                record.importState = old.effectiveImportState
            }
            return .write(body: record.body, hasGarbage: hasGarbage, nextAbove: nextAbove, requests: requests, outcome)
        }
    }
}
