import Runtime
import StoreModel

/// Reads the records of a volume in their order, for compaction and the scrub.
///
/// Each step takes one turn of the disk's scheduler, so clients wait for 4 MiB at most.
struct VolumeReader {
    private static let stepBytes = 4 << 20
    private static let stepRecords = 1_024
    /// The reader gives the volume up if more reads of one step fail.
    private static let mediaErrorsMax = 64

    private let store: ChunkStore
    private let volume: Volume
    private let end: UInt64
    private var scan: VolumeScan?
    /// The offset at which the next step begins.
    private(set) var position: UInt64

    /// The caller must be one of the volume's ``Volume/users``.
    init(_ volume: Volume, of store: ChunkStore, in extent: Volume.Extent) {
        self.store = store
        self.volume = volume
        self.position = extent.lowerBound
        self.end = extent.upperBound
    }

    var isAtEnd: Bool { self.position >= self.end }

    /// Returns the next records, also dropped ones; only the intact ones have their chunk.
    ///
    /// A record without an intact header is not found. After a read error other than a bad sector the reader is at its
    /// end.
    ///
    /// - Throws: ``ChunkStoreError/busy``; the next step reads the same part.
    mutating func next() async throws(ChunkStoreError) -> [VolumeScan.Found] {
        let scan = try await self.volume.disk.reads.run(
            bytes: Self.stepBytes,
            priority: .upkeep,
            patience: .untilFailure
        ) { [self] () async throws(ChunkStoreError) in try await self.step() }
        self.scan = scan
        guard let scan else {
            self.position = self.end
            return []
        }
        self.scan?.forgetRecords()
        self.position = scan.position < scan.size ? scan.position : self.end
        return scan.found + scan.broken
    }

    /// - Returns: nil if the disk fails, which is logged.
    private func step() async throws(ChunkStoreError) -> VolumeScan? {
        do throws(DiskError) {
            var scan: VolumeScan
            if let last = self.scan { scan = last } else { scan = try await self.begin() }
            try await scan.run(bytes: UInt64(Self.stepBytes), records: Self.stepRecords)
            if let (error, offset) = scan.mediaError {
                self.store.reportReadError(error, in: self.volume, at: offset)
            }
            return scan
        } catch {
            guard !error.isExhaustion else { throw .busy }
            if self.volume.disk.isInService {
                self.store.reportReadError(error, in: self.volume, at: self.position)
            }
            return nil
        }
    }

    private func begin() async throws(DiskError) -> VolumeScan {
        var scan = VolumeScan(
            file: self.volume.file,
            header: VolumeHeader(number: self.volume.number, nonce: self.volume.nonce),
            from: self.position,
            size: min(self.end, try await self.volume.file.size()),
            known: [:],
            mediaErrorsMax: Self.mediaErrorsMax
        )
        scan.keepsChunks = true
        return scan
    }
}
