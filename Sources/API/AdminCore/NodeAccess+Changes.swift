import AdminAPI
import Content
import Coordinator
import ObjectStore
import S3Gateway
package import StoreModel
import Synchronization

extension NodeAccess {
    /// Changes keys and identities atomically; all nodes that answer apply the change at once.
    ///
    /// - Returns: the record before the change.
    @discardableResult
    package func change(_ edit: @escaping @Sendable (inout IdentityEditor) throws -> Void) async throws
        -> AccessKeysRecord
    {
        let old: AccessKeysRecord
        // The edit runs again after a conflict. This has the last one that has changed something.
        let proposed = LastEdit()
        do {
            old = try await self.store.changeAccessKeys { record in
                let before = record
                var editor = IdentityEditor(record, settings: self.settings)
                try edit(&editor)
                record.keys = editor.keys
                record.identities = editor.identities
                record.remotes = editor.remotes
                record.webhooks = editor.webhooks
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

    private final class LastEdit: Sendable {
        let records = Mutex<(old: AccessKeysRecord, new: AccessKeysRecord)?>(nil)
    }

    private func audit(_ edit: LastEdit) {
        guard let (old, new) = edit.records.withLock({ $0 }) else { return }
        AuditNote.current?.record(self.describeChanges(old, new))
    }
}

extension AdminError {
    fileprivate init(_ refusal: AccessKeysChange.Refusal) {
        let message =
            switch refusal {
            case .idTaken(let id):
                "the access key \(id) already exists: delete it first or choose another"
            case .userDiffers(let user):
                "the user \(user.name) exists with another name, id or account: check that the"
                    + " users file is the same on every node"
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
