import ChunkStore
import Runtime
import SimulatedRuntime
import StoreModel
import Testing
import Wire

/// Disks that are mounted late (rule DISK-10).
extension DiskTests {
    /// Restarts with a first disk that is mounted after `delay`; the start waits for 5 s.
    private static func restart(_ machine: SimulatedMachine, mountingAfter delay: Duration) async throws -> ChunkStore {
        machine.crash()
        machine.restart()
        let time = machine.environment.time
        let mount = time.now.advanced(by: delay)
        let locations = machine.dataDisks.enumerated().map { place, disk in
            DiskLocation(path: "/\(place)") { _ throws(DiskError) in
                guard place > 0 || time.now >= mount else { throw .notFound("the mount") }
                return disk
            }
        }
        var settings = Samples.settings()
        settings.diskWait = .seconds(5)
        return try await ChunkStore.open(
            disk: machine.disk,
            further: DataDisks(locations, of: NodeID(high: 0, low: 1)),
            engine: machine.engine,
            incarnation: UInt32(machine.crashes + 1),
            environment: machine.environment,
            settings: settings
        )
    }

    @Test("A start waits for a disk that is a little late, which then has lost nothing and needs no scan")
    func awaitedDisk() throws {
        try Self.run { machine, _, names in
            let store = try await Self.restart(machine, mountingAfter: .seconds(3))
            #expect(try await store.missing(names).isEmpty)
            #expect(!store.isScanning && store.losses.diskLoss == 0)
        }
    }

    @Test("Only the first start without a disk waits for it")
    func waitsOnce() throws {
        try Self.run { machine, _, _ in
            var waits: [Bool] = []
            for _ in 0..<2 {
                let start = machine.environment.time.now
                _ = try await Self.restart(machine, mountingAfter: .seconds(1_000))
                waits.append(machine.environment.time.now.elapsed(since: start) >= .seconds(5))
            }
            #expect(waits == [true, false])
        }
    }

    @Test("A later disk joins with its chunks, without second copies, and takes new ones", arguments: [false, true])
    func lateDisk(crashesDuringScan: Bool) throws {
        try Self.run { machine, _, names in
            var store = try await Self.restart(machine, mountingAfter: .seconds(20))
            let missing = try await store.missing(names)
            try await store.disks.joinLate()
            #expect(!missing.isEmpty && store.disks.absent == [1])
            try await Self.write([missing[0]], to: store)
            await machine.environment.time.sleep(for: .seconds(20))
            let loss = store.losses.diskLoss
            try await store.disks.joinLate()
            #expect(store.isScanning && store.disks.unscanned == [1] && store.disks.absent.isEmpty)
            let joined = store
            await #expect(throws: ChunkStoreError.unscanned) { try await joined.chunk(missing[1]) }
            let later = (20..<60).map { Samples.name($0, 0) }
            try await Self.write(later, to: store)
            if crashesDuringScan { store = try await Self.restart(machine, [0, 1], scans: false) }
            try await store.scanDisks()
            #expect(!store.isScanning && store.losses.diskLoss > loss)
            #expect(store.statistics.chunks == 60 && store.disks.status[1].chunks >= missing.count)
            for name in names + later { #expect(try await store.chunk(name) == Samples.chunk(name)) }
        }
    }
}
