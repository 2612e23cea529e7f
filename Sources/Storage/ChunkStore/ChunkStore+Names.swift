package import Runtime
package import StoreModel

/// Look-ups in the index alone; volumes are not read.
extension ChunkStore {
    /// Index rows of one page.
    private static let pageRows = 512

    /// Those of the chunks that the node does not have, or has found damaged, in the same order.
    package func missing(_ names: [ChunkName]) async throws(ChunkStoreError) -> [ChunkName] {
        try self.checkService()
        var missing: [ChunkName] = []
        for name in names {
            let row = try await self.row(name)
            if row.map({ self.diskSet.losses.isDamaged($0.place) }) ?? true { missing.append(name) }
        }
        return missing
    }

    /// The chunks of the node, in order.
    ///
    /// - Returns: at most `limit`, all after `after`; fewer only if there are no more.
    package func names(after: ChunkName?, limit: Int) async throws(ChunkStoreError) -> [ChunkName] {
        try self.checkService()
        var names: [ChunkName] = []
        var start = after.map { $0.encoded + [0] } ?? []
        while names.count < limit {
            let count = min(Self.pageRows, limit - names.count)
            let page = try await self.index.page(from: start, to: nil, limit: count)
            guard !page.isDamaged else { throw self.fail("a row of the chunk index is damaged") }
            names += page.rows.map(\.name)
            guard let last = page.last, page.rows.count == count else { break }
            start = last + [0]
        }
        return names
    }

    /// Whether the node has the chunk, and header and blocks are as written.
    package func isIntact(_ name: ChunkName, priority: IOPriority = .client) async throws(ChunkStoreError) -> Bool {
        try self.checkService()
        guard let row = try await self.row(name) else { return false }
        return try await self.isWorthKeeping(name, row: row, priority, .short)
    }
}
