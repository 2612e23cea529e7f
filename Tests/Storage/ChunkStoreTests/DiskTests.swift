import ChunkStore
import Runtime
import SimulatedRuntime
import StoreModel
import Testing
import Wire

/// Several disks of one store (rules E27 to E33).
struct DiskTests {
    static let stripe = Samples.name(1, 0).nextStripe(of: .standard)

    /// Opens the store with these data disks; nil is not mounted.
    static func open(
        _ machine: SimulatedMachine,
        _ disks: [(any Disk)?],
        as node: UInt64 = 1,
        bugs: Set<InjectedBug> = [],
        change: (inout ChunkStoreSettings) -> Void = { _ in }
    ) async throws -> ChunkStore {
        let locations = disks.enumerated().map { place, disk in
            DiskLocation(path: "/\(place)") { _ throws(DiskError) in
                guard let disk else { throw .notFound("the mount") }
                return disk
            }
        }
        var settings = Samples.settings()
        settings.cleanStopChunksMin = 0
        settings.injectedBugs = bugs
        change(&settings)
        return try await ChunkStore.open(
            disk: machine.disk,
            further: DataDisks(locations, of: NodeID(high: 0, low: node)),
            engine: machine.engine,
            incarnation: UInt32(machine.crashes + 1),
            environment: machine.environment,
            settings: settings
        )
    }

    /// Cuts the power, and starts with the machine's data disks in this order.
    static func restart(
        _ machine: SimulatedMachine,
        _ mounts: [Int?],
        scans: Bool = true,
        bugs: Set<InjectedBug> = [],
        change: (inout ChunkStoreSettings) -> Void = { _ in }
    ) async throws -> ChunkStore {
        machine.crash()
        machine.restart()
        let disks = mounts.map { $0.map { machine.dataDisks[$0] } }
        let store = try await Self.open(machine, disks, bugs: bugs, change: change)
        if scans { try await store.scanDisks() }
        return store
    }

    static func write(_ names: [ChunkName], to store: ChunkStore) async throws {
        for name in names { try await store.write(name, Samples.chunk(name)) }
    }

    /// Runs `body` on a store with two data disks, which have the chunks `names`.
    static func run<Value: Sendable>(
        _ body: @escaping @Sendable (SimulatedMachine, ChunkStore, _ names: [ChunkName]) async throws -> Value
    ) throws -> Value {
        try Simulator.run(seed: 1) { simulator in
            let machine = simulator.machine("n1")
            machine.addDisks(2)
            let store = try await Self.open(machine, machine.dataDisks)
            #expect(machine.dataDisks.allSatisfy { $0.fileNames.isEmpty })
            for path in ["/0", "/1"] { try await store.disks.add(path) }
            let names = (0..<20).map { Samples.name($0, 0) }
            try await Self.write(names, to: store)
            let counts = store.disks.status.map(\.chunks)
            #expect(counts[0] == 0 && counts[1] > 0 && counts[2] > 0 && machine.disk.fileNames.isEmpty)
            return try await body(machine, store, names)
        }
    }

    @Test("A disk is known by its mark, wherever it is mounted, and only to its node")
    func marks() throws {
        try Self.run { machine, _, names in
            let swapped = try await Self.restart(machine, [1, 0])
            #expect(try await swapped.missing(names).isEmpty)
            #expect(swapped.disks.status.map(\.path) == ["node.data", "/1", "/0"])
            machine.crash()
            machine.engine.wipe()
            machine.restart()
            let files = machine.dataDisks.map(\.fileNames)
            let other = try await Self.open(machine, machine.dataDisks, as: 2)
            await #expect(throws: DiskRefusal.self) { try await other.disks.add("/0") }
            await #expect(throws: DiskRefusal.self) { try await other.disks.add("/elsewhere") }
            #expect(other.statistics.chunks == 0 && machine.dataDisks.map(\.fileNames) == files)
        }
    }

    @Test("A failed sync takes its disk out of service; the write succeeds on another one")
    func failedSync() throws {
        try Self.run { machine, store, names in
            let lost = store.disks.status[1].chunks
            machine.dataDisks[0].failNextSync()
            let later = (20..<40).map { Samples.name($0, 0) }
            try await Self.write(later, to: store)
            let missing = try await store.missing(names + later)
            #expect(store.disks.failed == [1] && missing.count == lost)
            try await Self.write(Array(missing.dropFirst()), to: store)
            try await store.disks.purge([1])
            #expect(try await store.names(after: nil, limit: 100).count == 39 && store.statistics.chunks == 39)
            // The disk returns with the chunk that was not repaired, and without second copies.
            let again = try await Self.restart(machine, [0, 1])
            #expect(again.disks.status.map(\.chunks) == [0, 1, 39])
            for name in names + later {
                #expect(try await again.chunk(name) == Samples.chunk(name))
            }
        }
    }

