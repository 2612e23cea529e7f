import ChunkStore
import Runtime
import SimulatedRuntime
import StoreModel
import Testing
import Wire

/// A store knows, also after restarts, that it has lost chunks (rules F2 and F3).
struct LossTests {
    private static let names = (0..<20).map { Samples.name($0, 0) }

    /// Cuts the power and opens the store again; its data disk may stay unmounted.
    private static func restart(_ machine: SimulatedMachine, isMounted: Bool = true) async throws -> ChunkStore {
        // Another writer of the engine has synced the index by then.
        try await machine.engine.commit(RowBatch(), durable: true)
        machine.crash()
        machine.restart()
        let location = DiskLocation(path: "/0") { _ throws(DiskError) in
            guard isMounted else { throw .notFound("the mount") }
            return machine.dataDisks[0]
        }
        let store = try await ChunkStore.open(
            disk: machine.disk,
            further: DataDisks([location], of: NodeID(high: 0, low: 1)),
            engine: machine.engine,
            incarnation: UInt32(machine.crashes),
            environment: machine.environment,
            settings: Samples.settings()
        )
        try await store.scanDisks()
        return store
    }

    private static func write(_ names: some Sequence<ChunkName>, to store: ChunkStore) async throws {
        for name in names { try await store.write(name, Samples.chunk(name)) }
    }

    /// Runs `body` on a store whose data disk has the first ten of ``names``.
    private static func run(_ body: @escaping @Sendable (SimulatedMachine, ChunkStore) async throws -> Void) throws {
        try Simulator.run(seed: 1) { simulator in
            let machine = simulator.machine("n1")
            machine.addDisks(1)
            let store = try await Self.restart(machine)
            try await store.disks.add("/0")
            try await Self.write(Self.names[..<10], to: store)
            try await body(machine, store)
        }
    }

    @Test("A power cut is no loss, also after the newest chunks were dropped")
    func powerCut() throws {
        try Self.run { machine, store in
            _ = try await store.drop(Array(Self.names[7..<10]))
            #expect(try await Self.restart(machine).losses == (0, 0))
        }
    }

    @Test("A disk in an earlier state is a loss, and lacks exactly the later chunks")
    func olderDisk() throws {
        try Self.run { machine, store in
            let older = machine.dataDisks[0].snapshot
            try await Self.write(Self.names[10...], to: store)
            machine.dataDisks[0].restore(older)
            let restored = try await Self.restart(machine)
            #expect(restored.losses.diskLoss > 0 && restored.statistics.chunks == 10)
            #expect(try await restored.missing(Self.names) == Array(Self.names[10...]))

            try await Self.write(Self.names[10...], to: restored)
            let again = try await Self.restart(machine)
            #expect(again.losses == restored.losses, "It is remembered, and counts once.")
            for name in Self.names { #expect(try await again.chunk(name) == Samples.chunk(name)) }
        }
    }

    @Test("A disk that stays away is one loss, and each further loss has a higher number")
    func absentDisk() throws {
        try Self.run { machine, _ in
            let first = try await Self.restart(machine, isMounted: false).losses.diskLoss
            #expect(first > 0)
            #expect(try await Self.restart(machine, isMounted: false).losses.diskLoss == first)
            let store = try await Self.restart(machine)
            machine.dataDisks[0].failNextSync()
            _ = try? await store.write(Self.names[10], Samples.chunk(Self.names[10]))
            #expect(store.losses.diskLoss > first)
            try await store.disks.purge(store.disks.failed)
            let absent = try await Self.restart(machine, isMounted: false)
            #expect(absent.losses.diskLoss == store.losses.diskLoss)
        }
    }

    @Test("A damaged chunk counts as missing, also after a restart, until it is replaced")
    func damage() throws {
        try Self.run { machine, store in

            let disk = machine.dataDisks[0]
            let file = try #require(disk.fileNames.first { $0 != DiskLocation.markName })
            disk.flipBit(0, ofByte: 4_096 + 20, in: file)
            let damaged = try await store.scrub(bytes: .max).damaged
            #expect(damaged.count == 1)
            let restarted = try await Self.restart(machine)
            #expect(restarted.losses.damage == store.losses.damage && store.losses.damage > 0)
            #expect(try await restarted.missing(Array(Self.names[..<10])) == damaged)
            try await Self.write(damaged, to: restarted)
            #expect(try await Self.restart(machine).losses == (0, 0))
        }
    }

    @Test("A disk that was forgotten stays so, until it is added again with its chunks")
    func forgottenDisk() throws {
        try Self.run { machine, _ in
            try await Self.restart(machine, isMounted: false).disks.forget("/0")
            let store = try await Self.restart(machine)
            #expect(store.statistics.chunks == 0)
            await #expect(throws: DiskRefusal.self) {
                try await store.disks.add("/0", isAutomatic: true)
            }
            try await store.disks.add("/0")
            #expect(try await Self.restart(machine).missing(Array(Self.names[..<10])).isEmpty)
        }
    }
}
