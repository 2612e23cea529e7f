import NIOCore

/// Compresses the blocks of one chunk, which share the memory of the library's state.
struct BlockEncoder {
    /// A block is stored compressed only if that saves at least one eighth.
    private static let savingDivisor = 8

    private let codec: BlockCodec
    private lazy var library = self.codec.makeLibrary()
    private lazy var planes = BytePlanes()

    init(_ codec: BlockCodec) { self.codec = codec }

    /// The block as it is to be stored: compressed if that saves enough.
    mutating func encode(_ block: ByteBuffer) -> (entry: BlockEntry, stored: ByteBuffer) {
        let (codec, stored) = self.compress(block) ?? (.raw, block)
        let entry = BlockEntry(codec: codec, storedBytes: stored.readableBytes, checksum: CRC32C.checksum(of: stored))
        return (entry, stored)
    }

    /// - Returns: nil if compression saves too little.
    private mutating func compress(_ block: ByteBuffer) -> (codec: BlockCodec, stored: ByteBuffer)? {
        var bytesMax = block.readableBytes - block.readableBytes / Self.savingDivisor - 1
        guard self.codec != .raw, bytesMax > 0 else { return nil }
        let sample = BlockSample(block)
        var best: (codec: BlockCodec, stored: ByteBuffer)?
        if self.codec == .planes, let width = sample.planeWidth {
            let planes = self.planes
            let stored = unsafe Self.transform(block, bytesMax: bytesMax) {
                unsafe planes.compress($0, width: width, into: $1)
            }
            best = stored.map { (.planes, $0) }
            guard BlockSample.hasRepeats(block) else { return best }
            bytesMax = stored?.readableBytes ?? bytesMax
        }
        // An attempt to compress random bytes would cost time and gain nothing.
        guard !sample.looksRandom, let library = self.library,
            let stored = unsafe Self.transform(block, bytesMax: bytesMax, by: library.compress)
        else { return best }
        return (self.codec == .planes ? .zstd : self.codec, stored)
    }

    /// The bytes that `compress` writes; nil if they are more than `bytesMax`.
    private static func transform(
        _ block: ByteBuffer,
        bytesMax: Int,
        by compress: (UnsafeRawBufferPointer, UnsafeMutableRawBufferPointer) -> Int?
    ) -> ByteBuffer? {
        var stored = ByteBufferAllocator().buffer(capacity: bytesMax)
        let written = unsafe block.withUnsafeReadableBytes { content in
            unsafe stored.writeWithUnsafeMutableBytes(minimumWritableBytes: bytesMax) { target in
                unsafe compress(content, .init(rebasing: target[..<bytesMax])) ?? 0
            }
        }
        return written > 0 ? stored : nil
    }
}

/// Decompresses the blocks of one slice, which share the memory of the library's state.
struct BlockDecoder {
    /// The library of the last compressed block.
    private var last: (codec: BlockCodec, library: any BlockDecompressor)?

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
        guard let library = self.last?.codec == codec ? self.last?.library : codec.makeDecompressor() else {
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
