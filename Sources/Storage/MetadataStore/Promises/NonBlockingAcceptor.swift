package import Register
import Runtime
package import StoreModel
import Synchronization
import Wire

/// Executes the register requests that need neither the disk nor a wait for a lock.
package struct NonBlockingAcceptor: Sendable {
    private let store: MetadataStore

    package init(_ store: MetadataStore) { self.store = store }

    /// Executes a read, or a prepare of an object, whose row is in memory and intact.
    ///
    /// - Returns: the reply of ``MetadataStore/execute(_:on:under:isInstall:)``; nil, with nothing changed, if the
    ///   request needs that function.
    package func tryExecute(_ request: RegisterRequest, on key: RegisterKey, under epoch: UInt64) -> RegisterReply? {
        switch request {
        case .read:
            guard let row = self.tryRow(key.row), self.store.acts(under: epoch) else { return nil }
            return row.read()
        case .readIfChanged(let known):
            guard self.tryAccepted(key.row) == known else {
                return self.tryExecute(.read, on: key, under: epoch)
            }
            return self.store.acts(under: epoch) ? .unchanged : nil
        case .prepare(let ballot):
            guard PromiseTable.covers(key), self.store.promises.overdue == nil else { return nil }
            let rowKey = key.row
            return self.store.locks.tryRun(row: rowKey) {
                guard self.store.acts(under: epoch), let row = self.tryRow(rowKey) else { return nil }
                return self.promiseInMemory(ballot, of: key, stored: row)
            }
        case .accept, .erase, .repair: return nil
        }
    }

    /// The accepted ballot, without decoding the value; nil unless an intact row is in memory.
    private func tryAccepted(_ key: [UInt8]) -> Ballot? {
        guard case .known(let bytes?) = self.store.tombstoneStore.tryValue(of: key),
            var reader = try? SealedRow.open(bytes, under: key)
        else { return nil }
        return try? AcceptorRow.accepted(in: &reader)
    }

    /// - Returns: an empty row if there is none; nil if it is not in memory, is damaged, or has a detached segment
    ///   list.
    private func tryRow(_ key: [UInt8]) -> AcceptorRow? {
        let lookup = self.store.tombstoneStore.tryValue(of: key)
        guard case .known(let bytes) = lookup else { return nil }
        guard let bytes else { return AcceptorRow() }
        guard let row = try? AcceptorRow(sealed: bytes, under: key) else { return nil }
        return row.value?.detachedList == nil ? row : nil
    }

    /// The reply to a prepare of a locked row; nil if the promise has to be written.
    private func promiseInMemory(_ ballot: Ballot, of key: RegisterKey, stored: AcceptorRow) -> RegisterReply? {
        var row = self.store.promises.effective(stored, of: key, isChosen: false)
        let reply = row.apply(.prepare(ballot), rules: self.store.rules(for: key))
        guard case .promised = reply else { return reply }
        let ceiling = self.store.stored.withLock { $0.ceiling }
        return self.store.promises.keep(ballot, of: key, below: ceiling) ? reply : nil
    }
}
