import NIOCore
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization
import TestSupport
import Testing
import Wire

@testable import ChunkStore

/// Records with an attachment: they share pages, and make rows durable without the engine's sync.
struct PackedRecordTests {
    /// One chunk of each manifest.
    private static let names = (0..<40).map { Samples.name($0, 0) }

    /// Of 300 to 8,100 bytes: some records share both their pages, some a page with several.
    private static func chunk(_ name: ChunkName) -> StoredChunk {
        Samples.chunk(name, bytes: 300 + 200 * Int(name.manifest.creationBallot.round))
    }

    /// Sets the row of the chunk's name to the entry.
    private static func attachment(
        _ name: ChunkName,
        entry: [UInt8]? = nil,
        on machine: SimulatedMachine
    ) -> RecordAttachment {
        RecordAttachment(entry: entry ?? name.encoded) { index throws(EngineError) in
            var batch = index
            batch.put(.rows, name.encoded, entry ?? name.encoded)
            try await machine.engine.commit(batch, durable: false)
        }
    }

    private static func open(_ machine: SimulatedMachine, disk: (any Disk)? = nil) async throws -> ChunkStore {
        try await ChunkStore.open(
            disk: disk ?? machine.disk,
            engine: machine.engine,
            environment: machine.environment,
            settings: Samples.settings(),
            replay: { name, entry throws(ChunkStoreError) in
                try await onEngine { () async throws(EngineError) in
                    try await Self.attachment(name, entry: entry, on: machine).commit(RowBatch())
                }
            }
        )
    }

    /// Writes all chunks at once, every fifth without an attachment.
    private static func writeAll(
        to store: ChunkStore,
        on machine: SimulatedMachine,
        acknowledged: @escaping @Sendable (ChunkName) -> Void = { _ in }
    ) async {
        await withTaskGroup(of: Void.self) { group in
            for name in Self.names {
                let attachment = Self.isPlain(name) ? nil : Self.attachment(name, on: machine)
                group.addTask {
                    let isAttached = try? await store.write(name, Self.chunk(name), attaching: attachment)
                    if isAttached == (attachment != nil) { acknowledged(name) }
                }
            }
        }
    }

    private static func isPlain(_ name: ChunkName) -> Bool {
        name.manifest.creationBallot.round.isMultiple(of: 5)
    }

