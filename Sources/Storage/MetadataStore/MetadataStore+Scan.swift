import Register
package import Runtime
import StoreModel
import Synchronization
import Wire

extension MetadataStore {
    /// Register rows with `start <= key < end`, in the order of their keys, damaged ones included.
    ///
    /// - Returns: at most `limit` rows; fewer only if there are no more. A row may take 4 MiB.
    package func rows(from start: [UInt8], to end: [UInt8]?, limit: Int) async throws(MetadataError) -> [StoredRow] {
        let rows = try await onEngine { () async throws(EngineError) in
            try await self.engine.scan(.rows, from: start, to: end, limit: limit)
        }
        var stored: [StoredRow] = []
        for (key, value) in rows { stored.append(try await self.stored(key, value: value)) }
        return stored
    }

    /// Iterates over the rows with `start <= key < end` in order, damaged ones included.
    ///
    /// `skip` decides by the key alone whether to skip a row; if it returns nil, the row is decoded and passed to
    /// `visit`. Neither may block.
    ///
    /// - Returns: the final state; the initial one is `state`.
    package func iterate<State: Sendable>(
        from start: [UInt8],
        to end: [UInt8]?,
        _ state: State,
        skip: @escaping @Sendable (inout State, RawSpan) -> IterationStep?,
        visit: @escaping @Sendable (inout State, StoredRow) -> IterationStep
    ) async throws(MetadataError) -> State {
        var iteration = RowIteration(state: state, next: start)
        while let next = iteration.next {
            if let end, !next.lexicographicallyPrecedes(end) { break }
            iteration.next = nil
            let initial = iteration
            iteration = try await onEngine { () async throws(EngineError) in
                try await self.engine.iterate(.rows, from: next, to: end, initial) { iteration, key, value in
                    if let step = skip(&iteration.state, key) { return step }
                    guard let row = self.completeRow(Array(key), value: Array(value)) else {
                        iteration.unfinished = (Array(key), Array(value))
                        return .stop
                    }
                    return visit(&iteration.state, row)
                }
            }
            guard let (key, value) = iteration.unfinished else { break }
            iteration.unfinished = nil
            switch visit(&iteration.state, try await self.stored(key, value: value)) {
            case .next: iteration.next = key + [0]
            case .seek(let next): iteration.next = next
            case .stop: break
            }
        }
        return iteration.state
    }

    /// Progress of an iteration over rows.
    private struct RowIteration<State: Sendable>: Sendable {
        var state: State
        /// The next key; nil at the end.
        var next: [UInt8]?
        /// A row whose detached segment list has yet to be read.
        var unfinished: (key: [UInt8], value: [UInt8])?
    }

    /// The row; nil if it has a detached segment list.
    private func completeRow(_ key: [UInt8], value: [UInt8]) -> StoredRow? {
        guard let row = try? AcceptorRow(sealed: value, under: key) else { return self.damaged(key) }
        return row.value?.detachedList == nil ? StoredRow(key: key, content: .row(row)) : nil
    }

    /// Tombstones with a round below `round`, in order of rounds, found through their index.
    ///
    /// Damaged rows are left out.
    ///
    /// - Returns: at most `limit` rows after `after`, a round and a row; none if there are no more.
    package func tombstones(
        before round: UInt64,
        after: (round: UInt64, row: [UInt8])?,
        limit: Int
    ) async throws(MetadataError) -> [StoredRow] {
        try await self.indexed(
            from: after.map { TombstoneRow.key(of: $0.row, round: $0.round) + [0] } ?? TombstoneRow.start,
            to: TombstoneRow.start(of: round),
            limit: limit,
            row: TombstoneRow.row
        ) { content in
            if case .row(let row) = content { return row.isTombstone }
            return false
        }
    }

    /// Keys of damaged rows that have not been repaired yet, sorted.
    package var damagedRows: [[UInt8]] {
        self.stored.withLock { $0.damaged }.sorted { $0.lexicographicallyPrecedes($1) }
    }

    /// Rows whose value names dropped content (``RegisterValue/hasGarbage``), in order of keys.
    ///
    /// Found through their index: the cost does not grow with the number of other rows.
    ///
    /// - Returns: at most `limit` rows with keys after `after`. Fewer than `limit` does not mean that there are no
    ///   more; none does.
    package func garbage(after: [UInt8]?, limit: Int) async throws(MetadataError) -> [StoredRow] {
        try await self.indexed(
            from: GarbageRow.start(after: after),
            to: GarbageRow.end,
            limit: limit,
            row: GarbageRow.row
        ) { content in
            if case .row(let row) = content { return row.hasGarbage }
            return true
        }
    }

    /// The rows of the entries in a range of a secondary index.
    ///
    /// Rows that have changed since their entry was read are left out.
    func indexed(
        from start: [UInt8],
        to end: [UInt8],
        limit: Int,
        row: ([UInt8]) -> [UInt8],
        where isWanted: (StoredRow.Content) -> Bool
    ) async throws(MetadataError) -> [StoredRow] {
        var start = start
        while true {
            let entries = try await onEngine { () async throws(EngineError) in
                try await self.engine.scan(.partitions, from: start, to: end, limit: limit)
            }
            guard let last = entries.last else { return [] }
            var rows: [StoredRow] = []
            for entry in entries {
                let key = row(entry.key)
                guard let value = try await self.tombstoneStore.value(of: key) else { continue }
                let stored = try await self.stored(key, value: value)
                if isWanted(stored.content) { rows.append(stored) }
            }
            if !rows.isEmpty { return rows }
            start = last.key + [0]
        }
    }

    private func stored(_ key: [UInt8], value: [UInt8]) async throws(MetadataError) -> StoredRow {
        if let row = try await self.wholeRow(key, value: value) {
            return StoredRow(key: key, content: .row(row))
        }
        return self.damaged(key)
    }

    private func damaged(_ key: [UInt8]) -> StoredRow {
        self.reportDamage(of: key)
        return StoredRow(key: key, content: .corrupt)
    }
}
