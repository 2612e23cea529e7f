import Register
import StoreModel
import Synchronization

/// The promises of object registers that are not on disk.
///
/// A prepare of an object register writes nothing, the next accept does.
/// Source: docs/protocol/registers.md, "Promises in memory".
final class PromiseMemory: Sendable {
    private let table: Mutex<PromiseTable>

    /// `least`: what each object register counts as promised from the start on.
    init(least: Ballot, countMax: Int) {
        self.table = Mutex(PromiseTable(least: least, countMax: countMax))
    }

    /// The row with all that its register has promised.
    ///
    /// `isChosen`: the request repeats the accept of a chosen value. What the register counts as promised since the
    /// last start does not refuse that: every higher ballot has found the value.
    ///
    /// - Precondition: the row is locked.
    func effective(_ row: AcceptorRow, of key: RegisterKey, isChosen: Bool) -> AcceptorRow {
        guard PromiseTable.covers(key) else { return row }
        return self.table.withLock { table in
            let own = row.promising(table.promise(of: key) ?? .zero)
            return isChosen ? own : own.promising(table.least)
        }
    }

    /// What the register has promised beyond its row.
    ///
    /// For a row that is not locked, call this *before* reading it: an accept in between moves the promise into the
    /// row.
    func promise(beyond row: [UInt8]) -> Ballot {
        guard let key = try? RegisterKey(row: row), PromiseTable.covers(key) else { return .zero }
        return self.table.withLock { max($0.promise(of: key) ?? .zero, $0.least) }
    }

    /// The register's own promise; nil if its row has it.
    func promise(of key: RegisterKey) -> Ballot? { self.table.withLock { $0.promise(of: key) } }

    /// Keeps a promise, if it lies below the durable ceiling and there is room.
    ///
    /// - Returns: false if the promise has to be written.
    func keep(_ ballot: Ballot, of key: RegisterKey, below ceiling: PromiseCeiling) -> Bool {
        guard PromiseTable.covers(key), ballot.round < ceiling.round else { return false }
        return self.table.withLock { $0.keep(ballot, of: key) }
    }

    /// Removes the register's promise, after its row or floor has it durably.
    func forget(_ key: RegisterKey) {
        guard PromiseTable.covers(key) else { return }
        self.table.withLock { $0.remove(key) }
    }

    /// The register whose promise is to be written to make room; nil if there is room.
    var overdue: RegisterKey? { self.table.withLock { $0.overdue } }

    /// Replaces all promises by one for every object register.
    func merge() { self.table.withLock { $0.merge() } }
}

extension MetadataStore {
    /// Writes the promise that was used least recently, if there is no room for another.
    ///
    /// Otherwise promises whose change never came would fill the table for ever. Does nothing after the layout of the
    /// request, since the row may be deleted with its partition.
    ///
    /// - Precondition: the caller has locked no row.
    func makeRoomForPromise(under epoch: UInt64) async throws(MetadataError) {
        guard let key = self.promises.overdue else { return }
        // The accepts of these promises are mostly refused: they would only add rows.
        guard !self.space.isExhausted else { return self.promises.merge() }
        try await self.locks.run(row: key.row) { () async throws(MetadataError) in
            guard self.acts(under: epoch), let ballot = self.promises.promise(of: key) else { return }
            // A damaged row is replaced at the ceiling or above: no promise in it is needed.
            guard let before = try await self.row(key.row) else {
                return self.promises.forget(key)
            }
            try await self.replace(key, before, before.promising(ballot), detachedList: nil)
        }
    }
}
