import Logging
import Runtime
import StoreModel
import Synchronization

/// Log messages for operators.
///
/// Damaged chunks and failed reads may come by the thousand from one bad disk: at most 10 of them
/// a minute are logged (``LogLimiter``).
extension ChunkStore {
    /// Logs a change between enough, little and no free space.
    func report(_ space: DiskSpaceMonitor.Space, isRefused: Bool) {
        let (level, monitor) = self.state.withLock { state in
            (state.space.update(space, isRefused: isRefused), state.space)
        }
        guard let level else { return }
        var metadata: Logger.Metadata = [
            "disk.free.bytes": "\(space.freeBytes)", "disk.size.bytes": "\(space.sizeBytes)",
        ]
        switch level {
        case .enough: self.logger.info("disk has enough free space again", metadata: metadata)
        case .low:
            metadata["limit.bytes"] = "\(monitor.lowBytes(ofSize: space.sizeBytes))"
            self.logger.warning(
                "disk nearly full: chunks are still written; delete objects or add capacity",
                metadata: metadata
            )
        case .full:
            metadata["reserve.bytes"] = "\(monitor.reserveBytes)"
            self.logger.warning(
                "disk full: new chunks are refused until objects are deleted or capacity is added",
                metadata: metadata
            )
        }
    }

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
        self.logger.info(
            "damaged chunk replaced",
            metadata: Self.metadata(name, row: row, suppressed: suppressed)
        )
    }

    /// Logs a read that the disk did not answer; the chunk then counts as damaged.
    func reportReadError(_ error: DiskError, in volume: Volume, at offset: UInt64) {
        guard let suppressed = self.readErrorLog.admit() else { return }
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

    private static func metadata(
        _ name: ChunkName,
        row: IndexRow?,
        suppressed: Int
    ) -> Logger.Metadata {
        var metadata: Logger.Metadata = ["chunk": "\(name)", "suppressed": "\(suppressed)"]
        if let place = row?.place {
            metadata["volume.file"] = "\(VolumeHeader.fileName(place.volume))"
            metadata["offset"] = "\(place.offset)"
        }
        return metadata
    }
}
