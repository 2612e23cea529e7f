import Runtime
package import StoreModel
import Synchronization
import Wire

/// Outcome of one step of a scrub.
package struct ScrubStep: Hashable, Sendable {
    /// Bytes of the records read.
    package var bytes: UInt64 = 0
    package var chunks = 0
    /// Chunks that are not as they were written, in order.
    package var damaged: [ChunkName] = []
    /// The pass has ended.
    package var isLast = false
    /// Bytes read in the pass so far, before a restart of the node, too.
    package var passBytes: UInt64 = 0

    package init() {}
}

/// Position of the scrub, in the column family `node` under 0x82; sealed.
///
///     bytes read in this pass u64 | optional: name of the last chunk read
///
/// Not synced: after a crash some chunks are read twice. Format: docs/format/volumes.md, "Scrub".
struct ScrubMark: Hashable, Sendable, BinaryRecord {
    var passBytes: UInt64 = 0
    /// Nil before the first chunk.
    var last: ChunkName?

    init() {}

    init(from reader: inout ByteReader) throws(RecordError) {
        self.passBytes = try reader.read()
        self.last = try reader.readOptional(ChunkName.init(from:))
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(self.passBytes)
        writer.writeOptional(self.last) { $1.encode(into: &$0) }
    }
}

/// Scrub: verifies every chunk, to find latent sector errors before a second copy fails.
extension ChunkStore {
    private static let pageRows = 64

    /// Verifies the next chunks in the order of their names, header and blocks.
    ///
    /// Continues where the last step ended, after a restart, too. Ends with the record that reaches
    /// `bytes`, at the end of a pass, or when ``Limit/chunkNames`` chunks are damaged. Chunks
    /// dropped or moved meanwhile do not count as damaged. A step also ends before a chunk whose
    /// disk is stalled.
    package func scrub(
        bytes: UInt64,
        startsOver: Bool = false
    ) async throws(ChunkStoreError) -> ScrubStep {
        try self.checkService()
        return try await self.scrubbing.run { () async throws(ChunkStoreError) in
            var mark = startsOver ? ScrubMark() : try await self.index.scrubMark()
            var step = ScrubStep()
            var isBlocked = false
            repeat {
                let start = mark.last.map { $0.encoded + [0] } ?? []
                let page = try await self.index.page(from: start, to: nil, limit: Self.pageRows)
                guard !page.isDamaged else {
                    throw self.fail("a row of the chunk index is damaged")
                }
                for (name, row) in page.rows where !step.isFull(bytes) {
                    guard let isDamaged = try await self.isDamaged(name, row: row) else {
                        isBlocked = true
                        break
                    }
                    if isDamaged {
                        self.reportDamage(name, row: row)
                        await self.diskSet.losses.recordDamage(at: row.place)
                        step.damaged.append(name)
                    } else {
                        try await self.disks.spread(name)
                    }
                    step.bytes += row.recordBytes
                    step.chunks += 1
                    mark.last = name
                    mark.passBytes += row.recordBytes
                }
                step.isLast =
                    page.rows.count < Self.pageRows && page.rows.last?.name == mark.last
                    || page.rows.isEmpty
            } while !step.isLast && !step.isFull(bytes) && !isBlocked
            step.passBytes = mark.passBytes
            self.state.withLock { $0.statistics.damagedReads += step.damaged.count }
            try await self.index.move(step.isLast ? ScrubMark() : mark)
            return step
        }
    }

    /// - Returns: nil if the disk of the chunk is stalled.
    private func isDamaged(
        _ name: ChunkName,
        row: IndexRow
    ) async throws(ChunkStoreError) -> Bool? {
        do throws(ChunkStoreError) {
            if try await self.isIntact(name, row: row, .short) { return false }
            // Dropped or replaced since the page was read?
            guard try await self.row(name) == row else { return false }
            return try await !self.isIntact(name, row: row, .short)
        } catch {
            guard error == .busy else { throw error }
            return nil
        }
    }
}

extension ScrubStep {
    fileprivate func isFull(_ bytes: UInt64) -> Bool {
        self.bytes >= bytes || self.damaged.count >= Limit.chunkNames
    }
}

extension ChunkIndex {
    /// The position; a damaged one starts a new pass.
    func scrubMark() async throws(ChunkStoreError) -> ScrubMark {
        let value = try await onEngine { () async throws(EngineError) in
            try await self.engine.get(.node, ChunkKey.scrubMark)
        }
        // With a damaged mark the scrub starts from the first chunk.
        guard let value, let mark = try? ScrubMark(sealed: value, under: ChunkKey.scrubMark) else {
            return ScrubMark()
        }
        return mark
    }

    func move(_ mark: ScrubMark) async throws(ChunkStoreError) {
        var batch = RowBatch()
        batch.put(.node, ChunkKey.scrubMark, mark.sealed(under: ChunkKey.scrubMark))
        try await self.commit(batch, durable: false)
    }
}
