import CPlanes
import StoreModel

/// Byte planes (byte shuffle): compresses an array of numbers by position, so that equal exponents meet.
///
///     width u8 | CRC32C of the content u32 | one Zstandard frame of the planes
///
/// The checksum is that of the joined bytes, so it also covers the joining. Source: docs/protocol/blocks.md, "Byte
/// planes".
@safe
final class BytePlanes: BlockDecompressor {
    private static let widths: [UInt8] = [2, 4, 8]
    private static let headerBytes = 5

    private let zstd = Zstd()
    /// The planes of one block.
    private let planes = UnsafeMutableBufferPointer<UInt8>.allocate(capacity: Limit.blockBytes)

    deinit { unsafe self.planes.deallocate() }

    /// Compresses one block of values that have `width` bytes each.
    ///
    /// - Returns: the bytes written; nil if they do not fit into `target`.
    func compress(_ content: UnsafeRawBufferPointer, width: Int, into target: UnsafeMutableRawBufferPointer) -> Int? {
        precondition(Self.widths.contains(UInt8(width)) && content.count <= Limit.blockBytes, "The block is valid.")
        guard target.count > Self.headerBytes else { return nil }
        unsafe triolet_split_planes(content.baseAddress, self.planes.baseAddress, content.count, width)
        unsafe target[0] = UInt8(width)
        unsafe target.storeBytes(of: CRC32C.checksum(of: content).bigEndian, toByteOffset: 1, as: UInt32.self)
        let written = unsafe self.zstd.compress(
            planes: UnsafeRawBufferPointer(start: self.planes.baseAddress, count: content.count),
            count: width,
            into: .init(rebasing: target[Self.headerBytes...])
        )
        return written.map { $0 + Self.headerBytes }
    }

    func decompress(_ stored: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer) -> Bool {
        precondition(target.count <= Limit.blockBytes, "The target is one block.")
        guard stored.count > Self.headerBytes, unsafe Self.widths.contains(stored[0]),
            unsafe self.zstd.decompress(
                .init(rebasing: stored[Self.headerBytes...]),
                into: UnsafeMutableRawBufferPointer(start: self.planes.baseAddress, count: target.count)
            )
        else { return false }
        unsafe triolet_join_planes(self.planes.baseAddress, target.baseAddress, target.count, Int(stored[0]))
        let expected = unsafe UInt32(bigEndian: stored.loadUnaligned(fromByteOffset: 1, as: UInt32.self))
        return unsafe CRC32C.checksum(of: UnsafeRawBufferPointer(target)) == expected
    }
}
