import CLibdeflate
import CZstd

/// The decoder of one codec, and its state.
protocol BlockDecompressor: AnyObject {
    /// - Returns: whether `stored` is exactly one valid stream whose content fills `target`.
    func decompress(_ stored: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer) -> Bool
}

/// A compression library and its state, which it allocates at the first use.
///
/// Why these libraries and levels: docs/decisions/0005-block-codec.md.
protocol CodecLibrary: BlockDecompressor {
    /// - Returns: the bytes written; nil if they do not fit into `target`.
    func compress(_ content: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer) -> Int?
}

extension BlockCodec {
    /// The library that compresses the bytes of a block in their order; nil for ``raw``.
    func makeLibrary() -> (any CodecLibrary)? {
        switch self {
        case .raw: nil
        case .deflate: Libdeflate()
        case .zstd, .planes: Zstd()
        }
    }

    /// - Returns: nil for ``raw``.
    func makeDecompressor() -> (any BlockDecompressor)? { self == .planes ? BytePlanes() : self.makeLibrary() }
}

/// Streams in zlib's format (RFC 1950), at level 1.
@safe
private final class Libdeflate: CodecLibrary {
    private var compressor: OpaquePointer?
    private var decompressor: OpaquePointer?

    deinit {
        unsafe libdeflate_free_compressor(self.compressor)
        unsafe libdeflate_free_decompressor(self.decompressor)
    }

    func compress(_ content: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer) -> Int? {
        unsafe self.compressor = self.compressor ?? libdeflate_alloc_compressor(1)
        guard let compressor = unsafe self.compressor else { return nil }
        let bytes = unsafe libdeflate_zlib_compress(
            compressor,
            content.baseAddress,
            content.count,
            target.baseAddress,
            target.count
        )
        return bytes > 0 ? bytes : nil
    }

    func decompress(_ stored: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer) -> Bool {
        unsafe self.decompressor = self.decompressor ?? libdeflate_alloc_decompressor()
        precondition(unsafe self.decompressor != nil, "Memory is exhausted.")
        var read = 0
        var written = 0
        let result = unsafe libdeflate_zlib_decompress_ex(
            self.decompressor,
            stored.baseAddress,
            stored.count,
            target.baseAddress,
            target.count,
            &read,
            &written
        )
        return result == LIBDEFLATE_SUCCESS && read == stored.count && written == target.count
    }
}

/// Zstandard frames (RFC 8878), at level 1.
@safe
final class Zstd: CodecLibrary {
    /// The start of a frame of RFC 8878.
    ///
    /// The library also has decoders for formats from before that standard, which no block may reach.
    private static let magic: [UInt8] = [0x28, 0xB5, 0x2F, 0xFD]

    private var compressor: OpaquePointer?
    private var decompressor: OpaquePointer?

    deinit {
        unsafe ZSTD_freeCCtx(self.compressor)
        unsafe ZSTD_freeDCtx(self.decompressor)
    }

    /// The compressor with these parameters, ready for a new frame.
    private func compressor(with parameters: KeyValuePairs<ZSTD_cParameter, Int32>) -> OpaquePointer? {
        unsafe self.compressor = self.compressor ?? ZSTD_createCCtx()
        guard let compressor = unsafe self.compressor else { return nil }
        // An attempt that did not fit leaves its frame open, and parameters cannot be set then.
        unsafe ZSTD_CCtx_reset(compressor, ZSTD_reset_session_and_parameters)
        unsafe ZSTD_CCtx_setParameter(compressor, ZSTD_c_compressionLevel, 1)
        for (parameter, value) in parameters { unsafe ZSTD_CCtx_setParameter(compressor, parameter, value) }
        return unsafe compressor
    }

    /// Writes a frame of `count` planes of equal length, which may be followed by a rest; it has no checksum.
    ///
    /// - Returns: the bytes written; nil if they do not fit into `target`.
    func compress(planes: UnsafeRawBufferPointer, count: Int, into target: UnsafeMutableRawBufferPointer) -> Int? {
        // Matches in a plane of exponents are accidents that cost more than their bytes, so the search is weak.
        guard let compressor = unsafe self.compressor(with: [ZSTD_c_hashLog: 6, ZSTD_c_minMatch: 7]) else { return nil }
        unsafe ZSTD_CCtx_setPledgedSrcSize(compressor, UInt64(planes.count))
        var input = unsafe ZSTD_inBuffer(src: planes.baseAddress, size: 0, pos: 0)
        var output = unsafe ZSTD_outBuffer(dst: target.baseAddress, size: target.count, pos: 0)
        for plane in 1...count {
            // A flush gives each plane a Huffman table of its own, or leaves it uncompressed.
            unsafe input.size = plane < count ? planes.count / count * plane : planes.count
            let end = plane < count ? ZSTD_e_flush : ZSTD_e_end
            guard unsafe ZSTD_compressStream2(compressor, &output, &input, end) == 0 else { return nil }
        }
        return unsafe output.pos
    }

    /// The frame has a checksum of its content.
    func compress(_ content: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer) -> Int? {
        guard let compressor = unsafe self.compressor(with: [ZSTD_c_checksumFlag: 1]) else { return nil }
        let bytes = unsafe ZSTD_compress2(
            compressor,
            target.baseAddress,
            target.count,
            content.baseAddress,
            content.count
        )
        return ZSTD_isError(bytes) == 0 ? bytes : nil
    }

    func decompress(_ stored: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer) -> Bool {
        guard unsafe stored.starts(with: Self.magic),
            unsafe ZSTD_findFrameCompressedSize(stored.baseAddress, stored.count) == stored.count
        else { return false }
        unsafe self.decompressor = self.decompressor ?? ZSTD_createDCtx()
        precondition(unsafe self.decompressor != nil, "Memory is exhausted.")
        // This call uses `target` as its window, so a frame cannot make it allocate one.
        let bytes = unsafe ZSTD_decompressDCtx(
            self.decompressor,
            target.baseAddress,
            target.count,
            stored.baseAddress,
            stored.count
        )
        return bytes == target.count
    }
}
