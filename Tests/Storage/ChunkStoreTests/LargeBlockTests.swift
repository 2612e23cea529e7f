import ChunkStore
import Runtime
import SimulatedRuntime
import StoreModel
import Testing
import Wire

/// File systems that free more than a page at a time.
struct LargeBlockTests {
    private static let large = DiskGeometry(blockBytes: 64 << 10)

    private static func machine(_ simulator: Simulator, _ geometry: DiskGeometry) -> SimulatedMachine {
        var settings = SimulatedDisk.Settings()
        settings.geometry = geometry
        return simulator.machine("a", disk: settings)
    }

    @Test(
        "Half a volume of short records is compacted only where holes cannot free it, also on a full disk",
        arguments: [DiskGeometry(), large, DiskGeometry(freesWholeExtents: true)]
    )
    func compaction(geometry: DiskGeometry) throws {
        try Simulator.run { simulator in
            let machine = Self.machine(simulator, geometry)
            var settings = Samples.settings()
            settings.reserveBytes = 32 << 20
            let store = try await machine.openStore(settings)
            let names = (0..<80).map { Samples.name($0 % 2, $0) }
            for name in names { try await store.write(name, Samples.chunk(name, bytes: 50_000)) }
            _ = try await store.drop(Samples.manifest(1))
            let (free, size) = try await machine.disk.space()
            machine.disk.adjust { $0.sizeBytes = size - free + (32 << 20) }
            #expect(try await store.compactSparseVolumes() == (geometry == DiskGeometry() ? 0 : 1))
            #expect(!store.hasSparseVolume)
            for name in names where name.manifest == Samples.manifest(0) {
                #expect(try await store.chunk(name) == Samples.chunk(name, bytes: 50_000))
            }
        }
    }

    @Test("A hole that grows to its block leaves a record that is being written there", arguments: UInt64(0)..<16)
    func concurrentWrites(seed: UInt64) throws {
        try Simulator.run(seed: seed) { simulator in
            let store = try await Self.machine(simulator, Self.large).openStore()
            try await withThrowingTaskGroup(of: Void.self) { group in
                for writer in 0..<2 {
                    group.addTask {
                        for number in 0..<40 {
                            let name = Samples.name(100 * writer + number, 0)
                            try await store.write(name, Samples.chunk(name, bytes: 9_000))
                            #expect(try await store.chunk(name) == Samples.chunk(name, bytes: 9_000))
                            _ = try await store.drop(name.manifest)
                        }
                    }
                }
                try await group.waitForAll()
            }
        }
    }
}
