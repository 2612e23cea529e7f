import CLibdeflate

/// The files of a small ZIP archive in memory: stored or deflated, without ZIP64 and encryption.
///
/// Source: PKWARE, APPNOTE.TXT 6.3, sections 4.3.7, 4.3.12 and 4.3.16.
struct ZipArchive {
    struct Invalid: Error {}

    /// The longest file in an archive, in bytes: twice the limit for all identities of a cluster.
    static let fileBytesMax = 4 << 20

    private let bytes: [UInt8]

    init(_ bytes: [UInt8]) { self.bytes = bytes }

    /// The content of a file; nil if the archive has no file of that name.
    func file(named name: String) throws(Invalid) -> [UInt8]? {
        // The last 22 bytes of an archive without a comment say where its central directory is.
        let end = self.bytes.count - 22
        guard try self.number(at: end, bytes: 4) == 0x0605_4B50 else { throw Invalid() }
        var entry = try self.number(at: end + 16, bytes: 4)
        for _ in 0..<(try self.number(at: end + 10, bytes: 2)) {
            guard try self.number(at: entry, bytes: 4) == 0x0201_4B50 else { throw Invalid() }
            let nameBytes = try self.number(at: entry + 28, bytes: 2)
            if try self.slice(at: entry + 46, bytes: nameBytes).elementsEqual(name.utf8) {
                return try self.content(ofEntry: entry)
            }
            entry += try 46 + nameBytes + self.number(at: entry + 30, bytes: 2) + self.number(at: entry + 32, bytes: 2)
        }
        return nil
    }

    private func content(ofEntry entry: Int) throws(Invalid) -> [UInt8] {
        let size = try self.number(at: entry + 24, bytes: 4)
        guard size <= Self.fileBytesMax else { throw Invalid() }
        let header = try self.number(at: entry + 42, bytes: 4)
        let start = try header + 30 + self.number(at: header + 26, bytes: 2) + self.number(at: header + 28, bytes: 2)
        var content = Array(try self.slice(at: start, bytes: self.number(at: entry + 20, bytes: 4)))
        if try self.number(at: entry + 10, bytes: 2) != 0 {
            guard let decompressor = unsafe libdeflate_alloc_decompressor() else { throw Invalid() }
            defer { unsafe libdeflate_free_decompressor(decompressor) }
            let stored = content
            content = [UInt8](repeating: 0, count: size)
            let result = unsafe libdeflate_deflate_decompress(decompressor, stored, stored.count, &content, size, nil)
            guard result == LIBDEFLATE_SUCCESS else { throw Invalid() }
        }
        let checksum = unsafe libdeflate_crc32(0, content, content.count)
        guard content.count == size, try self.number(at: entry + 16, bytes: 4) == checksum else { throw Invalid() }
        return content
    }

    private func slice(at start: Int, bytes count: Int) throws(Invalid) -> ArraySlice<UInt8> {
        guard start >= 0, start + count <= self.bytes.count else { throw Invalid() }
        return self.bytes[start..<start + count]
    }

    /// Reads a little-endian integer of `count` bytes.
    private func number(at start: Int, bytes count: Int) throws(Invalid) -> Int {
        try self.slice(at: start, bytes: count).reversed().reduce(0) { $0 << 8 | Int($1) }
    }
}
