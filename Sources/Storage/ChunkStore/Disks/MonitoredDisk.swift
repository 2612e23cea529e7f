import Logging
import NIOCore
import Runtime

/// A directory whose operations, and those of its files, all pass one ``DiskMonitor``.
struct MonitoredDisk: Disk {
    let monitor: DiskMonitor
    private let directory: any Disk

    /// The directory of the volumes in `node.data`.
    init(data directory: any Disk, environment: Environment, logger: Logger) {
        self.monitor = DiskMonitor(
            of: DiskLocation.dataPath,
            failsAlone: false,
            environment: environment,
            logger: logger
        )
        self.directory = directory
    }

    /// Opens the directory of a data disk, which may hang from the first call on.
    init(_ location: DiskLocation, isNew: Bool, environment: Environment, logger: Logger) async throws(DiskError) {
        let monitor = DiskMonitor(of: location.path, failsAlone: true, environment: environment, logger: logger)
        self.monitor = monitor
        self.directory = try await monitor.run { () async throws(DiskError) in
            try await location.open(isNew)
        }
    }

    var device: UInt64? { self.directory.device }
    var geometry: DiskGeometry { self.directory.geometry }

    func open(_ name: String) async throws(DiskError) -> any DiskFile {
        let file = try await self.monitor.run { () async throws(DiskError) in
            try await self.directory.open(name)
        }
        return MonitoredFile(file: file, monitor: self.monitor)
    }

    func list() async throws(DiskError) -> [String] {
        try await self.monitor.run { () async throws(DiskError) in try await self.directory.list() }
    }

    func remove(_ name: String) async throws(DiskError) {
        try await self.monitor.run { () async throws(DiskError) in
            try await self.directory.remove(name)
        }
    }

    func space() async throws(DiskError) -> (freeBytes: UInt64, sizeBytes: UInt64) {
        try await self.monitor.run { () async throws(DiskError) in
            try await self.directory.space()
        }
    }
}

private struct MonitoredFile: DiskFile {
    let file: any DiskFile
    let monitor: DiskMonitor

    func size() async throws(DiskError) -> UInt64 {
        try await self.monitor.run { () async throws(DiskError) in try await self.file.size() }
    }

    func preallocate(to size: UInt64) async throws(DiskError) {
        try await self.monitor.run { () async throws(DiskError) in
            try await self.file.preallocate(to: size)
        }
    }

    func write(_ buffers: [ByteBuffer], at offset: UInt64, _ cache: CacheUse) async throws(DiskError) {
        try await self.monitor.run { () async throws(DiskError) in
            try await self.file.write(buffers, at: offset, cache)
        }
    }

    func read(_ count: Int, at offset: UInt64, _ cache: CacheUse) async throws(DiskError) -> ByteBuffer {
        try await self.monitor.run { () async throws(DiskError) in
            try await self.file.read(count, at: offset, cache)
        }
    }

    func sync() async throws(DiskError) {
        let start = self.monitor.environment.time.now
        try await self.monitor.run { () async throws(DiskError) in try await self.file.sync() }
        self.monitor.recordSync(since: start)
    }

    func punchHole(at offset: UInt64, count: UInt64) async throws(DiskError) {
        try await self.monitor.run { () async throws(DiskError) in
            try await self.file.punchHole(at: offset, count: count)
        }
    }

    func endOfHole(at offset: UInt64) async throws(DiskError) -> UInt64 {
        try await self.monitor.run { () async throws(DiskError) in try await self.file.endOfHole(at: offset) }
    }

    /// Also closes the file of a disk that is given up, so that it can be unmounted.
    func close() async {
        let closed: Void? = try? await self.monitor.run { await self.file.close() }
        guard closed == nil else { return }
        self.monitor.environment.background.runLong { await self.file.close() }
    }
}
