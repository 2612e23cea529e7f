import Logging
import Runtime
import StoreModel
import Synchronization

/// Removes the files of empty volumes.
///
/// The count of a volume's records comes from a scan of the index, and a row that is missing there proves nothing. So
/// the file has to show that it is empty: each record in it is erased, or has a tombstone. Source:
/// docs/format/volumes.md, "Dropping".
extension ChunkStore {
    /// Removes the files of volumes without records, but for the active one.
    func removeEmptyVolumes(on disk: VolumeDisk) async throws(ChunkStoreError) {
        // An empty volume is sealed, so it gets no record meanwhile.
        for number in self.emptyVolumes(on: disk).map(\.number) {
            guard let volume = self.acquire(number) else { continue }
            defer { volume.users.leave() }
            do throws(ChunkStoreError) {
                if try await self.hasRecord(volume) {
                    try await self.keep(volume)
                } else {
                    try await self.remove(volume)
                }
            } catch { if disk.isInService { throw error } }
        }
    }

    /// Whether the file has a whole record without a tombstone; it skips holes and dropped records.
    private func hasRecord(_ volume: Volume) async throws(ChunkStoreError) -> Bool {
        #if INJECTED_BUGS
        if self.settings.injectedBugs.contains(.unscannedVolumeRemoved) { return false }
        #endif
        let dropped = try await self.index.tombstones(in: 0 ..< .max, of: volume.number)
        return try await volume.disk.run { _ throws(DiskError) in
            let size = try await volume.file.size()
            var position = UInt64(VolumeHeader.byteCount)
            while position < size {
                var next = position + (dropped[position] ?? 0)
                if next == position { next = try await volume.file.endOfHole(at: position) }
                if next == position {
                    var scan = VolumeScan(
                        file: volume.file,
                        header: VolumeHeader(number: volume.number, nonce: volume.nonce),
                        from: position,
                        size: size,
                        known: dropped,
                        mediaErrorsMax: .max
                    )
                    try await scan.run(bytes: 1)
                    guard scan.found.isEmpty else { return true }
                    next = scan.position
                }
                position = next
            }
            return false
        }
    }

    /// Leaves the volume to the next start, which counts its rows again and scans it for records without one.
    private func keep(_ volume: Volume) async throws(ChunkStoreError) {
        volume.keepUntilScanned()
        self.logger.warning(
            "volume kept: it has chunks that the index does not count, and is scanned at the next start",
            metadata: ["volume.file": "\(VolumeHeader.fileName(volume.number))", "disk.path": "\(volume.disk.path)"]
        )
        let row = VolumeRow(nonce: volume.nonce, checkpoint: UInt64(VolumeHeader.byteCount), isScanning: true)
        try await self.index.checkpoint([volume.number: row])
    }

    private func remove(_ volume: Volume) async throws(ChunkStoreError) {
        try await volume.disk.allocation.run { () async throws(ChunkStoreError) in
            guard self.state.withLock({ $0.remove(volume) }) != nil else { return }
            volume.users.leave()
            try await volume.disk.run { disk throws(DiskError) in
                try await disk.remove(VolumeHeader.fileName(volume.number))
            }
            try await self.index.remove(volume.number)
        }
    }
}
