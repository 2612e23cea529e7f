import Logging
import Runtime
import Synchronization

/// Disks that are mounted after the start (rule DISK-10).
///
/// The start has deleted all rows of such a disk, and nothing refers to it. So it joins in the state in which a further
/// start would find it: each of its volumes is left to a ``BackgroundScan``.
extension ChunkStore {
    /// Looks for the missing disks at the unused locations, except for those that have hung.
    func joinLateDisks() async throws(ChunkStoreError) {
        guard !self.diskSet.awaited.isEmpty else { return }
        try await self.diskSet.changing.run { () async throws(ChunkStoreError) in
            let unused = self.diskSet.state.withLock { $0.unused }
            for location in self.diskSet.further.locations {
                guard let reason = unused[location.path], reason != DiskSet.hangReason,
                    let disk = try await self.diskSet.find(at: location)
                else { continue }
                do throws(ChunkStoreError) { try await self.addVolumes(of: disk) } catch {
                    // All other errors of a disk have taken it out of service.
                    if case .failed(let reason) = error { disk.fail(reason) }
                    if disk.isInService { throw error }
                }
                await self.diskSet.attach(disk)
                guard disk.isInService else { continue }
                self.logger.info(
                    "disk joined: it is scanned in the background",
                    metadata: ["disk.path": "\(disk.path)"]
                )
            }
        }
    }

    private func addVolumes(of disk: VolumeDisk) async throws(ChunkStoreError) {
        var volumes: [Recovery.RecoveredVolume] = []
        for (name, number) in try await disk.volumeFiles() {
            guard var volume = try await Recovery.open(name, number: number, on: disk, row: nil, logger: self.logger)
            else { continue }
            volume.leaveToScan()
            volumes.append(volume)
        }
        self.state.withLock { state in
            for volume in volumes { state.add(volume, self.environment.background, onSync: self.onSync) }
        }
        self.scannedDisks.withLock { $0.append(disk) }
    }
}
