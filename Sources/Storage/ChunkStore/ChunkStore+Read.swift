import NIOCore
package import Runtime
package import StoreModel
import Synchronization
package import Wire

/// Verified reads: no byte is returned that is not as it was written.
extension ChunkStore {
    /// Maximum bytes verified on the caller's thread; 256 KiB take 40 us, as long as a thread hop.
    private static let inlineBytes = 256 << 10
    /// Size below which reads and writes always stay in the page cache, because the cost of reading them again is disk
    /// latency, not bandwidth.
    private static let passingBytes = 1 << 20
    /// Maximum index lookups per read; a read retries if its record is moved or dropped meanwhile.
    private static let readAttempts = 3

    /// Reads some blocks, each verified; nil reads all.
    ///
    /// A caller that `hasOtherSources` does not wait for a stalled disk.
    ///
    /// - Throws: ``ChunkStoreError/damaged`` if the bytes are not those that were written.
    package func read(
        _ name: ChunkName,
        blocks: Range<Int>?,
        _ cache: CacheUse = .kept,
        priority: IOPriority = .client,
        hasOtherSources: Bool = false
    ) async throws(ChunkStoreError) -> ChunkSlice {
        // A scan that ends after the lookup may have found the chunk.
        let absence: ChunkStoreError = self.isScanning ? .unscanned : .notFound
        let patience: DiskQueue.Patience = hasOtherSources ? .short : .long
        var seen: IndexRow?
        for _ in 0..<Self.readAttempts {
            try self.checkService()
            guard let row = try await self.row(name) else { throw absence }
            if row == seen { break }
            seen = row
            let all = 0..<row.chunk.table.count
            let blocks = blocks ?? all
            guard !blocks.isEmpty, blocks.clamped(to: all) == blocks else { throw .noSuchBlocks(blocks) }
            let slice = try await self.slice(row, blocks: blocks, cache: cache, priority, patience)
            if let slice { return slice }
            // The record is damaged, or was just dropped or replaced; the next lookup tells which.
        }
        self.state.withLock { $0.statistics.damagedReads += 1 }
        self.reportDamage(name, row: seen)
        if let seen { await self.diskSet.losses.recordDamage(at: seen.place) }
        throw .damaged
    }

    /// Reads a whole chunk as stored, verified.
    package func chunk(_ name: ChunkName) async throws(ChunkStoreError) -> StoredChunk {
        let slice = try await self.read(name, blocks: nil, .kept)
        let header = ChunkHeader(contentBytes: slice.header.contentBytes, table: slice.header.table)
        guard let chunk = try? StoredChunk(header: header, blocks: slice.blocks) else {
            preconditionFailure("A whole slice is a chunk: \(slice.header)")
        }
        return chunk
    }

    /// - Returns: nil unless every block is what was written.
    /// - Throws: ``ChunkStoreError/busy``.
    func slice(
        _ row: IndexRow,
        blocks: Range<Int>,
        cache: CacheUse,
        _ priority: IOPriority,
        _ patience: DiskQueue.Patience
    ) async throws(ChunkStoreError) -> ChunkSlice? {
        guard let volume = self.acquire(row.place.volume) else { return nil }
        defer { volume.users.leave() }
        let stored = row.chunk.storedRange(ofBlocks: blocks)
        let start = row.shape.headerBytes + stored.lowerBound
        let bytes = try await self.read(
            stored.count,
            at: row.place.offset + UInt64(start),
            of: volume,
            Self.cacheUse(cache, bytes: stored.count),
            priority,
            patience
        )
        guard let bytes else { return nil }
        do throws(BlockError) {
            let header = ChunkSliceHeader(row.chunk, blocks: blocks)
            let slice = try ChunkSlice(header: header, blocks: bytes)
            try await self.verify(slice)
            return slice
        } catch { return nil }
    }

