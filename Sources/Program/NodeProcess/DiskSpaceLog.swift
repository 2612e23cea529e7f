import Logging
import NodeSettings

/// Derives log lines from the free space of the data directory's file system.
struct DiskSpaceLog {
    private enum Level: Int {
        case available
        case low
        case full
    }

    /// With less free space there is no room for a chunk above the reserve: 8 MiB hold a chunk of 4 MiB with its
    /// record.
    private let fullBytes: UInt64
    private var last = Level.available

    /// `reserveBytes` is the setting `tuning.disk_reserve`.
    init(reserveBytes: UInt64) { self.fullBytes = reserveBytes + (8 << 20) }

    /// The line to log; nil if the state has not changed.
    ///
    /// Low is less than a tenth of the disk. A state improves only with an eighth more space than its bound, so that it
    /// does not flap.
    mutating func next(freeBytes: UInt64, sizeBytes: UInt64) -> LogEntry? {
        func level(_ free: UInt64) -> Level {
            free < self.fullBytes ? .full : free < sizeBytes / 10 ? .low : .available
        }
        var now = level(freeBytes)
        if now.rawValue < self.last.rawValue { now = level(freeBytes - freeBytes / 8) }
        guard now != self.last else { return nil }
        defer { self.last = now }
        let metadata: Logger.Metadata = ["free_bytes": "\(freeBytes)", "size_bytes": "\(sizeBytes)"]
        return switch now {
        case .full:
            .warning("disk full, this node stores no more chunks: add space or nodes", metadata)
        case .low: .warning("less than a tenth of the disk is free: add space or nodes", metadata)
        case .available: .info("disk space is available again", metadata)
        }
    }
}
