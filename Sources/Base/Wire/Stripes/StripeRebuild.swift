package import StoreModel

/// Reconstructs whole chunks of a stripe from others, of which it keeps one in memory at a time.
///
/// Repair and salvage use it. Source: docs/protocol/erasure-coding.md, "Repair and layout changes".
package struct StripeRebuild {
    /// Returns blocks of the chunk at a place, all for nil; or nil if it cannot be read.
    package typealias Read = (_ place: Int, _ blocks: Range<Int>?) async -> ChunkSlice?
    /// Runs a computation of some milliseconds.
    package typealias Compute = (@escaping @Sendable () -> Bool) async -> Bool

    private let stripe: Stripe
    /// The places that have not failed yet, data first.
    private var available: [Int]
    private let read: Read
    private let compute: Compute

    /// `sources` are the places whose chunks may be readable.
    package init(_ stripe: Stripe, sources: [Int], read: @escaping Read, compute: @escaping Compute = { $0() }) {
        self.stripe = stripe
        self.available = Set(sources).sorted()
        self.read = read
        self.compute = compute
    }

    /// The stripe table of the first parity chunk that returns one.
    package mutating func table() async -> StripeTable? {
        for place in self.available where place >= self.stripe.code.data {
            if let slice = await self.read(place, 0..<1), let table = StripeTable(in: slice, of: self.stripe) {
                return table
            }
            self.available.removeAll { $0 == place }
        }
        return nil
    }

    /// Reconstructs the chunks at the places `wanted`, of which there are 1 to 3.
    ///
    /// A chunk that cannot be read never counts as zeros (rule E10). So if no parity chunk is left, a short stripe
    /// needs `dataChunks`, which the manifest that owns it tells.
    ///
    /// - Returns: nil if too few chunks are intact.
    package mutating func chunks(at wanted: [Int], dataChunks: Int?) async -> [Int: StoredChunk]? {
        self.available.removeAll(where: wanted.contains)
        let table = await self.table()
        let count = table?.headers.count ?? dataChunks ?? self.stripe.code.data
        let places = SizedStripe(self.stripe, dataChunks: count).places
        guard dataChunks ?? count == count, wanted.allSatisfy(places.contains) else { return nil }
        self.available.removeAll { !places.contains($0) }
        // Each failed attempt removes a source.
        while self.available.count >= count {
            let sources = Array(self.available.prefix(count))
            if let chunks = await self.attempt(wanted, from: sources, table) { return chunks }
        }
        return nil
    }

    private mutating func attempt(
        _ wanted: [Int],
        from sources: [Int],
        _ table: StripeTable?
    ) async -> [Int: StoredChunk]? {
        // Missing data is computed even if it is not wanted, because only data can be verified.
        let missing = sources.indices.filter { !sources.contains($0) }
        let range = 0..<(table?.parityBytes ?? ErasureCode.chunkBlocksMax * Limit.blockBytes)
        let targets = Set(wanted + missing).sorted()
        let coder = StripeCoder(self.stripe.code, from: sources, to: targets, range: range)
        var headers = table?.headers ?? []
        for place in sources {
            let blocks = table?.blocks(at: place, covering: range)
            guard let slice = await self.read(place, blocks), slice.header.blocks == blocks ?? slice.header.allBlocks,
                await self.compute({ Self.add(slice, at: place, by: table, to: coder) })
            else {
                self.available.removeAll { $0 == place }
                return nil
            }
            if table == nil { headers.append(StoredChunk(slice).header) }
        }
        var chunks = coder.parity(of: headers)
        for place in missing {
            let header = headers[place]
            guard let slice = coder.data(at: place, blocks: header.table.indices, of: header) else {
                // The data chunks have matched the table, so a parity chunk is wrong.
                self.available.removeAll { $0 == sources.last }
                return nil
            }
            chunks[place] = StoredChunk(slice)
        }
        return chunks.filter { wanted.contains($0.key) }
    }

    /// Adds the blocks of a source if they are intact.
    private static func add(_ slice: ChunkSlice, at place: Int, by table: StripeTable?, to coder: StripeCoder) -> Bool {
        if let table {
            guard let (bytes, offset) = table.codedBytes(in: slice, at: place) else { return false }
            coder.add(bytes, offset: offset, from: place)
            return true
        }
        guard slice.header.table.count <= ErasureCode.chunkBlocksMax, (try? slice.verify()) != nil else { return false }
        coder.add(slice.blocks, from: place)
        return true
    }
}

extension ChunkSliceHeader {
    fileprivate var allBlocks: Range<Int> {
        0..<ChunkHeader.blockCount(contentBytes: self.contentBytes)
    }
}
