package import AdminAPI
package import Content
import Coordinator
package import HTTPServer
import ObjectStore
import S3Gateway
package import StoreModel
import Synchronization

extension NodeAccess {
    /// Changes access keys and identities atomically.
    ///
    /// Every node that can be reached applies the change at once.
    ///
    /// With `isRestore` a policy may have a restriction that never binds, as it had when it was exported.
    ///
    /// - Returns: the record before the change.
    @discardableResult
    package func change(isRestore: Bool = false, _ edit: @escaping @Sendable (inout IdentityEditor) throws -> Void)
        async throws
        -> AccessKeysRecord
    {
        let old: AccessKeysRecord
        // The edit runs again after each conflict. This variable keeps the last run that changed something, for the
        // audit log.
        let proposed = LastEdit<AccessKeysRecord>()
        do {
            old = try await self.store.changeAccessKeys { record in
                let before = record
                var editor = IdentityEditor(record, settings: self.settings)
                try edit(&editor)
                if !isRestore { try editor.checkRestrictions(since: before, hasTLS: self.hasTLS) }
                record.keys = editor.keys
                record.identities = editor.identities
                record.imports = editor.imports
                if record != before { proposed.records.withLock { $0 = (before, record) } }
            }
        } catch let refusal as AccessKeysChange.Refusal {
            throw AdminError(refusal)
        } catch let error as ClusterError where error.code == .outcomeUnknown {
            self.audit(proposed)
            throw error
        }
        self.audit(proposed)
        self.keyDirectory.invalidate()
        await self.announceChange()
        return old
    }

    /// Changes the remotes or the webhooks atomically.
    ///
    /// Every node that can be reached applies the change at once.
    ///
    /// The audit log gets a line `kind/name` for each entry that has changed, with the fields that `document` returns
    /// for the entry.
    package func changeServers<Entry: Hashable & Sendable>(
        _ table: any WritableKeyPath<ServersRecord, [String: Entry]> & Sendable,
        kind: String,
        shownAs document: (String, Entry) -> some Encodable,
        edit: @escaping @Sendable (inout [String: Entry]) throws -> Void
    ) async throws {
        let proposed = LastEdit<[String: Entry]>()
        func audit() {
            guard let (old, new) = proposed.records.withLock({ $0 }) else { return }
            AuditNote.current?.record(AuditEvent.Change.all(of: kind, from: old, to: new, shownAs: document))
        }
        do {
            try await self.store.changeServers { record in
                let before = record[keyPath: table]
                try edit(&record[keyPath: table])
                let after = record[keyPath: table]
                if after != before { proposed.records.withLock { $0 = (before, after) } }
            }
        } catch is ServersChange.TooLarge {
            throw AdminError(.conflict, "remotes and webhooks have at most \(Limit.serverBytes >> 20) MiB: delete some")
        } catch let error as ClusterError where error.code == .outcomeUnknown {
            audit()
            throw error
        }
        audit()
        await self.announceChange()
    }

    private final class LastEdit<Record: Sendable>: Sendable {
        let records = Mutex<(old: Record, new: Record)?>(nil)
    }

    private func audit(_ edit: LastEdit<AccessKeysRecord>) {
        guard let (old, new) = edit.records.withLock({ $0 }) else { return }
        AuditNote.current?.record(self.describeChanges(old, new))
    }
}

extension AdminError {
    package init(_ refusal: AccessKeysChange.Refusal) {
        let message =
            switch refusal {
            case .idTaken(let id):
                "the access key \(id) already exists: delete it first or choose another"
            case .userDiffers(let user):
                "the user \(user.name) exists with another name, id or account: it was created again,"
                    + " or the users file differs between nodes"
            case .missing(let target, let holder):
                "the \(holder) needs the \(target), which would not exist; nothing was changed"
            case .tooManyKeys: "too many keys (at most \(Limit.accessKeys)): delete some"
            case .tooManyPolicies(let holder):
                "the \(holder) would have more than \(Limit.attachedPolicies) policies"
            case .tooLarge:
                "keys and identities have at most \(Limit.identityBytes >> 20) MiB: delete some"
            case .olderRelease: "a node runs release 0.2.0: upgrade all nodes first"
            }
        self.init(.conflict, message)
    }
}

extension AuditEvent.Change {
    /// Compares two tables, and returns one change for each entry that differs, sorted by name.
    package static func all<Entry: Equatable>(
        of kind: String,
        from before: [String: Entry],
        to after: [String: Entry],
        shownAs document: (String, Entry) -> some Encodable
    ) -> [AuditEvent.Change] {
        Set(before.keys).union(after.keys).sorted().compactMap { name in
            guard before[name] != after[name] else { return nil }
            return AuditEvent.Change(
                of: "\(kind)/\(name)",
                before[name] == nil ? .created : after[name] == nil ? .deleted : .changed,
                values: after[name].map { AuditNote.text(of: document(name, $0)) } ?? ""
            )
        }
    }
}
