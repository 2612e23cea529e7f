import NIOCore
import Runtime
import SimulatedRuntime
import StoreModel
import Testing
import Wire

@testable import ChunkStore

/// Background work in batches, and clean stops (docs/protocol/background-work.md).
extension DiskTests {
    private static let many = (20..<300).map { Samples.name($0, 0) }

    /// Whether the store has exactly these chunks, each intact.
    private static func has(_ names: [ChunkName], _ store: ChunkStore) async throws -> Bool {
        for name in names where try await !store.isIntact(name) { return false }
        return store.statistics.chunks == names.count && store.losses.diskLoss == 0
    }

    // MARK: Moves

    @Test("A drain shares each sync among many chunks")
    func drainBatches() throws {
        try Self.run { machine, store, names in
            try await Self.write(Self.many, to: store)
            try await store.disks.drain("/0")
            func syncs() -> Int {
                machine.engine.syncCount + machine.dataDisks.reduce(0) { $0 + $1.syncCount }
            }
            let (moved, before) = (store.disks.status[1].chunks, syncs())
            try await store.disks.moveDrained()
            #expect(moved > 100 && syncs() - before < moved / 10)
            #expect(store.disks.status[1].chunks == 0 && store.disks.status[1].drainedBytes > 0)
            #expect(try await Self.has(names + Self.many, store))
        }
    }

    @Test(
        "A power cut at any step of a drain leaves each chunk intact, and once",
        arguments: [[], [.movedBatchNotSynced], [.holesBeforeMovedRows]] as [Set<InjectedBug>]
    )
    func crashDuringDrain(bugs: Set<InjectedBug>) throws {
        var isRight = true
        for job in stride(from: 1, to: 400, by: 3) where isRight {
            isRight = try Self.run { machine, store, names in
                try await store.disks.drain("/0")
                let store = try await Self.restart(machine, [0, 1], bugs: bugs)
                machine.crash(beforeJob: job)
                _ = await machine.perform { try? await store.disks.moveDrained() }
                let again = try await Self.restart(machine, [0, 1])
                try await again.disks.moveDrained()
                return try await Self.has(names, again) && again.disks.status[1].chunks == 0
            }
        }
        #expect(isRight == bugs.isEmpty)
    }

    @Test("A move keeps its chunks if either disk fails before the index has them", arguments: [1, 2])
    func diskFailsDuringMove(number: UInt8) throws {
        try Self.run { machine, _, names in
            machine.setFailpointHandler { _ in
                await machine.environment.time.sleep(for: .seconds(1))
            }
            let store = try await Self.restart(machine, [0, 1])
            let own = try await Self.chunks(names, on: 1, of: store)
            try await store.disks.drain("/0")
            async let moved: Void = store.disks.moveDrained()
            await machine.environment.time.sleep(for: .milliseconds(500))
            store.diskSet[number]?.fail("it is pulled")
            try await moved
            #expect(try await store.missing(own).isEmpty)
        }
    }

    @Test(
        "A drain counts the damaged chunks that it leaves as missing, whatever part is damaged",
        arguments: [false, true]
    )
    func drainFindsDamage(isOneDroppedMeanwhile: Bool) throws {
        try Self.run { machine, store, names in
            let own = Array(try await Self.chunks(names, on: 1, of: store).prefix(8))
            for name in own {
                let isHeader = name == own[0]
                let row = try #require(try await store.row(name))
                machine.dataDisks[0].flipBit(
                    0,
                    ofByte: row.place.offset + UInt64(isHeader ? 30 : row.shape.headerBytes),
                    in: VolumeHeader.fileName(row.place.volume)
                )
            }
            try await store.disks.drain("/0")
            if isOneDroppedMeanwhile {
                machine.environment.background.run {
                    while store.losses.damage == 0 {
                        await machine.environment.time.sleep(for: .microseconds(10))
                    }
                    _ = try? await store.drop(own[1].manifest)
                }
            }
            try await store.disks.moveDrained()
            #expect(try await store.missing(names) == own && store.losses.damage > 0)
            try await Self.write(own, to: store)
            try await store.disks.forget("/0")
        }
    }

    @Test("A disk fails if the open file of a volume is deleted, and for disk 0 the store does")
    func deletedVolume() throws {
        try Self.run { machine, store, _ in
            machine.dataDisks[0].lose(VolumeHeader.fileName(1 << 24 + 1))
            await store.disks.probe()
            #expect(store.disks.failed == [1])
        }
        try Simulator.run { simulator in
            let machine = simulator.machine("a")
            let store = try await machine.openStore()
            try await Self.write([Self.many[0]], to: store)
            machine.disk.lose(VolumeHeader.fileName(1))
            await #expect(throws: ChunkStoreError.self) { try await store.scrub(bytes: .max) }
            #expect(store.losses.diskLoss > 0)
        }
    }

    @Test("Holes beyond the bound of a disk's queue are punched by their tombstones")
    func holesBeyondQueue() throws {
        try Self.run { machine, _, names in
            let store = try await Self.restart(machine, [0, 1]) { $0.unpunchedMax = 2 }
            let disk = machine.dataDisks[0]
            disk.hang(for: .seconds(5))
            for name in names.dropFirst() { _ = try await store.drop(name.manifest) }
            await machine.environment.time.sleep(for: .seconds(60))
            try await store.disks.freeSpace()
            var tombstones = 0
            try await store.index.forEachTombstone(from: ChunkKey.tombstones, to: ChunkKey.tombstonesEnd) { _, _ in
                tombstones += 1
            }
            #expect(tombstones == 0)
            _ = try await Self.restart(machine, [nil, nil])
            #expect(try await Self.restart(machine, [0, 1]).statistics.chunks == 1)
        }
    }

