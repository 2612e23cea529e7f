/// Why an operation of the engine failed.
package enum EngineError: Error, Hashable, Sendable {
    case full
    /// A sync failed or the store is damaged: it must not be used any more.
    case failed(String)
}

/// A column family: rows with their own key space.
package enum ColumnFamily: UInt8, Hashable, Sendable, CaseIterable {
    /// Register rows, by register key.
    case rows = 0
    /// Index of the register rows by partition, for garbage collection, migration and anti-entropy.
    case partitions = 1
    /// Index of the chunks in the volumes. Derived from these, and not synced.
    case chunks = 2
    /// State of the node: identity, incarnation, layout, fences, floors.
    case node = 3
    /// Segment lists of register rows that are long and never change, by register key.
    case detachedLists = 4
    /// Register rows with a settled tombstone, which scans do not read.
    case deleted = 5
}

/// Write batch: changes that become visible and durable together, applied in order.
package struct RowBatch: Sendable {
    package enum Change: Hashable, Sendable {
        case put(ColumnFamily, key: [UInt8], value: [UInt8])
        case delete(ColumnFamily, key: [UInt8])
    }

    package private(set) var changes: [Change] = []

    package init() {}

    package mutating func put(_ family: ColumnFamily, _ key: [UInt8], _ value: [UInt8]) {
        self.changes.append(.put(family, key: key, value: value))
    }

    package mutating func delete(_ family: ColumnFamily, _ key: [UInt8]) {
        self.changes.append(.delete(family, key: key))
    }
}

/// The result of a non-blocking read of a row.
package enum RowLookup: Hashable, Sendable {
    /// The value; nil if there is no such row.
    case known([UInt8]?)
    /// The disk would have to be read.
    case wouldBlock
}

/// Where an iteration over rows goes on.
package enum IterationStep: Hashable, Sendable {
    case next
    /// At the first row whose key does not precede this one, which is behind the current one.
    case seek([UInt8])
    case stop
}

extension [UInt8] {
    /// A copy.
    package init(_ span: RawSpan) {
        self = unsafe span.withUnsafeBytes { unsafe Array($0) }
    }
}

extension RawSpan {
    /// Whether the bytes begin with these.
    package func starts(with prefix: [UInt8], at start: Int = 0) -> Bool {
        guard self.byteCount >= start + prefix.count else { return false }
        return prefix.indices.allSatisfy { index in
            unsafe self.unsafeLoad(fromByteOffset: start + index, as: UInt8.self) == prefix[index]
        }
    }
}

/// Ordered key-value store: atomic batches, durable once synced, iteration in byte order of keys.
///
/// After a crash it has a prefix of the committed batches, in order, with at least every batch whose durable commit had
/// returned.
package protocol KeyValueEngine: Sendable {
    func get(_ family: ColumnFamily, _ key: [UInt8]) async throws(EngineError) -> [UInt8]?

    /// Looks up a key in memory only, without blocking.
    ///
    /// A failed engine returns ``RowLookup/wouldBlock``; ``get(_:_:)`` throws its error.
    func tryGet(_ family: ColumnFamily, _ key: [UInt8]) -> RowLookup

    /// Iterates over a snapshot of the rows with `start <= key < end`, in order; `end` nil means to the last row.
    ///
    /// Calls `visit` with a state that begins as `state`, and with a row's key and value, and goes on as it returns.
    /// `visit` must neither block nor take long: it blocks a thread of the engine, or the engine itself.
    ///
    /// - Returns: the last state.
    func iterate<State: Sendable>(
        _ family: ColumnFamily,
        from start: [UInt8],
        to end: [UInt8]?,
        _ state: State,
        visit: @escaping @Sendable (inout State, RawSpan, RawSpan) -> IterationStep
    ) async throws(EngineError) -> State

    /// Applies the batch. With `durable`, returns only after a sync that covers it; commits that arrive while one sync
    /// runs share the next.
    func commit(_ batch: RowBatch, durable: Bool) async throws(EngineError)

    /// Syncs made since the engine was opened. For tests and metrics.
    var syncCount: Int { get }

    /// The shortest of the last syncs, if they all were as slow as those of a spinning disk.
    var slowSyncTime: Duration? { get }

    /// The sequence number of the last write that is known to be synced.
    ///
    /// No crash lowers it: after an opening it is that of the last write that has survived.
    var syncedSequence: UInt64 { get }

    /// Free disk space that flushes and compactions of the present rows may need, in bytes.
    func headroomBytes() async -> UInt64

    /// Frees the disk space of replaced and deleted rows; may take minutes.
    func compact() async throws(EngineError)
}

extension KeyValueEngine {
    package func tryGet(_ family: ColumnFamily, _ key: [UInt8]) -> RowLookup { .wouldBlock }

    package var slowSyncTime: Duration? { nil }

    package var syncedSequence: UInt64 { 0 }

    package func headroomBytes() -> UInt64 { 0 }

    package func compact() {}

    /// Rows with `start <= key < end` in order, at most `limit`; `end` nil means to the last row.
    package func scan(
        _ family: ColumnFamily,
        from start: [UInt8],
        to end: [UInt8]?,
        limit: Int
    ) async throws(EngineError) -> [(key: [UInt8], value: [UInt8])] {
        typealias Rows = [(key: [UInt8], value: [UInt8])]
        if limit <= 0 { return [] }
        return try await self.iterate(family, from: start, to: end, Rows()) { rows, key, value in
            rows.append((Array(key), Array(value)))
            return rows.count < limit ? .next : .stop
        }
    }
}
