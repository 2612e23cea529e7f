import Runtime
import SimulatedRuntime
import StoreModel
import Testing

@testable import ChunkStore

/// Background work that meets errors of a disk (docs/protocol/background-work.md).
extension DiskTests {
    /// A disk that reports a bad sector after these seconds is timely, stalled, and overdue.
    private static let sectorSeconds = [0, 7, 30]

    /// Puts a bad sector into a chunk of the first data disk.
    private static func spoil(
        inHeader isHeader: Bool = false,
        seconds: Int,
        _ machine: SimulatedMachine,
        _ store: ChunkStore
    ) async throws -> ChunkName {
        // A short record would share its pages with others.
        let name = Samples.name(1_000, 0)
        try await store.disks.drain("/1")
        try await store.write(name, Samples.chunk(name, bytes: 100_000))
        try await Self.write((1_001..<1_010).map { Samples.name($0, 0) }, to: store)
        try await store.disks.add("/1")
        let row = try #require(try await store.row(name))
        machine.dataDisks[0].addBadSector(
            in: VolumeHeader.fileName(row.place.volume),
            at: row.place.offset + (isHeader ? 0 : 8_192),
            delay: .seconds(seconds)
        )
        return name
    }

    @Test(
        "A scrub gets past a sector that fails slowly, and the chunk can be replaced",
        arguments: sectorSeconds,
        [false, true]
    )
    func scrubPassesBadSector(seconds: Int, isHeader: Bool) throws {
        try Self.run { machine, store, names in
            let bad = try await Self.spoil(inHeader: isHeader, seconds: seconds, machine, store)
            let step = try await store.scrub(bytes: .max)
            #expect(step.isLast && step.damaged == [bad])
            // Repair first verifies the record, and only its first attempt waits for the disk.
            #expect(try await !store.isIntact(bad))
            await machine.environment.time.sleep(for: .seconds(seconds))
            #expect(try await !store.isIntact(bad))
            try await store.write(bad, Samples.chunk(bad, bytes: 100_000))
            #expect(!store.disks.isAnyStalled)
            #expect(try await store.missing(names + [bad]).isEmpty && store.losses == (0, 0))
        }
    }

    @Test(
        "A drain moves all chunks but the one with a sector that fails slowly",
        arguments: sectorSeconds,
        [false, true]
    )
    func drainPassesBadSector(seconds: Int, isHeader: Bool) throws {
        try Self.run { machine, store, names in
            let bad = try await Self.spoil(inHeader: isHeader, seconds: seconds, machine, store)
            try await store.disks.drain("/0")
            try await store.disks.moveDrained()
            #expect(store.disks.status[1].chunks == 1)
            #expect(try await store.missing(names + [bad]) == [bad])
        }
    }

    @Test("A drain moves a chunk that it has left, once that is read intact")
    func drainAfterPassingError() throws {
        try Self.run { machine, store, _ in
            let bad = try await Self.spoil(seconds: 0, machine, store)
            try await store.disks.drain("/0")
            try await store.disks.moveDrained()
            machine.dataDisks[0].removeBadSectors()
            #expect(try await store.isIntact(bad))
            try await store.disks.moveDrained()
            try await store.disks.forget("/0")
            #expect(try await store.isIntact(bad))
        }
    }

    @Test(
        "A hole that the disk refuses is punched later, and the store stays in service",
        arguments: [DiskError.full, .failed(operation: "open", errno: 24)]
    )
    func refusedHole(error: DiskError) throws {
        try Simulator.run { simulator in
            let machine = simulator.machine("a")
            let store = try await machine.openStore()
            let name = Samples.name(1, 0)
            try await store.write(name, Samples.chunk(name, bytes: 100_000))
            let left = machine.disk.usedBytes - store.statistics.recordBytes
            machine.disk.failHoles(in: VolumeHeader.fileName(1), with: error)
            await #expect(throws: error == .full ? ChunkStoreError.full : .busy) {
                try await store.drop(name.manifest)
            }
            machine.disk.failHoles(in: VolumeHeader.fileName(1), with: nil)
            try await store.disks.freeSpace()
            #expect(machine.disk.usedBytes == left)
        }
    }

    @Test("A drop of a lost chunk that overlaps its repair leaves no record without a row")
    func dropBesideRepair() throws {
        for delay in stride(from: 0, to: 12_000, by: 250) {
            try Self.run { machine, store, names in
                let name = try await Self.chunks(names, on: 1, of: store)[0]
                store.diskSet[1]?.fail("it is pulled")
                // The drop looks for writers at once, and then waits for the lock.
                async let held: Void = store.dropping.run {
                    await machine.environment.time.sleep(for: .microseconds(1_000 + delay))
                }
                await machine.environment.time.sleep(for: .microseconds(10))
                async let dropped = store.drop(name.manifest)
                await machine.environment.time.sleep(for: .microseconds(990))
                try await Self.write([name], to: store)
                _ = try await (held, dropped)
                let rows = names.count - (try await store.missing(names).count)
                #expect(store.statistics.chunks == rows)
            }
        }
    }
}