    // MARK: Scrub

    @Test("A scrub reads all disks at once, and each byte once")
    func scrubInOrder() throws {
        try Self.run { machine, store, names in
            try await Self.write(Self.many, to: store)
            for disk in machine.dataDisks {
                disk.adjust { $0.readMicroseconds = 100_000...100_000 }
            }
            let before = machine.dataDisks.reduce(0) { $0 + $1.readBytes }
            let start = machine.environment.time.now
            let step = try await store.scrub(bytes: .max)
            let read = machine.dataDisks.reduce(0) { $0 + $1.readBytes } - before
            #expect(step.isLast && step.chunks == names.count + Self.many.count)
            #expect(read == store.statistics.recordBytes)
            // Each disk has less than 3 MiB: one call for its size, and three reads.
            #expect(machine.environment.time.now.elapsed(since: start) < .milliseconds(500))
        }
    }

    @Test("A scrub finds a record that is all zeroes, although others are dropped meanwhile")
    func scrubFindsBlank() throws {
        for delay in stride(from: 0, to: 3_000, by: 250) {
            try Self.run { machine, store, names in
                let own = try await Self.chunks(names, on: 1, of: store)
                let row = try #require(try await store.row(own[1]))
                machine.dataDisks[0].damage(
                    VolumeHeader.fileName(row.place.volume),
                    with: .blank(row.shape.length),
                    at: row.place.offset
                )
                async let dropped = store.drop([own[0]])
                await machine.environment.time.sleep(for: .microseconds(delay))
                #expect(try await store.scrub(bytes: .max).damaged == [own[1]])
                #expect(try await dropped == 1)
            }
        }
    }

    // MARK: Zeroes

    @Test("Only a series of short records on a disk with slow syncs gets zeroes written ahead")
    func zeroesAhead() throws {
        for syncMicroseconds in [1_000, 8_000] {
            try Self.run { machine, store, names in
                for disk in machine.dataDisks {
                    disk.adjust { $0.syncMicroseconds = syncMicroseconds...syncMicroseconds }
                }
                let short = Array(Self.many.prefix(100))
                try await withThrowingDiscardingTaskGroup { group in
                    for part in [short.prefix(50), short.suffix(50)] {
                        group.addTask { try await Self.write(Array(part), to: store) }
                    }
                }
                let active = try #require(store.diskSet[1].flatMap { store.volumes(on: $0).last })
                #expect((active.zeroedEnd >= active.end) == (syncMicroseconds == 8_000))
                #expect(try await Self.has(names + short, try await Self.restart(machine, [0, 1])))
            }
        }
    }

    // MARK: Clean stops

    /// Whether a start has read the index: only then it finds a damaged row.
    private static func readsIndex(_ machine: SimulatedMachine) async throws -> Bool {
        machine.engine.flipBitOfChunkIndex()
        return try await Self.restart(machine, [0, 1], scans: false).isScanning
    }

    @Test("A start after a clean stop has the same counts, and reads no index")
    func cleanStop() throws {
        try Self.run { machine, store, names in
            _ = try await store.drop([names[19]])
            let status = store.disks.status.map { [UInt64($0.chunks), $0.chunkBytes] }
            try await store.close()
            let again = try await Self.restart(machine, [0, 1])
            #expect(again.disks.status.map { [UInt64($0.chunks), $0.chunkBytes] } == status)
            try await again.close()
            #expect(try await !Self.readsIndex(machine))
        }
    }

    @Test("After a clean stop the scrub finds a damaged index row, and the next start rebuilds it")
    func damagedRowAfterCleanStop() throws {
        try Self.run { machine, store, names in
            try await store.close()
            machine.engine.flipBitOfChunkIndex()
            let quick = try await Self.restart(machine, [0, 1])
            await #expect(throws: ChunkStoreError.self) { try await quick.scrub(bytes: .max) }
            await #expect(throws: ChunkStoreError.self) { try await quick.close() }
            #expect(try await Self.restart(machine, [0, 1]).missing(names).isEmpty)
        }
    }

    @Test("A disk that is older than the clean stop is a loss")
    func olderDiskAfterCleanStop() throws {
        try Self.run { machine, store, _ in
            let older = machine.dataDisks[0].snapshot
            try await Self.write(Array(Self.many.prefix(6)), to: store)
            try await store.close()
            machine.dataDisks[0].restore(older)
            #expect(try await Self.restart(machine, [0, 1]).losses.diskLoss > 0)
        }
    }

    @Test(
        "The counts of a clean stop serve only the next start",
        arguments: [[], [.earlierCleanStopTrusted]] as [Set<InjectedBug>]
    )
    func earlierCleanStop(bugs: Set<InjectedBug>) throws {
        try Self.run { machine, store, names in
            try await store.close()
            try await Self.write([Self.many[0]], to: try await Self.restart(machine, [0, 1]))
            let store = try await Self.restart(machine, [0, 1])
            _ = try await store.drop([Self.many[0]])
            try await store.close()
            // This start changes neither the volumes nor their ends, so only its number tells.
            var batch = RowBatch()
            batch.delete(.chunks, names[0].encoded)
            try await Self.restart(machine, [0, 1]).index.commit(batch, durable: true)
            let count = try await Self.restart(machine, [0, 1], bugs: bugs).statistics.chunks
            #expect((count == names.count - 1) == bugs.isEmpty)
        }
    }
}
