import Runtime
import SimulatedRuntime
import StoreModel
import Testing
import Wire

@testable import ChunkStore

/// A volume is removed only if its file shows that it is empty.
struct EmptyVolumeTests {
    @Test("A volume whose rows are missing stays, and the next start finds its chunks", arguments: [0, 1])
    func missingRows(rowsLeft: Int) throws {
        try Simulator.run { simulator in
            let machine = simulator.machine("a")
            var store = try await machine.openStore()
            let names = (0..<90).map { Samples.name($0, 0) }
            for name in names { try await store.write(name, Samples.chunk(name, bytes: 120_000)) }
            let files = machine.disk.fileNames
            try #require(files.count > 1)
            var batch = RowBatch()
            for name in names.dropFirst(rowsLeft) where try await store.row(name)?.place.volume == 1 {
                batch.delete(.chunks, name.encoded)
            }
            try #require(batch.changes.count > 1)
            try await store.close()
            try await machine.engine.commit(batch, durable: true)

            // The count reaches zero at the start, or with the drop of the last row.
            store = try await machine.openStore()
            for name in names.prefix(rowsLeft) { #expect(try await store.drop([name]) == 1) }
            #expect(machine.disk.fileNames == files)
            machine.crash()
            machine.restart()
            store = try await machine.openStore()
            while try await store.disks.scan(0) {}
            for name in names.dropFirst(rowsLeft) {
                #expect(try await store.chunk(name) == Samples.chunk(name, bytes: 120_000))
            }
            #expect(try await store.drop(names) == names.count - rowsLeft)
            #expect(machine.disk.fileNames.count == 1)
        }
    }
}