    /// Reads bytes of a volume.
    ///
    /// - Returns: nil if the disk fails, which is logged.
    /// - Throws: ``ChunkStoreError/busy``, which is no evidence of damage.
    func read(
        _ count: Int,
        at offset: UInt64,
        of volume: Volume,
        _ cache: CacheUse,
        _ priority: IOPriority,
        _ patience: DiskQueue.Patience
    ) async throws(ChunkStoreError) -> ByteBuffer? {
        try await volume.disk.reads.run(bytes: count, priority: priority, patience: patience) {
            () async throws(ChunkStoreError) in
            do throws(DiskError) {
                return try await volume.file.read(count, at: offset, cache)
            } catch {
                guard !error.isExhaustion else { throw .busy }
                if volume.disk.isInService { self.reportReadError(error, in: volume, at: offset) }
                return nil
            }
        }
    }

    /// Short reads and writes always stay in the page cache.
    static func cacheUse(_ wanted: CacheUse, bytes: Int) -> CacheUse {
        bytes < Self.passingBytes ? .kept : wanted
    }

    func verify(_ slice: ChunkSlice) async throws(BlockError) {
        if slice.blocks.readableBytes <= Self.inlineBytes { return try slice.verify() }
        let result = await self.environment.threads.run { () -> Result<Void, BlockError> in
            do throws(BlockError) {
                return .success(try slice.verify())
            } catch {
                return .failure(error)
            }
        }
        try result.get()
    }

    /// Whether the record is on disk as written: its header and all blocks.
    ///
    /// Reading a chunk does not need the header, but rebuilding a lost index does. A parity chunk must also agree with
    /// its stripe table (rule E11).
    func isIntact(
        _ name: ChunkName,
        row: IndexRow,
        _ priority: IOPriority,
        _ patience: DiskQueue.Patience
    ) async throws(ChunkStoreError) -> Bool {
        guard let volume = self.acquire(row.place.volume) else { return false }
        defer { volume.users.leave() }
        let bytes = row.shape.headerBytes
        guard let header = try await self.read(bytes, at: row.place.offset, of: volume, .kept, priority, patience),
            let found = try? RecordHeader(
                Array(header.readableBytesView),
                nonce: volume.nonce,
                offset: row.place.offset
            ), found.name == name, found.shape == row.shape
        else { return false }
        let blocks = 0..<row.chunk.table.count
        let slice = try await self.slice(row, blocks: blocks, cache: .passing, priority, patience)
        guard let slice, Self.agreesWithStripe(slice, of: name, row: row) else { return false }
        await self.recordIntact(at: row.place)
        return true
    }

    /// Whether a record is intact, so that it needs no new copy.
    ///
    /// A bad sector may stall its disk with each read. So a record that is known to be damaged is not read again once
    /// the disk has not answered for it.
    func isWorthKeeping(
        _ name: ChunkName,
        row: IndexRow,
        _ priority: IOPriority,
        _ patience: DiskQueue.Patience
    ) async throws(ChunkStoreError) -> Bool {
        let losses = self.diskSet.losses
        guard !losses.isUnreadable(row.place) else { return false }
        do throws(ChunkStoreError) {
            return try await self.isIntact(name, row: row, priority, patience)
        } catch {
            guard error == .busy, losses.recordUnreadable(at: row.place) else { throw error }
            return false
        }
    }

    /// Forgets the damage of a record, since an earlier read may have failed for a passing reason.
    func recordIntact(at place: RecordPlace) async {
        guard self.diskSet.losses.isDamaged(place) else { return }
        await self.diskSet.losses.forgetDamage(at: CollectionOfOne(place))
        self.state.withLock { $0.volumes[place.volume] }?.retryCompaction()
    }

    /// False for a parity chunk, given whole, that contradicts its own stripe table (rule E11).
    static func agreesWithStripe(_ slice: ChunkSlice, of name: ChunkName, row: IndexRow) -> Bool {
        guard name.isParity, let stripe = name.coded?.stripe else { return true }
        return StripeTable(in: slice, of: stripe)?.agrees(withParity: row.chunk) == true
    }
}
