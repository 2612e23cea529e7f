import Logging
import PeerProtocol
import Placement
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing

/// Log messages for operators: what happened, where, and at most ten a minute from one fault.
struct LogTests {
    @Test("Damaged chunks are logged with their place, at most ten a minute")
    func damagedChunks() throws {
        try Simulator.run { simulator in
            let machine = simulator.machine("a")
            let log = LogRecorder()
            let node = try await TestNode.alone(on: machine, logger: log.logger)
            let volume = "volume-00000001"
            let page = 4 << 10
            for number in 0..<20 {
                _ = await node.ask(.writeChunk(chunkName(number), chunk(1_000)))
                // One page for the volume's header, then one for each record.
                machine.disk.flipBit(0, ofByte: UInt64(page * (number + 1) + 500), in: volume)
            }
            func read(_ number: Int) async -> PeerFailure.Code? {
                await node.ask(.readChunk(chunkName(number), blocks: nil)).failureCode
            }
            for number in 0..<20 { #expect(await read(number) == .corrupt) }
            let warnings = log.lines("damaged chunk found")
            #expect(warnings.count == 10)
            #expect(warnings.allSatisfy { $0.level == .warning })
            #expect(warnings.first?.metadata["chunk"]?.description == "\(chunkName(0))")
            #expect(warnings.first?.metadata["volume.file"]?.description == volume)
            #expect(warnings.first?.metadata["offset"]?.description == "\(page)")
            await machine.environment.time.sleep(for: .seconds(61))
            _ = await read(0)
            let next = try #require(log.lines("damaged chunk found").last)
            #expect(next.metadata["suppressed"]?.description == "10")
        }
    }

    @Test("A full disk is logged once, and once more when it has space again")
    func fullDisk() throws {
        try Simulator.run { simulator in
            let machine = simulator.machine("a")
            let log = LogRecorder()
            let node = try await TestNode.alone(on: machine, logger: log.logger)
            let large = chunk(1 << 20)
            machine.disk.adjust { $0.sizeBytes = 1 << 20 }
            for number in 0..<3 {
                let reply = await node.ask(.writeChunk(chunkName(number), large))
                #expect(reply.failureCode == .full)
            }
            #expect(log.lines("disk full").count == 1)
            machine.disk.adjust { $0.sizeBytes = 1 << 40 }
            #expect(await node.ask(.writeChunk(chunkName(3), large)).number == 0)
            #expect(log.lines("disk has enough free space").count == 1)
        }
    }

    @Test("A damaged row is logged with its register, and so is its repair")
    func damagedRow() throws {
        try Simulator.run { simulator in
            let machine = simulator.machine("a")
            let log = LogRecorder()
            let node = try await TestNode.alone(on: machine, logger: log.logger)
            let key = key("k")
            _ = await node.put(key, value(live: true))
            var row = try #require(try await machine.engine.get(.rows, key.row))
            row[row.count - 1] ^= 1
            var batch = RowBatch()
            batch.put(.rows, key.row, row)
            try await machine.engine.commit(batch, durable: true)
            for _ in 0..<3 { _ = await node.ask(.register(key, .read)) }
            let warnings = log.lines("damaged row found")
            #expect(warnings.map(\.level) == [.warning])
            #expect(warnings.first?.metadata["register"]?.description == "\(key)")
            let ballot = Ballot(round: 1 << 40, node: 0, incarnation: 1, sequence: 0)
            _ = await node.ask(.register(key, .repair(ballot, value(live: true))))
            #expect(log.lines("damaged row repaired").count == 1)
        }
    }
}