    private static func check(_ store: ChunkStore, has names: [ChunkName]) async throws {
        #expect(try await store.names(after: nil, limit: 99) == names.sorted())
        for name in names { #expect(try await store.chunk(name) == Self.chunk(name)) }
        #expect(try await store.scrub(bytes: .max).damaged.isEmpty)
    }

    @Test("Chunks of whole pages take one more page for each sync, not for each chunk")
    func sharedPage() throws {
        try Simulator.run { simulator in
            let machine = simulator.machine("a")
            let store = try await Self.open(machine)
            let chunk = StoredChunk.encode(try #require(Samples.noise.getSlice(at: 0, length: 4_096)), with: .zstd)
            try await store.write(Samples.name(99, 0), chunk)
            let volume = try #require(store.acquire(1))
            let (start, syncs, engineSyncs) = (volume.end, volume.sync.count, machine.engine.syncCount)
            try await withThrowingDiscardingTaskGroup { group in
                for name in Self.names.prefix(8) {
                    group.addTask {
                        try await store.write(name, chunk, attaching: Self.attachment(name, on: machine))
                    }
                }
            }
            let groups = volume.sync.count - syncs
            #expect(groups < 8)
            #expect(Int(volume.end - start) == (8 + groups) * 4_096)
            #expect(machine.engine.syncCount == engineSyncs)
        }
    }

    @Test("An acknowledged chunk and its rows survive a crash at any point", .slow, arguments: 0..<100)
    func crash(seed: Int) throws {
        try Simulator.run(seed: UInt64(seed)) { simulator in
            let machine = simulator.machine("a")
            let store = try await Self.open(machine)
            let acknowledged = Names()
            machine.crash(beforeJob: 10 * (seed + 1))
            _ = await machine.perform {
                await Self.writeAll(to: store, on: machine) { name in
                    acknowledged.all.withLock { $0.append(name) }
                }
            }
            if machine.isUp { machine.crash() }
            machine.restart()
            let again = try await Self.open(machine)
            let found = try await again.names(after: nil, limit: 99)
            #expect(Set(found).isSuperset(of: acknowledged.all.withLock { $0 }))
            try await Self.check(again, has: found)
            let attached = found.filter { !Self.isPlain($0) }
            #expect(Set(machine.engine.keys(of: .rows)).isSuperset(of: attached.map(\.encoded)))
            // New records begin behind the page of the last old one.
            await Self.writeAll(to: again, on: machine)
            try await Self.check(again, has: Self.names)
        }
    }

    @Test("A drop spares the neighbours in its pages, through a crash at any point", arguments: 0..<60)
    func neighbours(seed: Int) throws {
        try Simulator.run(seed: UInt64(seed)) { simulator in
            let machine = simulator.machine("a")
            let store = try await Self.open(machine)
            await Self.writeAll(to: store, on: machine)
            let dropped = Self.names.filter { _ in simulator.draw { $0.chance(permille: 500) } }
            machine.crash(beforeJob: 4 * (seed + 1))
            _ = await machine.perform { try? await store.drop(dropped) }
            if machine.isUp { machine.crash() }
            machine.restart()
            _ = try await Self.open(machine).drop(dropped)
            machine.crash()
            machine.restart()
            machine.engine.wipe()
            let kept = Self.names.filter { !dropped.contains($0) }
            try await Self.check(try await Self.open(machine), has: kept)
            let offline = await OfflineVolumes(machine.disk)
            #expect(offline.count == kept.count)
            for name in kept {
                #expect(try await offline.chunk(name)?.content() == Self.chunk(name).content())
            }
        }
    }

    @Test("The last record of a shared page frees it", arguments: 0..<10)
    func freedPages(seed: Int) throws {
        try Simulator.run(seed: UInt64(seed)) { simulator in
            let machine = simulator.machine("a")
            let store = try await Self.open(machine)
            await Self.writeAll(to: store, on: machine)
            let written = try #require(store.acquire(1)).end - UInt64(VolumeHeader.byteCount)
            let used = machine.disk.usedBytes
            for name in Self.names { _ = try await store.drop(name.manifest) }
            #expect(used - machine.disk.usedBytes == written)
        }
    }

    @Test("An attachment is replayed although the blocks of its record are damaged")
    func damagedBlocks() throws {
        try Simulator.run { simulator in
            let machine = simulator.machine("a")
            let store = try await Self.open(machine)
            let (name, before) = (Self.names[30], machine.engine.snapshot)
            try await store.write(name, Self.chunk(name), attaching: Self.attachment(name, on: machine))
            let row = try #require(try await store.row(name))
            machine.crash()
            machine.restart()
            machine.engine.restore(before)
            machine.disk.flipBit(
                0,
                ofByte: row.place.offset + UInt64(row.shape.headerBytes),
                in: VolumeHeader.fileName(1)
            )
            try await Self.check(try await Self.open(machine), has: [])
            #expect(machine.engine.keys(of: .rows) == [name.encoded])
        }
    }

    @Test("The records of a shared page with a bad sector are repaired, and the store opens again")
    func badSector() throws {
        try Simulator.run { simulator in
            let machine = simulator.machine("a")
            let disk = FaultyDisk(machine.disk)
            let store = try await Self.open(machine, disk: disk)
            await Self.writeAll(to: store, on: machine)
            var starts: [UInt64] = []
            for name in Self.names {
                starts.append(try #require(try await store.row(name)).place.offset)
            }
            disk.badByte.withLock { $0 = starts.first { !$0.isMultiple(of: 4_096) } }
            let damaged = try await store.scrub(bytes: .max).damaged
            #expect(damaged.count > 1)
            for name in damaged { try await store.write(name, Self.chunk(name)) }
            machine.crash()
            machine.restart()
            try await Self.check(try await Self.open(machine, disk: disk), has: Self.names)
        }
    }

    @Test("A record stays if the one that it replaces cannot be erased")
    func failedErase() throws {
        try Simulator.run { simulator in
            let machine = simulator.machine("a")
            let disk = FaultyDisk(machine.disk)
            let store = try await Self.open(machine, disk: disk)
            let name = Self.names[0]
            try await store.write(name, Self.chunk(name))
            machine.disk.flipBit(0, ofByte: 4_096, in: VolumeHeader.fileName(1))
            disk.failsNextPunch.withLock { $0 = true }
            await #expect(throws: ChunkStoreError.self) {
                try await store.write(name, Self.chunk(name))
            }
            try await Self.check(store, has: [name])
        }
    }

    @Test("Compaction moves packed records")
    func compaction() throws {
        try Simulator.run { simulator in
            let machine = simulator.machine("a")
            let store = try await Self.open(machine)
            await Self.writeAll(to: store, on: machine)
            for index in 0..<80 where store.statistics.volumes == 1 {
                let name = Samples.name(99, index)
                try await store.write(name, Samples.chunk(name, bytes: 200_000))
            }
            _ = try await store.drop(Samples.manifest(99))
            #expect(try await store.compactSparseVolumes() == 1)
            try await Self.check(store, has: Self.names)
        }
    }

    @Test("An attachment is refused by a chunk that exists or is long, and if it is long itself")
    func refused() throws {
        try Simulator.run { simulator in
            let machine = simulator.machine("a")
            let store = try await Self.open(machine)
            let (short, long) = (Self.chunk(Self.names[0]), StoredChunk.encode(Samples.noise, with: .zstd))
            try await store.write(Self.names[0], short)
            for (name, (chunk, bytes)) in zip(Self.names, [(short, 1), (long, 1), (short, 2_049)]) {
                let attachment = Self.attachment(name, entry: [UInt8](repeating: 1, count: bytes), on: machine)
                #expect(try await !store.write(name, chunk, attaching: attachment))
                #expect(try await store.chunk(name) == chunk)
            }
            #expect(machine.engine.keys(of: .rows).isEmpty)
        }
    }

    @Test("Recovery syncs the records that it finds: their writer may have died before its sync")
    func unsynced() throws {
        try Simulator.run { simulator in
            let machine = simulator.machine("a")
            let store = try await Self.open(machine)
            try await store.write(Self.names[0], Self.chunk(Self.names[0]))
            let volume = try #require(store.acquire(1))
            let record = PendingRecord(Self.names[1], Self.chunk(Self.names[1]))
            volume.reserve(for: record)
            #expect(await volume.write([record], .kept) == nil)
            #expect(try await Self.open(machine).statistics.chunksRecovered == 1)
            #expect(machine.disk.unsyncedSectors == 0)
        }
    }
}

private final class Names: Sendable {
    let all = Mutex<[ChunkName]>([])
}
