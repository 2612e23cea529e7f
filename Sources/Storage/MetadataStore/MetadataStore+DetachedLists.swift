import Register
import Runtime
import StoreModel
import Synchronization
import Wire

/// The detached segment list of one row, in the column family `detachedLists` under the row's key.
///
///     digest u64 | bytes
///
/// Format: docs/format/metadata.md.
struct DetachedListRow: Hashable, Sendable, BinaryRecord {
    let digest: UInt64
    let bytes: [UInt8]

    init(_ name: DetachedListName, _ bytes: [UInt8]) {
        self.digest = name.digest
        self.bytes = bytes
    }

    init(from reader: inout ByteReader) throws(RecordError) {
        self.digest = try reader.read()
        self.bytes = try reader.readRaw(reader.left)
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(self.digest)
        writer.writeRaw(self.bytes)
    }

    /// Only manifests have detached segment lists.
    static func canExist(at row: [UInt8]) -> Bool {
        guard let key = try? RegisterKey(row: row), case .manifest = key else { return false }
        return true
    }
}

/// Detached segment lists: the long, constant part of a manifest is stored once and named in rows.
///
/// The acceptor compares names: equal names stand for equal lists. A list is written in the batch of the first row that
/// names it, and deleted in the batch of the first row that does not. A row whose list is missing or damaged is
/// damaged.
/// Source: docs/protocol/registers.md.
extension MetadataStore {
    /// Repeated reads of a row that changes before its detached segment list is read.
    private static let rereadsMax = 1_000

    /// The request with its segment list detached, and that list, if the request has one.
    func split(_ request: RegisterRequest, of key: RegisterKey) -> (request: RegisterRequest, detachedList: [UInt8]?) {
        switch request {
        case .accept(let ballot, let value, let generation, let next):
            guard let split = value.split(key, from: self.settings.detachedListBytes) else { return (request, nil) }
            return (.accept(ballot, split.head, generation: generation, next: next), split.detachedList)
        case .repair(let ballot, let value):
            guard let split = value.split(key, from: self.settings.detachedListBytes) else { return (request, nil) }
            return (.repair(ballot, split.head), split.detachedList)
        case .prepare, .read, .readIfChanged, .erase: return (request, nil)
        }
    }

    /// Whether the row's detached segment list is stored already, or was sent.
    func hasDetachedList(of row: AcceptorRow, before: AcceptorRow, sent detachedList: [UInt8]?) -> Bool {
        guard let name = row.value?.detachedList, name != before.value?.detachedList else { return true }
        return detachedList != nil
    }

    /// Adds a new detached segment list to the batch, or the deletion of an obsolete one.
    func changeDetachedList(
        of key: [UInt8],
        from before: AcceptorRow,
        to after: AcceptorRow,
        _ detachedList: [UInt8]?,
        in batch: inout RowBatch
    ) {
        let old = before.value?.detachedList
        let new = after.value?.detachedList
        if old == new { return }
        if let new, let detachedList {
            batch.put(.detachedLists, key, DetachedListRow(new, detachedList).sealed(under: key))
        } else if old != nil {
            batch.delete(.detachedLists, key)
        }
    }

    /// Whether the row's detached segment list was found damaged.
    ///
    /// Few requests read the list; the row counts as damaged for all of them.
    func isKnownDamaged(_ row: AcceptorRow, key: [UInt8]) -> Bool {
        row.value?.detachedList != nil && self.stored.withLock { $0.damaged.contains(key) }
    }

    /// The reply with a complete value; nil if that is damaged.
    ///
    /// - Precondition: the row is locked, and is `row`.
    func whole(
        _ reply: RegisterReply,
        of key: RegisterKey,
        _ row: AcceptorRow
    ) async throws(MetadataError) -> RegisterReply? {
        guard case .promised(let accepted, let value?) = reply, value.detachedList != nil else { return reply }
        guard let whole = try await self.joined(row, key: key.row) else { return nil }
        return .promised(accepted: accepted, value: whole.value)
    }

    /// - Returns: an empty row if there is none, nil if there is one but it is damaged.
    func wholeRow(_ key: [UInt8]) async throws(MetadataError) -> AcceptorRow? {
        guard let value = try await self.tombstoneStore.value(of: key) else { return AcceptorRow() }
        if let row = try await self.wholeRow(key, value: value) { return row }
        #if INJECTED_BUGS
        if self.injects(.corruptRowIsAbsent) { return AcceptorRow() }
        #endif
        return nil
    }

    /// The complete row of the bytes `value`; nil if it is damaged.
    ///
    /// The row is not locked and may change before its detached segment list is read. A list that does not match proves
    /// damage only if the row is unchanged afterwards.
    func wholeRow(_ key: [UInt8], value: [UInt8]) async throws(MetadataError) -> AcceptorRow? {
        var value = value
        for _ in 0..<Self.rereadsMax {
            guard let row = try? AcceptorRow(sealed: value, under: key) else { return nil }
            if row.value?.detachedList == nil { return row }
            if self.isKnownDamaged(row, key: key) { return nil }
            if let whole = try await self.joined(row, key: key) { return whole }
            guard let now = try await self.tombstoneStore.value(of: key) else { return AcceptorRow() }
            if now == value { return nil }
            value = now
        }
        return nil
    }

    /// The row with its segment list attached; nil if the list is missing or damaged.
    func joined(_ row: AcceptorRow, key: [UInt8]) async throws(MetadataError) -> AcceptorRow? {
        guard let value = row.value, let name = value.detachedList else { return row }
        let stored = try await onEngine { () async throws(EngineError) in
            try await self.engine.get(.detachedLists, key)
        }
        if let stored, let detachedList = try? DetachedListRow(sealed: stored, under: key),
            detachedList.digest == name.digest, let whole = value.joined(detachedList.bytes)
        {
            return row.with(whole)
        }
        #if INJECTED_BUGS
        if self.injects(.missingDetachedListIsEmpty) {
            return row.with(value.withEmptyDetachedList)
        }
        #endif
        return nil
    }
}
