import CErasure
package import NIOCore
package import StoreModel
import Synchronization

/// Reed-Solomon coding: computes some chunks of a stripe from others, which arrive one at a time.
///
/// Parity row j is the sum of 2^(i·j) · dᵢ over GF(2⁸), where dᵢ are the stored bytes of data chunk i, extended with
/// zeros (rule E6). Every target is a linear combination of the sources, so they may be added in any order, and need
/// not be kept. A whole chunk takes some milliseconds: add it on `ThreadPool`. Source: docs/protocol/erasure-coding.md,
/// "Code".
package final class StripeCoder: Sendable {
    private let code: ErasureCode
    private let targets: [Int]
    /// For the place of each source, its coefficient in each target.
    private let coefficients: [Int: [UInt8]]
    /// The stored bytes of the stripe that are computed.
    private let range: Range<Int>
    /// Bytes before each target that are kept free for the stripe table.
    private let headroom: Int
    /// All targets, one after another.
    private let rows: Mutex<ByteBuffer>

    /// Bytes of memory that the parity of data chunks of this size takes.
    package static func parityBytes(of code: ErasureCode, chunkBytes: Int) -> Int {
        code.parity * (Limit.blockBytes + chunkBytes)
    }

    /// Computes the parity of data chunks that have at most `chunkBytes` each.
    package convenience init(encoding code: ErasureCode, chunkBytes: Int) {
        self.init(code, from: Array(0..<code.data), to: Array(code.data..<code.width), range: 0..<chunkBytes)
    }

    /// Computes a range of the stored bytes of the chunks at the places `targets`.
    ///
    /// - Precondition: `sources` are as many different places as the stripe has data chunks.
    package init(_ code: ErasureCode, from sources: [Int], to targets: [Int], range: Range<Int>) {
        precondition((1...Int(TRIOLET_GF_ROWS_MAX)).contains(targets.count))
        let size = sources.count
        var matrix = sources.flatMap { Self.generator(of: $0, code, size: size) }
        var inverse = matrix
        let isRegular = unsafe triolet_gf_invert(&matrix, &inverse, Int32(size))
        precondition(isRegular, "Any chunks of a stripe determine the others: \(sources).")
        let generators = targets.map { Self.generator(of: $0, code, size: size) }
        var coefficients: [Int: [UInt8]] = [:]
        for (column, source) in sources.enumerated() {
            coefficients[source] = generators.map { generator in
                (0..<size).reduce(0) {
                    $0 ^ triolet_gf_multiply(generator[$1], inverse[$1 * size + column])
                }
            }
        }
        self.code = code
        self.targets = targets
        self.coefficients = coefficients
        self.range = range
        self.headroom = targets.contains { $0 >= code.data } ? Limit.blockBytes : 0
        self.rows = Mutex(ByteBuffer(repeating: 0, count: targets.count * (self.headroom + range.count)))
    }

    /// The coefficient of each data chunk in the chunk at a place.
    private static func generator(of place: Int, _ code: ErasureCode, size: Int) -> [UInt8] {
        guard place >= code.data else { return (0..<size).map { $0 == place ? 1 : 0 } }
        var powers: [UInt8] = [1]
        for _ in 1..<max(1, size) {
            powers.append(triolet_gf_multiply(powers[powers.count - 1], 1 << (place - code.data)))
        }
        return powers
    }

    private var stride: Int { self.headroom + self.range.count }

    /// Adds the bytes of a source that begin at `offset`, as far as they lie in the range.
    package func add(_ bytes: ByteBuffer, offset: Int = 0, from place: Int) {
        guard let coefficients = self.coefficients[place] else {
            preconditionFailure("Place \(place) is no source.")
        }
        let part = (offset..<(offset + bytes.readableBytes)).clamped(to: self.range)
        guard !part.isEmpty else { return }
        let start = self.headroom + part.lowerBound - self.range.lowerBound
        self.rows.withLock { rows in
            unsafe rows.withUnsafeMutableReadableBytes { target in
                unsafe bytes.withUnsafeReadableBytes { source in
                    unsafe triolet_gf_add(
                        source.bindMemory(to: UInt8.self).baseAddress?.advanced(by: part.lowerBound - offset),
                        Int32(part.count),
                        coefficients,
                        Int32(coefficients.count),
                        target.bindMemory(to: UInt8.self).baseAddress?.advanced(by: start),
                        Int32(self.stride)
                    )
                }
            }
        }
    }

    /// The computed bytes of a target, unverified.
    package func bytes(at place: Int, _ part: Range<Int>) -> ByteBuffer? {
        guard let row = self.targets.firstIndex(of: place), part.clamped(to: self.range) == part else { return nil }
        let start = row * self.stride + self.headroom + part.lowerBound - self.range.lowerBound
        return self.rows.withLock { $0.getSlice(at: start, length: part.count) }
    }

    /// Computed blocks of a data chunk; nil unless they have the checksums of `header` (rule E9).
    package func data(at place: Int, blocks: Range<Int>, of header: ChunkHeader) -> ChunkSlice? {
        guard let bytes = self.bytes(at: place, header.storedRange(ofBlocks: blocks)) else { return nil }
        let slice = ChunkSlice(header: ChunkSliceHeader(header, blocks: blocks), verified: bytes)
        return (try? slice.verify()) == nil ? nil : slice
    }

    /// The computed parity chunks by their places, for data chunks with these headers.
    ///
    /// - Precondition: the range begins at 0 and covers the longest data chunk.
    package func parity(of headers: [ChunkHeader]) -> [Int: StoredChunk] {
        var tables: [(place: Int, start: Int, entry: BlockEntry)] = []
        var encoder = BlockEncoder(.zstd)
        // All tables are written first, because a write would copy memory that a chunk shares.
        for (row, place) in self.targets.enumerated() where place >= self.code.data {
            let table = StripeTable(code: self.code, row: place - self.code.data, headers: headers)
            var block = ByteBuffer(bytes: table.encoded)
            block.writeRepeatingByte(0, count: Limit.blockBytes - block.readableBytes)
            let (entry, stored) = encoder.encode(block)
            let start = row * self.stride + self.headroom - entry.storedBytes
            self.rows.withLock { _ = $0.setBuffer(stored, at: start) }
            tables.append((place, start, entry))
        }
        let length = headers.map(\.storedBytes).max() ?? 0
        var chunks: [Int: StoredChunk] = [:]
        for (place, start, entry) in tables {
            let blocks = self.rows.withLock {
                $0.getSlice(at: start, length: entry.storedBytes + length)
            }
            guard let blocks, let parity = self.bytes(at: place, 0..<length) else {
                preconditionFailure("The range \(self.range) covers \(length) bytes.")
            }
            let header = ChunkHeader(
                contentBytes: Limit.blockBytes + length,
                table: [entry] + StoredChunk.encode(parity, with: .raw).table
            )
            chunks[place] = try? StoredChunk(header: header, blocks: blocks)
        }
        return chunks
    }
}
