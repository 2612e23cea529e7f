import Runtime
import StoreModel
import Wire

/// The chunk index in the engine: places of chunks, checkpoints of volumes, tombstones of records.
///
/// The engine keeps batches in order: a durable batch makes all earlier ones durable. So a checkpoint or a drop, which
/// are durable, also make all earlier index rows durable.
struct ChunkIndex: Sendable {
    enum Found: Hashable, Sendable {
        case absent
        case row(IndexRow)
        case damaged
    }

    struct Page: Sendable {
        var rows: [(name: ChunkName, row: IndexRow)] = []
        /// The keys of the damaged rows.
        var damaged: [[UInt8]] = []
        /// The key of the last row.
        var last: [UInt8]?

        var isDamaged: Bool { !self.damaged.isEmpty }
    }

    private static let pageTombstones = 1_000

    let engine: any KeyValueEngine

    func row(_ name: ChunkName) async throws(ChunkStoreError) -> Found {
        let key = name.encoded
        let value = try await onEngine { () async throws(EngineError) in
            try await self.engine.get(.chunks, key)
        }
        guard let value else { return .absent }
        guard let row = try? IndexRow(sealed: value, under: key) else { return .damaged }
        return .row(row)
    }

    /// The first manifest after another that has chunks.
    func manifest(after: ManifestID?) async throws(ChunkStoreError) -> ManifestID? {
        var start: [UInt8] = []
        if let after {
            guard let end = ChunkKey.end(ofPrefix: after.encoded) else { return nil }
            start = end
        }
        let rows = try await onEngine { () async throws(EngineError) in
            try await self.engine.scan(.chunks, from: start, to: nil, limit: 1)
        }
        guard let key = rows.first?.key else { return nil }
        guard let name = try? ChunkName(decoding: key) else {
            throw .failed("a key of the chunk index is no chunk name")
        }
        return name.manifest
    }

    func page(from start: [UInt8], to end: [UInt8]?, limit: Int) async throws(ChunkStoreError) -> Page {
        let rows = try await onEngine { () async throws(EngineError) in
            try await self.engine.scan(.chunks, from: start, to: end, limit: limit)
        }
        var page = Page(last: rows.last?.key)
        for (key, value) in rows {
            guard let name = try? ChunkName(decoding: key), let row = try? IndexRow(sealed: value, under: key) else {
                page.damaged.append(key)
                continue
            }
            page.rows.append((name: name, row: row))
        }
        return page
    }

    /// Inserts the row of a new chunk, in one batch with the rows of its attachment.
    func insert(_ name: ChunkName, _ row: IndexRow, with attachment: RecordAttachment?) async throws(ChunkStoreError) {
        guard let attachment else { return try await self.insert(name, row, replacing: nil) }
        var batch = RowBatch()
        batch.put(name, row)
        try await onEngine { () async throws(EngineError) in try await attachment.commit(batch) }
    }

    /// Inserts the row of a chunk, with a tombstone for the record that it replaces.
    func insert(_ name: ChunkName, _ row: IndexRow, replacing old: IndexRow?) async throws(ChunkStoreError) {
        var batch = RowBatch()
        batch.put(name, row)
        if let old { batch.writeTombstone(old) }
        try await self.commit(batch, durable: old != nil)
    }

    /// Inserts the row of a new volume.
    ///
    /// It is synced for a data disk, where a volume without a row counts as one that returns.
    func insert(_ number: UInt32, _ row: VolumeRow) async throws(ChunkStoreError) {
        var batch = RowBatch()
        batch.put(number, row)
        try await self.commit(batch, durable: VolumeDisk.number(ofVolume: number) > 0)
    }

    /// Records how far volumes are indexed, and makes all earlier batches durable.
    func checkpoint(_ rows: [UInt32: VolumeRow]) async throws(ChunkStoreError) {
        var batch = RowBatch()
        for (number, row) in rows.sorted(by: { $0.key < $1.key }) { batch.put(number, row) }
        try await self.commit(batch, durable: true)
    }

    /// Deletes the rows of chunks and writes tombstones for their records, durably.
    func drop(_ rows: [(name: ChunkName, row: IndexRow)]) async throws(ChunkStoreError) {
        var batch = RowBatch()
        for (name, row) in rows {
            batch.delete(.chunks, name.encoded)
            batch.writeTombstone(row)
        }
        try await self.commit(batch, durable: true)
    }

    /// Calls `body` with the place and the length of each dropped record in a range of keys.
    func forEachTombstone(
        from first: [UInt8],
        to end: [UInt8],
        pagesMax: Int = .max,
        _ body: (RecordPlace, UInt64) -> Void
    ) async throws(ChunkStoreError) {
        var start = first
        for _ in 0..<pagesMax {
            guard start.lexicographicallyPrecedes(end) else { return }
            let page = try await onEngine { () async throws(EngineError) in
                try await self.engine.scan(.node, from: start, to: end, limit: Self.pageTombstones)
            }
            for (key, value) in page {
                guard let place = try? ChunkKey.place(ofTombstone: key) else {
                    throw .failed("the key of a tombstone is damaged")
                }
                // Without its first sector a record is not found; the rest goes with the volume.
                let tombstone = try? Tombstone(sealed: value, under: key)
                body(place, tombstone?.bytes ?? UInt64(RecordShape.sectorBytes))
            }
            guard page.count == Self.pageTombstones, let last = page.last else { return }
            start = last.key + [0]
        }
    }

    /// The lengths of the dropped records that begin in an extent of a volume, by their offsets.
    func tombstones(in extent: Volume.Extent, of volume: UInt32) async throws(ChunkStoreError) -> [UInt64: UInt64] {
        func key(_ offset: UInt64) -> [UInt8] { ChunkKey.tombstone(RecordPlace(volume: volume, offset: offset)) }
        var lengths: [UInt64: UInt64] = [:]
        try await self.forEachTombstone(from: key(extent.lowerBound), to: key(extent.upperBound)) {
            lengths[$0.offset] = $1
        }
        return lengths
    }

    func eraseTombstones(_ places: [RecordPlace]) async throws(ChunkStoreError) {
        var batch = RowBatch()
        for place in places { batch.delete(.node, ChunkKey.tombstone(place)) }
        try await self.commit(batch, durable: false)
    }

    func remove(_ number: UInt32) async throws(ChunkStoreError) {
        var batch = RowBatch()
        batch.delete(.node, ChunkKey.volume(number))
        try await self.commit(batch, durable: false)
    }

    func commit(_ batch: RowBatch, durable: Bool) async throws(ChunkStoreError) {
        try await onEngine { () async throws(EngineError) in
            try await self.engine.commit(batch, durable: durable)
        }
    }
}

extension RowBatch {
    mutating func put(_ name: ChunkName, _ row: IndexRow) {
        let key = name.encoded
        self.put(.chunks, key, row.sealed(under: key))
    }

    mutating func put(_ number: UInt32, _ row: VolumeRow) {
        let key = ChunkKey.volume(number)
        self.put(.node, key, row.sealed(under: key))
    }

    mutating func writeTombstone(_ row: IndexRow) {
        let key = ChunkKey.tombstone(row.place)
        self.put(.node, key, Tombstone(bytes: UInt64(row.shape.length)).sealed(under: key))
    }
}
