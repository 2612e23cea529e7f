import MetadataStore
import Runtime
import Synchronization

/// The disk of a node, without the free space that its engine needs for compactions.
///
///     free ≥ reserve        everything is written
///     free < reserve        full: coordinators refuse new data, unless a majority has room
///     free < ¾ × reserve    exhausted: this replica refuses rows that add data
///
/// The quarter in between takes the writes in flight, and the read repairs that they need. Source:
/// docs/protocol/full-disk.md.
final class DiskReserve: Disk {
    /// Replaced rows that the engine's tables may hold after a start, in bytes.
    private static let obsoleteBytesAtStart = 64 << 20

    private struct State {
        var isFull = false
        /// ``RowSpace/writtenBytes`` at the last measurement.
        var measuredAt = 0
        /// ``RowSpace/obsoleteBytes`` at the last compaction; nil while one runs.
        var compactedAt: Int? = -DiskReserve.obsoleteBytesAtStart
    }

    private let disk: any Disk
    let engine: any KeyValueEngine
    private let bytes: UInt64
    private let state = Mutex(State())

    init(_ disk: any Disk, engine: any KeyValueEngine, bytes: UInt64) {
        self.disk = disk
        self.engine = engine
        self.bytes = bytes
    }

    var geometry: DiskGeometry { self.disk.geometry }

    func open(_ name: String) async throws(DiskError) -> any DiskFile {
        try await self.disk.open(name)
    }

    func list() async throws(DiskError) -> [String] { try await self.disk.list() }

    func remove(_ name: String) async throws(DiskError) { try await self.disk.remove(name) }

    func space() async throws(DiskError) -> (freeBytes: UInt64, sizeBytes: UInt64) {
        let (free, size) = try await self.disk.space()
        return (free - min(free, await self.engine.headroomBytes()), size)
    }

    /// Whether the last measurement has found less free space than the reserve.
    var isFull: Bool { self.state.withLock { $0.isFull } }

    /// Whether rows have taken 1/64 of the reserve since the last measurement.
    ///
    /// Returns true to one caller, which measures.
    func claimMeasurement(of rows: RowSpace) -> Bool {
        let written = rows.writtenBytes
        return self.state.withLock { state in
            guard written - state.measuredAt > self.bytes / 64 else { return false }
            state.measuredAt = written
            return true
        }
    }

    /// Measures the free space; if that fails, the last result stays in force.
    func measure(for rows: RowSpace) async {
        guard let free = try? await self.space().freeBytes else { return }
        rows.isExhausted = free < self.bytes / 4 * 3
        self.state.withLock { $0.isFull = free < self.bytes }
    }

    /// Compacts the rows of a full disk if enough of them were replaced or deleted.
    ///
    /// The engine would wait for more writes, which a full node does not get.
    func compactIfWorthwhile(_ rows: RowSpace) async {
        guard self.isFull else { return }
        let obsolete = rows.obsoleteBytes
        let least = await self.engine.headroomBytes() / 50
        let isDue = self.state.withLock { state in
            guard let last = state.compactedAt, obsolete - last > least else { return false }
            state.compactedAt = nil
            return true
        }
        guard isDue else { return }
        // An engine that has failed refuses the next request, which reports it.
        try? await self.engine.compact()
        self.state.withLock { $0.compactedAt = obsolete }
    }
}
