import ChunkStore
import NIOCore
import PeerProtocol
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing
import Wire

/// A chunk and the creation of its manifest in one request, with one sync.
struct AttachmentTests {
    private static let first = RegisterValue(changeNumber: 1, recentOperations: [], body: [1, 2, 3], hasGarbage: false)
    private static let tombstone = value(live: false)
    private static let register = RegisterKey.manifest(manifest())
    private static let created = RegisterReply.row(accepted: manifest().creationBallot, value: Self.first)
    private static let request = PeerRequest.writeChunkAndManifest(chunkName(0), chunk(20_000), Self.first)

    /// A node that has a volume, and a ceiling above the ballots of these tests.
    private static func node(on machine: SimulatedMachine) async throws -> TestNode {
        let node = try await TestNode.alone(on: machine)
        _ = await node.ask(.writeChunk(chunkName(0, of: manifest(2)), chunk(100)))
        _ = await node.put(key("a"), value(live: true), round: 100)
        return node
    }

    private static func restart(_ machine: SimulatedMachine, _ simulator: Simulator) async throws -> TestNode {
        machine.crash()
        machine.restart()
        let node = try await TestNode.open(on: machine)
        let network = SimulatedNetwork(simulator)
        let peers = network.join(machine, as: node.node.id, address: "a:7332", handler: node.node)
        node.node.attach(LoopbackNetwork(own: node.node.id, handler: node.node, remote: peers))
        return node
    }

    private static func row(on node: TestNode) async throws -> RegisterReply {
        try await node.node.register(Self.register, .read)
    }

    /// Deletes a manifest and erases its tombstone, which raises the floor of its partition.
    private static func erase(_ key: RegisterKey, on node: TestNode) async throws {
        _ = await node.put(key, Self.tombstone, round: 50)
        let ballot = Ballot(round: 50, node: 0, incarnation: 1, sequence: 0)
        #expect(try await node.node.register(key, .erase(ballot)) == .erased)
    }

    @Test("One sync makes chunk and manifest survive a crash", arguments: 0..<20)
    func oneSync(seed: Int) throws {
        try Simulator.run(seed: UInt64(seed)) { simulator in
            let machine = simulator.machine("a")
            let node = try await Self.node(on: machine)
            let (disk, engine) = (machine.disk.syncCount, machine.engine.syncCount)
            #expect(await node.ask(Self.request).number == 1)
            #expect(await node.ask(Self.request).number == 1, "twice is once")
            #expect((machine.disk.syncCount, machine.engine.syncCount) == (disk + 1, engine))
            let again = try await Self.restart(machine, simulator)
            #expect(try await Self.row(on: again) == Self.created)
            #expect(try await again.node.missingChunks(among: [chunkName(0)]).isEmpty)
        }
    }

    @Test("A floor that is raised during the sync does not refuse the replay", arguments: 0..<20)
    func raisedFloor(seed: Int) throws {
        try Simulator.run(seed: UInt64(seed)) { simulator in
            let machine = simulator.machine("a")
            let node = try await Self.node(on: machine)
            machine.disk.adjust { $0.syncMicroseconds = 100_000...100_000 }
            async let reply = node.ask(Self.request)
            await machine.environment.time.sleep(for: .milliseconds(10))
            try await Self.erase(.manifest(manifest(1 + Limit.partitions)), on: node)
            #expect(await reply.number == 1)
            #expect(try await Self.row(on: Self.restart(machine, simulator)) == Self.created)
        }
    }

    @Test("A rebuilt index does not bring an erased manifest back")
    func erased() throws {
        try Simulator.run { simulator in
            let machine = simulator.machine("a")
            let node = try await Self.node(on: machine)
            #expect(await node.ask(Self.request).number == 1)
            try await Self.erase(Self.register, on: node)
            var damage = RowBatch()
            damage.put(.chunks, chunkName(0).encoded, [0])
            try await machine.engine.commit(damage, durable: true)
            let again = try await Self.restart(machine, simulator)
            while try await again.node.disks.store.scan(0) {}
            #expect(again.node.chunkStatistics.chunksRecovered == 1)
            #expect(try await Self.row(on: again) == .row(accepted: .zero, value: nil))
        }
    }

    @Test("A prevented creation is refused, and the chunk is stored")
    func prevented() throws {
        try Simulator.run { simulator in
            let node = try await Self.node(on: simulator.machine("a"))
            _ = await node.put(Self.register, Self.tombstone, round: 50)
            #expect(await node.ask(Self.request).number == 0)
            #expect(try await node.node.missingChunks(among: [chunkName(0)]).isEmpty)
        }
    }

    @Test("The manifest is durable although its chunk is refused", arguments: 0..<10)
    func refusedChunk(seed: Int) throws {
        try Simulator.run(seed: UInt64(seed)) { simulator in
            let machine = simulator.machine("a")
            let node = try await Self.node(on: machine)
            let damaged = try StoredChunk(header: chunk(20_000).header, blocks: chunk(20_000, seed: 2).blocks)
            let reply = await node.ask(.writeChunkAndManifest(chunkName(0), damaged, Self.first))
            #expect(reply.failureCode == .badRequest)
            #expect(try await Self.row(on: Self.restart(machine, simulator)) == Self.created)
        }
    }
}
