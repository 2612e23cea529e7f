import NIOCore

/// Compresses the blocks of one chunk, which share the memory of the library's state.
struct BlockEncoder {
    /// A block is stored compressed only if that saves at least one eighth.
    private static let savingDivisor = 8

    private let codec: BlockCodec
    private lazy var library = self.codec.makeLibrary()

    init(_ codec: BlockCodec) { self.codec = codec }

    /// The block as it is to be stored: compressed if that saves enough.
    mutating func encode(_ block: ByteBuffer) -> (entry: BlockEntry, stored: ByteBuffer) {
        let compressed = self.compress(block)
        let stored = compressed ?? block
        let entry = BlockEntry(
            codec: compressed == nil ? .raw : self.codec,
            storedBytes: stored.readableBytes,
            checksum: CRC32C.checksum(of: stored)
        )
        return (entry, stored)
    }

    /// Whether a sample of the bytes is spread as evenly as random ones: compressed media, archives, ciphertext.
    ///
    /// An attempt to compress such a block would cost time and gain nothing.
    ///
    /// Counts pairs of equal bytes among at most 2,048: n(n − 1) ÷ 512 are expected of random ones, and 1.5 times as
    /// many are tolerated. Long repeats of random bytes are not seen.
    static func looksRandom(_ block: ByteBuffer) -> Bool {
        let runBytes = 64
        let step = max(runBytes, block.readableBytes / 32)
        var counts = [Int](repeating: 0, count: 256)
        var sampled = 0
        unsafe block.withUnsafeReadableBytes { bytes in
            for start in stride(from: 0, to: bytes.count, by: step) {
                for index in start..<min(start + runBytes, bytes.count) {
                    counts[Int(unsafe bytes[index])] += 1
                    sampled += 1
                }
            }
        }
        let twicePairs = counts.reduce(0) { $0 + $1 * ($1 - 1) }
        return twicePairs * 256 * 2 <= sampled * (sampled - 1) * 3
    }

    /// - Returns: nil if compression saves too little.
    private mutating func compress(_ block: ByteBuffer) -> ByteBuffer? {
        let bytesMax = block.readableBytes - block.readableBytes / Self.savingDivisor - 1
        guard self.codec != .raw, bytesMax > 0, !Self.looksRandom(block), let library = self.library else { return nil }
        var stored = ByteBufferAllocator().buffer(capacity: bytesMax)
        let written = unsafe block.withUnsafeReadableBytes { content in
            unsafe stored.writeWithUnsafeMutableBytes(minimumWritableBytes: bytesMax) { target in
                unsafe library.compress(content, into: .init(rebasing: target[..<bytesMax])) ?? 0
            }
        }
        return written > 0 ? stored : nil
    }
}

/// Decompresses the blocks of one slice, which share the memory of the library's state.
struct BlockDecoder {
    /// The library of the last compressed block.
    private var last: (codec: BlockCodec, library: any CodecLibrary)?

    /// Appends the content of a block to `content`, and never more than `contentBytes`.
    ///
    /// - Returns: false, with `content` unchanged, if the stream holds more or less than `contentBytes`, or if anything
    ///   follows it.
    mutating func decode(
        _ stored: ByteBuffer,
        codec: BlockCodec,
        contentBytes: Int,
        into content: inout ByteBuffer
    ) -> Bool {
        guard let library = self.last?.codec == codec ? self.last?.library : codec.makeLibrary() else {
            return content.writeImmutableBuffer(stored) == contentBytes
        }
        self.last = (codec, library)
        let written = unsafe stored.withUnsafeReadableBytes { source in
            unsafe content.writeWithUnsafeMutableBytes(minimumWritableBytes: contentBytes) {
                unsafe library.decompress(source, into: .init(rebasing: $0[..<contentBytes])) ? contentBytes : 0
            }
        }
        return written == contentBytes
    }
}
