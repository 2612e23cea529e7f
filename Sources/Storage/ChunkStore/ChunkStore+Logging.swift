import Logging
import Runtime
import StoreModel
import Synchronization

/// Log messages for operators.
///
/// Damaged chunks and failed reads may come by the thousand from one bad disk: at most 10 of them a minute are logged
/// (``LogLimiter``).
extension ChunkStore {
    /// Logs a chunk whose bytes are not those that were written.
    func reportDamage(_ name: ChunkName, row: IndexRow?) {
        guard let suppressed = self.damageLog.admit() else { return }
        self.logger.warning(
            "damaged chunk found: it is not served, and replaced from another node",
            metadata: Self.metadata(name, row: row, suppressed: suppressed)
        )
    }

    func reportRepair(_ name: ChunkName, row: IndexRow) {
        guard let suppressed = self.repairLog.admit() else { return }
        self.logger.info("damaged chunk replaced", metadata: Self.metadata(name, row: row, suppressed: suppressed))
    }

    /// Logs a read that the disk did not answer; the chunk then counts as damaged.
    func reportReadError(_ error: DiskError, in volume: Volume, at offset: UInt64) {
        // The file of a volume that was removed meanwhile cannot be opened again.
        guard self.state.withLock({ $0.volumes[volume.number] === volume }), let suppressed = self.readErrorLog.admit()
        else { return }
        self.logger.warning(
            "disk read failed: check the disk's health (smartctl, kernel log)",
            metadata: [
                "volume.file": "\(VolumeHeader.fileName(volume.number))",
                "offset": "\(offset)",
                "error": "\(error)",
                "suppressed": "\(suppressed)",
            ]
        )
    }

    private static func metadata(_ name: ChunkName, row: IndexRow?, suppressed: Int) -> Logger.Metadata {
        var metadata: Logger.Metadata = ["chunk": "\(name)", "suppressed": "\(suppressed)"]
        if let place = row?.place {
            metadata["volume.file"] = "\(VolumeHeader.fileName(place.volume))"
            metadata["offset"] = "\(place.offset)"
        }
        return metadata
    }
}
