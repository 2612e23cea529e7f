import ChunkStore
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization
import Testing
import Wire

private final class Counter: Sendable {
    let value = Mutex(0)
}

/// A disk that hangs or is slow (rules DISK-2 to DISK-4).
extension DiskTests {
    /// The chunks among `names` that lie on a disk.
    static func chunks(_ names: [ChunkName], on disk: UInt8, of store: ChunkStore) async throws -> [ChunkName] {
        var found: [ChunkName] = []
        for name in names where try await store.disks.disk(of: name) == disk { found.append(name) }
        return found
    }

    @Test("Reads that wait for a disk are bounded, and hold up no other disk")
    func stalledReads() throws {
        try Self.run { machine, store, names in
            let time = machine.environment.time
            let stuck = try await Self.chunks(names, on: 1, of: store)[0]
            machine.dataDisks[0].hang(for: .seconds(30))
            let refusals = Counter()
            await withTaskGroup(of: Void.self) { group in
                for _ in 0..<500 {
                    group.addTask {
                        await #expect(throws: ChunkStoreError.busy) { try await store.chunk(stuck) }
                        refusals.value.withLock { $0 += 1 }
                    }
                }
                await time.sleep(for: .milliseconds(100))
                for name in (try? await Self.chunks(names, on: 2, of: store)) ?? [] {
                    #expect((try? await store.chunk(name)) == Samples.chunk(name))
                }
                #expect(refusals.value.withLock { $0 } == 0)
                await time.sleep(for: .seconds(3))
                #expect(refusals.value.withLock { $0 } == 500 - 256)
                #expect(store.disks.status.map(\.speed) == [.normal, .stalled, .normal])
            }
            #expect(machine.dataDisks[0].isHanging)
            #expect(try await store.scrub(bytes: .max).damaged.isEmpty)
            await time.sleep(for: .seconds(30))
            #expect(try await store.chunk(stuck) == Samples.chunk(stuck))
            #expect(store.losses == (0, 0), "A stall is neither damage nor a loss.")
        }
    }

    @Test(
        "A start leaves the ends of a slow disk's volumes to the scan, which loses no chunk",
        arguments: [1_500_000, 40_000_000]
    )
    func slowStart(microseconds: Int) throws {
        try Self.run { machine, store, names in
            let own = try await Self.chunks(names, on: 1, of: store)
            _ = try await store.drop(own[0].manifest)
            let later = (20..<40).map { Samples.name($0, 0) }
            try await Self.write(later, to: store)
            machine.dataDisks[0].adjust { $0.readMicroseconds = microseconds...microseconds }
            let slow = try await Self.restart(machine, [0, 1], scans: false)
            #expect(slow.disks.unscanned == [1])
            let again = try await Self.restart(machine, [0, 1])
            #expect(try await again.missing(names + later) == [own[0]])
            #expect(again.statistics.chunks == names.count + later.count - 1 && !again.isScanning)
        }
    }

    @Test("Probes that follow each other without a pause sync a disk five times a second")
    func probeRate() throws {
        try Self.run { machine, store, _ in
            let time = machine.environment.time
            let end = time.now.advanced(by: .seconds(2))
            let before = machine.dataDisks[0].syncCount
            await withTaskGroup(of: Void.self) { group in
                for _ in 0..<8 {
                    group.addTask { while time.now < end { await store.disks.probe() } }
                }
            }
            #expect((10...12).contains(machine.dataDisks[0].syncCount - before))
        }
    }

    @Test("Writes leave a disk that stalls, and their late records are erased")
    func stalledWrites() throws {
        try Self.run { machine, store, names in
            let before = store.disks.status[1].chunks
            machine.dataDisks[0].hang(for: .seconds(20))
            let later = (20..<60).map { Samples.name($0, 0) }
            try await withThrowingTaskGroup(of: Void.self) { group in
                for name in later { group.addTask { try await Self.write([name], to: store) } }
                try await group.waitForAll()
            }
            #expect(machine.dataDisks[0].isHanging && store.disks.status[1].chunks == before)
            await machine.environment.time.sleep(for: .seconds(30))
            // A scan of the first disk alone finds what it had before, and nothing else.
            _ = try await Self.restart(machine, [nil, nil])
            let first = try await Self.restart(machine, [0, nil])
            #expect(try await first.missing(names + later).count == 60 - before)
        }
    }

