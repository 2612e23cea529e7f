import NIOCore
package import Runtime
package import StoreModel
package import Wire

/// Reads the chunks in the volumes of a node that is not running; writes nothing.
///
/// Needs no index: it finds records by their headers, and keeps about 100 bytes for each in memory. Whatever cannot be
/// read is skipped, and named in ``unreadable``.
package struct OfflineVolumes: Sendable {
    private struct Place {
        let volume: UInt32
        let offset: UInt64
    }

    /// Bytes read at once in the search for headers.
    private static let windowBytes = 256 << 10

    private let disk: any Disk
    private var nonces: [UInt32: UInt64] = [:]
    private var places: [ChunkName: Place] = [:]

    /// The files that could not be read completely, each with the reason.
    package private(set) var unreadable: [String] = []

    package init(_ disk: any Disk) async {
        self.disk = disk
        var names: [String] = []
        do { names = try await disk.list() } catch {
            self.unreadable.append("all volumes (\(error))")
        }
        for name in names {
            guard let number = VolumeHeader.number(ofFile: name) else { continue }
            let file: any DiskFile
            do { file = try await disk.open(name) } catch {
                self.unreadable.append("\(name) (\(error))")
                continue
            }
            await self.scan(file, volume: number)
            await file.close()
        }
    }

    /// Chunks with an intact header.
    package var count: Int { self.places.count }

    package func contains(_ name: ChunkName) -> Bool { self.places[name] != nil }

    /// A chunk as it is stored, verified; nil if it is missing or damaged.
    package func chunk(_ name: ChunkName) async -> StoredChunk? {
        guard let place = self.places[name], let nonce = self.nonces[place.volume],
            let file = try? await self.disk.open(VolumeHeader.fileName(place.volume))
        else { return nil }
        let chunk = try? await Self.chunk(at: place.offset, of: file, nonce: nonce)
        await file.close()
        return chunk
    }

    private static func chunk(at offset: UInt64, of file: any DiskFile, nonce: UInt64) async throws -> StoredChunk? {
        guard let header = try await RecordHeader(at: offset, of: file, size: file.size(), nonce: nonce) else {
            return nil
        }
        let start = offset + UInt64(header.shape.headerBytes)
        let blocks = try await file.read(header.chunk.storedBytes, at: start, .passing)
        let chunk = try StoredChunk(header: header.chunk, blocks: blocks)
        try chunk.verify()
        return chunk
    }

    private mutating func scan(_ file: any DiskFile, volume: UInt32) async {
        let name = VolumeHeader.fileName(volume)
        let size = try? await file.size()
        // A crash can leave a volume that has no record yet.
        if let size, size <= VolumeHeader.byteCount { return }
        guard let size, let nonce = await Self.nonce(of: file) else {
            return self.unreadable.append("\(name) (read error)")
        }
        var badPages = 0
        defer {
            if badPages > 0 {
                self.unreadable.append("\(name) (\(badPages) pages with read errors)")
            }
        }
        self.nonces[volume] = nonce
        var position = UInt64(VolumeHeader.byteCount)
        while position < size {
            let start = position
            let count = min(Self.windowBytes, Int(size - start))
            let pageEnd = RecordShape.wholePages(start + 1)
            var window = try? await file.read(count, at: start, .passing)
            // Beside a bad sector, page by page.
            if window == nil { window = try? await file.read(Int(pageEnd - start), at: start) }
            if window == nil {
                position = pageEnd
                badPages += 1
            }
            while let window, position < start + UInt64(window.readableBytes) {
                guard RecordHeader.mayBegin(in: window, at: Int(position - start)),
                    let header = try? await RecordHeader(at: position, of: file, size: size, nonce: nonce)
                else {
                    position += UInt64(RecordShape.sectorBytes)
                    continue
                }
                self.places[header.name] = Place(volume: volume, offset: position)
                position += UInt64(header.shape.length)
            }
        }
    }

    /// The nonce in a volume's header; if that is damaged, in its first record.
    private static func nonce(of file: any DiskFile) async -> UInt64? {
        if let bytes = try? await file.read(VolumeHeader.encodedBytes, at: 0),
            let header = try? VolumeHeader(Array(bytes.readableBytesView))
        {
            return header.nonce
        }
        // After magic and version. A wrong one matches no record.
        var bytes = try? await file.read(8, at: UInt64(VolumeHeader.byteCount) + 5)
        return bytes?.readInteger()
    }
}
