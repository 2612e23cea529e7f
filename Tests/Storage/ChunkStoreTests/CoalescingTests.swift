import ChunkStore
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization
import Testing
import Wire

/// Write coalescing: the leader of a group commit writes the short records of the whole group.
struct CoalescingTests {
    private static let names = (0..<40).map { Samples.name(1, $0) }

    private static func chunk(_ name: ChunkName) -> StoredChunk {
        Samples.chunk(name, bytes: 6_000)
    }

    /// A store that has its first volume.
    private static func open(_ disk: FaultyDisk, on machine: SimulatedMachine) async throws -> ChunkStore {
        let store = try await ChunkStore.open(
            disk: disk,
            engine: machine.engine,
            environment: machine.environment,
            settings: Samples.settings()
        )
        try await store.write(Samples.name(2, 0), Self.chunk(Samples.name(2, 0)))
        disk.writes.withLock { $0.count = 0 }
        return store
    }

    /// Writes all chunks at once, and returns those that were acknowledged.
    private static func writeAll(to store: ChunkStore) async -> [ChunkName] {
        await withTaskGroup(of: ChunkName?.self) { group in
            for name in Self.names {
                group.addTask {
                    (try? await store.write(name, Self.chunk(name))) == nil ? nil : name
                }
            }
            var acknowledged: [ChunkName] = []
            for await name in group { if let name { acknowledged.append(name) } }
            return acknowledged.sorted()
        }
    }

    @Test("Concurrent short chunks share write calls, and survive a crash", arguments: 0..<10)
    func sharedWrites(seed: Int) throws {
        try Simulator.run(seed: UInt64(seed)) { simulator in
            let machine = simulator.machine("a")
            let disk = FaultyDisk(machine.disk)
            let store = try await Self.open(disk, on: machine)
            #expect(await Self.writeAll(to: store) == Self.names)
            let count = disk.writes.withLock { $0.count }
            #expect(count <= 10, "\(count) write calls for 40 chunks")
            machine.crash()
            machine.restart()
            let again = try await machine.openStore()
            for name in Self.names { #expect(try await again.chunk(name) == Self.chunk(name)) }
        }
    }

    @Test("A failed write fails its group only: the store stays in service", arguments: 0..<10)
    func failedWrite(seed: Int) throws {
        try Simulator.run(seed: UInt64(seed)) { simulator in
            let machine = simulator.machine("a")
            let disk = FaultyDisk(machine.disk)
            let store = try await Self.open(disk, on: machine)
            disk.writes.withLock { $0.failing = 2 }
            let acknowledged = await Self.writeAll(to: store)
            #expect((1..<Self.names.count).contains(acknowledged.count))
            for name in acknowledged { #expect(try await store.chunk(name) == Self.chunk(name)) }
            #expect(await Self.writeAll(to: store) == Self.names)
            machine.crash()
            machine.restart()
            let again = try await machine.openStore()
            for name in Self.names { #expect(try await again.chunk(name) == Self.chunk(name)) }
        }
    }
}