    @Test("A write waits for the only disk, although its syncs take seconds")
    func patientWrite() throws {
        try Self.run { machine, store, _ in
            try await store.disks.drain("/1")
            machine.dataDisks[0].adjust { $0.syncMicroseconds = 5_000_000...5_000_000 }
            try await Self.write([Samples.name(20, 0)], to: store)
        }
    }

    @Test("Drops pass a stalled disk, whose space is freed once it answers")
    func stalledDrops() throws {
        try Self.run { machine, store, names in
            let disk = machine.dataDisks[0]
            disk.hang(for: .seconds(20))
            for name in names { #expect(try await store.drop(name.manifest) == 1) }
            #expect(disk.isHanging && store.statistics.chunks == 0)
            await machine.environment.time.sleep(for: .seconds(30))
            try await store.disks.freeSpace()
            _ = try await Self.restart(machine, [nil, nil])
            #expect(try await Self.restart(machine, [0, 1]).statistics.chunks == 0)
        }
    }

    @Test("A drop does not work off the backlog of a disk that has recovered")
    func backlog() throws {
        try Self.run { machine, store, names in
            let disk = machine.dataDisks[0]
            let own = try await Self.chunks(names, on: 1, of: store)
            disk.hang(for: .seconds(5))
            for name in own.dropLast() { _ = try await store.drop(name.manifest) }
            await machine.environment.time.sleep(for: .seconds(60))
            let syncs = disk.syncCount
            _ = try await store.drop(Array(own.suffix(1)))
            #expect(disk.syncCount == syncs)
            try await store.disks.freeSpace()
            #expect(disk.syncCount == syncs + 1)
        }
    }

    @Test("A disk that hangs for a minute fails and ends its waiters; a suspension is no hang")
    func deadDisk() throws {
        try Self.run { machine, store, names in
            let time = machine.environment.time
            machine.dataDisks[0].hang(for: .seconds(3_600))
            try await store.disks.drain("/0")
            store.disks.check()
            machine.pause(for: .seconds(100))
            await time.sleep(for: .seconds(101))
            #expect(store.disks.failed.isEmpty)
            // The drain holds the lock of compaction, and the name of a chunk, until the failure.
            try await store.disks.moveDrained()
            await time.sleep(for: .seconds(61))
            try await store.disks.purge(store.disks.failed)
            #expect(store.disks.status[1].state == .outOfService(reason: "the disk does not answer"))
            try await Self.write(names, to: store)
            #expect(store.disks.status[2].chunks == names.count)
        }
    }

    @Test("A disk that hangs at a start is left out")
    func hangAtStart() throws {
        try Self.run { machine, store, names in
            let others = store.disks.status[2].chunks
            machine.dataDisks[0].hang(for: .seconds(3_600))
            let again = try await Self.restart(machine, [0, 1])
            #expect(machine.dataDisks[0].isHanging && again.statistics.chunks == others)
            #expect(again.losses.diskLoss > 0)
            let start = machine.environment.time.now
            try? await again.disks.add("/0", isAutomatic: true)
            #expect(machine.environment.time.now == start, "It is not waited for twice.")
        }
    }

    @Test("A slow disk is named and gets no new chunks, until it has recovered")
    func slowDisk() throws {
        try Self.run { machine, store, names in
            let own = try await Self.chunks(names, on: 1, of: store)
            machine.dataDisks[0].adjust { $0.readMicroseconds = 300_000...300_000 }
            for name in own.prefix(3) { _ = try await store.chunk(name) }
            let status = store.disks.status[1]
            #expect(status.speed == .slow && status.longestLatency >= .milliseconds(300))
            #expect(await store.disks.isSlow(own[0], beyond: .seconds(1)))
            try await Self.write((20..<40).map { Samples.name($0, 0) }, to: store)
            #expect(await !store.disks.isSlow(Samples.name(20, 0), beyond: .seconds(1)))
            try await Self.write(Array(Self.stripe.chunks.prefix(2)), to: store)
            try await store.disks.spreadStripes()
            #expect(store.disks.status[1].chunks == own.count)
            await machine.environment.time.sleep(for: .seconds(31))
            #expect(store.disks.status[1].speed == .normal)
            for _ in 0..<3 { try await store.disks.spreadStripes() }
            #expect(store.disks.status[1].chunks == own.count + 1, "The stripe is spread.")
        }
    }

    @Test("A probe finds an idle disk that hangs")
    func probe() throws {
        try Self.run { machine, store, _ in
            await store.disks.probe()
            #expect(!store.disks.isAnyStalled)
            machine.dataDisks[1].hang(for: .seconds(30))
            await store.disks.probe()
            #expect(store.disks.isAnyStalled)
        }
    }
}
