import NIOCore
import Runtime

extension DiskFile {
    /// Zeroes an extent, and frees each page of it that has no other bytes left.
    ///
    /// A file system frees only pages that one hole covers entirely, and packed records share their first and last
    /// page. The last record of a page frees it.
    func erase(_ extent: Volume.Extent) async throws(DiskError) {
        let pageStart = extent.lowerBound - extent.lowerBound % UInt64(RecordShape.pageBytes)
        let pageEnd = RecordShape.wholePages(extent.upperBound)
        let start = await self.isVoid(pageStart..<extent.lowerBound) ? pageStart : extent.lowerBound
        let end = await self.isVoid(extent.upperBound..<pageEnd) ? pageEnd : extent.upperBound
        try await self.punchHole(at: start, count: end - start)
    }

    /// Like ``erase(_:)``, and also frees each larger block that has only zeroes left.
    ///
    /// It leaves the bytes from `writtenEnd` on, whose zeroes a record may replace at any moment.
    func erase(_ extent: Volume.Extent, blockBytes: UInt64, before writtenEnd: UInt64) async throws(DiskError) {
        try await self.erase(extent)
        guard blockBytes > RecordShape.pageBytes else { return }
        for block in Set([extent.lowerBound / blockBytes, (extent.upperBound - 1) / blockBytes]).sorted() {
            let start = block * blockBytes
            guard start + blockBytes <= writtenEnd,
                !(start >= extent.lowerBound && start + blockBytes <= extent.upperBound),
                (try? await self.read(Int(blockBytes), at: start))?.isBlank == true
            else { continue }
            try await self.punchHole(at: start, count: blockBytes)
        }
    }

    /// Whether the rest of a page has nothing to keep: zeroes, or a bad sector.
    ///
    /// A file system could not zero a part of a page that it cannot read.
    private func isVoid(_ extent: Volume.Extent) async -> Bool {
        guard !extent.isEmpty else { return true }
        do {
            return try await self.read(extent.count, at: extent.lowerBound).isBlank
        } catch {
            return error.isMediaError
        }
    }
}

extension DiskError {
    /// `EIO` of Linux.
    var isMediaError: Bool {
        if case .failed(_, errno: 5) = self { true } else { false }
    }

    /// `ENOMEM`, `ENFILE` or `EMFILE`, which are no faults of a disk.
    var isExhaustion: Bool {
        if case .failed(_, let number) = self { [12, 23, 24].contains(number) } else { false }
    }
}

extension ByteBuffer {
    /// Whether all bytes are zero; at most 1 MiB.
    var isBlank: Bool { self == Self.blank(self.readableBytes) }
}