    @Test("A check finds a dead disk that gets no write")
    func idleFailure() throws {
        try Self.run { machine, store, _ in
            machine.dataDisks[0].failNextSync()
            store.disks.check()
            await machine.environment.time.sleep(for: .seconds(1))
            #expect(store.disks.failed == [1])
        }
    }

    @Test("Chunks of a stripe that had to share a disk move apart once another disk takes chunks")
    func crowdedStripe() throws {
        try Self.run { _, store, _ in
            try await store.disks.drain("/0")
            let chunks = Array(Self.stripe.chunks.prefix(2))
            try await Self.write(chunks, to: store)
            for isAdded in [false, true] {
                if isAdded { try await store.disks.add("/0") }
                for _ in 0..<2 { try await store.disks.spreadStripes() }
                let first = try await store.disks.disk(of: chunks[0])
                let second = try await store.disks.disk(of: chunks[1])
                #expect((first != second) == isAdded)
            }
        }
    }

    @Test("A disk that returns supplies the chunks whose other disk is missing by then")
    func takeTurns() throws {
        try Self.run { machine, _, names in
            let second = try await Self.restart(machine, [nil, 1])
            let repaired = try await second.missing(names)
            try await Self.write(repaired, to: second)
            let first = try await Self.restart(machine, [0, nil])
            let found = try await first.names(after: nil, limit: 100)
            #expect(!found.isEmpty && found == repaired.sorted())
        }
    }

    @Test("Without a disk in service a write is refused, and nothing lands in the data directory")
    func noDisk() throws {
        try Self.run { machine, _, names in
            let store = try await Self.restart(machine, [nil, nil])
            await #expect(throws: ChunkStoreError.full) { try await Self.write(names, to: store) }
            #expect(machine.disk.fileNames.isEmpty)
        }
    }

    @Test("A full disk leaves new chunks to the others, and stays in service")
    func full() throws {
        try Self.run { machine, store, _ in
            machine.dataDisks[0].adjust { $0.sizeBytes = 0 }
            try await Self.write((20..<80).map { Samples.name($0, 0) }, to: store)
            #expect(store.statistics.chunks == 80 && store.disks.failed.isEmpty)
        }
    }

    @Test("A drain survives a restart; its disk can be forgotten only once it is empty")
    func drain() throws {
        try Self.run { machine, store, names in
            await #expect(throws: DiskRefusal.self) { try await store.disks.forget("/0") }
            try await store.disks.drain("/0")
            await #expect(throws: DiskRefusal.self) { try await store.disks.drain("/1") }
            await #expect(throws: DiskRefusal.self) { try await store.disks.forget("/0") }
            let again = try await Self.restart(machine, [0, 1])
            try await again.disks.moveDrained()
            try await again.disks.forget("/0")
            #expect(machine.dataDisks[0].fileNames.isEmpty)
            for name in names { #expect(try await again.chunk(name) == Samples.chunk(name)) }
            // Its number is not used again.
            try await again.disks.add("/0")
            #expect(again.disks.status.map(\.number) == [0, 2, 3])
        }
    }

    @Test("Adding a draining disk cancels its drain for good")
    func cancelledDrain() throws {
        try Self.run { machine, store, _ in
            try await store.disks.drain("/0")
            try await store.disks.add("/0")
            let again = try await Self.restart(machine, [0, 1])
            #expect(again.disks.status.allSatisfy { $0.state == .inService })
        }
    }

    @Test("An automatic addition undoes neither a drain nor the forgetting of a drained disk")
    func automaticAddition() throws {
        try Self.run { machine, store, _ in
            try await store.disks.drain("/0")
            try await store.disks.add("/0", isAutomatic: true)
            #expect(store.disks.status[1].state == .draining)
            try await store.disks.moveDrained()
            try await store.disks.forget("/0", keepsMark: true)
            let again = try await Self.restart(machine, [0, 1])
            await #expect(throws: DiskRefusal.self) {
                try await again.disks.add("/0", isAutomatic: true)
            }
            try await again.disks.add("/0")
            #expect(again.disks.status.map(\.number) == [0, 2, 3])
        }
    }

    @Test("Two chunks of a stripe lie on different disks, also after handoff copies have gone")
    func stripes() throws {
        try Self.run { _, store, _ in
            var stripe = Self.stripe
            for _ in 0..<8 {
                let chunks = Array(stripe.chunks.prefix(4))
                try await withThrowingTaskGroup(of: Void.self) { group in
                    for name in chunks { group.addTask { try await Self.write([name], to: store) } }
                    try await group.waitForAll()
                }
                _ = try await store.drop([chunks[1], chunks[2]])
                let (first, last) = (
                    try await store.disks.disk(of: chunks[0]), try await store.disks.disk(of: chunks[3])
                )
                #expect(first != last)
                stripe = stripe.following
            }
        }
    }
}
