import ChunkStore
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization
import Testing
import Wire

extension ChunkStore {
    /// Does the work of the background scans.
    func scanDisks() async throws {
        for disk in self.disks.unscanned { while try await self.disks.scan(disk) {} }
    }
}

/// Disks that are scanned while the store serves (rules DISK-6 to DISK-9).
extension DiskTests {
    /// Chunks that fill several volumes of the tests.
    private static let long = (100..<130).map { Samples.name($0, 0) }

    private static func longChunk(_ name: ChunkName) -> StoredChunk {
        Samples.chunk(name, bytes: 500_000)
    }

    /// Starts without the first disk, and then with it; it is not scanned yet.
    private static func unplugAndReturn(_ machine: SimulatedMachine) async throws -> ChunkStore {
        _ = try await Self.restart(machine, [nil, 1])
        return try await Self.restart(machine, [0, 1], scans: false)
    }

    @Test("A start reads no volume of a disk that returns; its chunks are unknown until the scan")
    func returnedDisk() throws {
        try Self.run { machine, store, names in
            let own = try await Self.chunks(names, on: 1, of: store)
            let disk = machine.dataDisks[0]
            let before = disk.readBytes
            let returned = try await Self.unplugAndReturn(machine)
            #expect(disk.readBytes - before < 4_096 && returned.isScanning)
            #expect(try await returned.missing(names) == own)
            await #expect(throws: ChunkStoreError.unscanned) { try await returned.chunk(own[0]) }

            // Neither a drain nor new chunks touch what is unknown.
            let volume = try #require(disk.fileNames.last)
            let bytes = disk.bytes(of: volume, 8 << 20, at: 0)
            try await Self.write((20..<40).map { Samples.name($0, 0) }, to: returned)
            try await returned.disks.drain("/0")
            try await returned.disks.moveDrained()
            await #expect(throws: DiskRefusal.self) { try await returned.disks.forget("/0") }
            #expect(disk.bytes(of: volume, 8 << 20, at: 0) == bytes)

            let loss = returned.losses.diskLoss
            try await returned.scanDisks()
            #expect(!returned.isScanning && returned.losses.diskLoss > loss)
            try await returned.disks.moveDrained()
            try await returned.disks.forget("/0")
            for name in names { #expect(try await returned.chunk(name) == Samples.chunk(name)) }
        }
    }

    @Test("A scan goes on where a power cut has ended it")
    func scanProgress() throws {
        try Self.run { machine, store, _ in
            try await store.disks.drain("/1")
            for name in Self.long { try await store.write(name, Self.longChunk(name)) }
            var returned = try await Self.unplugAndReturn(machine)
            let bytes = try #require(returned.disks.status[1].unscannedBytes)
            let before = machine.dataDisks[0].readBytes
            while try await returned.disks.scan(1) {
                returned = try await Self.restart(machine, [0, 1], scans: false)
            }
            #expect(machine.crashes > 6 && machine.dataDisks[0].readBytes - before < bytes * 5 / 4)
            for name in Self.long {
                #expect(try await returned.chunk(name) == Self.longChunk(name))
            }
        }
    }

    @Test(
        "A power cut at any step of a scan loses no chunk, and leaves no second copy",
        arguments: [[], [.scanPositionBeforeRows]] as [Set<InjectedBug>]
    )
    func crashDuringScan(bugs: Set<InjectedBug>) throws {
        var isRight = true
        for job in 1..<120 {
            isRight =
                try Self.run { machine, store, names in
                    let own = try await Self.chunks(names, on: 1, of: store)
                    let absent = try await Self.restart(machine, [nil, 1])
                    try await Self.write(Array(own.prefix(3)), to: absent)
                    let returned = try await Self.restart(machine, [0, 1], scans: false, bugs: bugs)
                    machine.crash(beforeJob: job)
                    _ = await machine.perform { try? await returned.scanDisks() }
                    let last = try await Self.restart(machine, [0, 1])
                    guard try await last.missing(names).isEmpty else { return false }
                    _ = try await Self.restart(machine, [nil, nil])
                    return try await Self.restart(machine, [0, nil]).statistics.chunks == own.count - 3
                } && isRight
        }
        #expect(isRight == bugs.isEmpty)
    }

    @Test(
        "A chunk that is dropped at any step of a scan stays dropped",
        arguments: [[], [.dropOvertakesScan]] as [Set<InjectedBug>]
    )
    func dropDuringScan(bugs: Set<InjectedBug>) throws {
        var isRight = true
        for delay in stride(from: 0, to: 60, by: 3) {
            isRight =
                try Self.run { machine, store, names in
                    // A damaged index keeps its other rows, so their chunks can be dropped.
                    _ = try await Self.restart(machine, [0, 1])
                    machine.engine.flipBitOfChunkIndex()
                    let store = try await Self.restart(machine, [0, 1], scans: false, bugs: bugs)
                    let dropped = try await Self.chunks(names, on: 1, of: store)[0]
                    // A scan that has read its records by then waits until after the drop.
                    machine.setFailpointHandler { _ in
                        await machine.environment.time.sleep(for: .seconds(1))
                    }
                    async let scans: Void = store.scanDisks()
                    await machine.environment.time.sleep(for: .microseconds(100 * delay))
                    machine.setFailpointHandler(nil)
                    #expect(try await store.drop(dropped.manifest) == 1)
                    try await scans
                    return try await store.missing(names) == [dropped] && store.statistics.chunks == names.count - 1
                } && isRight
        }
        #expect(isRight == bugs.isEmpty)
    }

    @Test("A scan puts an intact record in the place of a damaged copy")
    func scanReplacesDamage() throws {
        try Self.run { machine, store, names in
            let name = try await Self.chunks(names, on: 1, of: store)[0]
            _ = try await store.drop(names.filter { $0 != name })
            try await Self.write([name], to: try await Self.restart(machine, [nil, 1]))
            let returned = try await Self.restart(machine, [0, 1], scans: false)
            while try await returned.scrub(bytes: .max).damaged.isEmpty {
                _ = machine.dataDisks[1].flipBit()
            }
            try await returned.scanDisks()
            #expect(try await returned.chunk(name) == Samples.chunk(name))
        }
    }

    @Test("A bad sector costs a scan one record, and not the disk")
    func badSectorInScan() throws {
        try Self.run { machine, _, names in
            _ = try await Self.restart(machine, [nil, 1])
            machine.crash()
            machine.restart()
            let faulty = FaultyDisk(machine.dataDisks[0])
            faulty.badByte.withLock { $0 = 4_096 }
            let store = try await Self.open(machine, [faulty, machine.dataDisks[1]])
            try await store.scanDisks()
            #expect(try await store.missing(names).count == 1 && store.disks.failed.isEmpty)
        }
    }

    @Test("A read that fails once costs a scan no record", arguments: 0..<4)
    func passingErrorInScan(readsBefore: Int) throws {
        try Self.run { machine, store, _ in
            try await store.disks.drain("/1")
            let names = Array(Self.long.prefix(8))
            for name in names { try await store.write(name, Self.longChunk(name)) }
            _ = try await Self.restart(machine, [nil, 1])
            machine.crash()
            machine.restart()
            let faulty = FaultyDisk(machine.dataDisks[0])
            let store = try await Self.open(machine, [faulty, machine.dataDisks[1]])
            faulty.readsBeforeError.withLock { $0 = readsBefore }
            try await store.scanDisks()
            #expect(try await store.missing(names).isEmpty)
        }
    }

    @Test("A disk that fails during its scan is scanned from the beginning when it returns")
    func failureDuringScan() throws {
        try Self.run { machine, store, names in
            try await store.disks.drain("/1")
            for name in Self.long { try await store.write(name, Self.longChunk(name)) }
            let returned = try await Self.unplugAndReturn(machine)
            #expect(try await returned.disks.scan(1))
            machine.dataDisks[0].failNextSync()
            await returned.disks.probe()
            #expect(try await !returned.disks.scan(1) && !returned.isScanning)
            try await returned.disks.purge([1])
            #expect(try await Self.restart(machine, [0, 1]).missing(names + Self.long).isEmpty)
        }
    }
}
