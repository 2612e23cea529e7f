import PeerProtocol
import Placement
import Register
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing

/// Direct access to the own node is a request like any other, without its encoding.
struct LocalStorageTests {
    @Test("Local requests return what messages return")
    func replies() throws {
        try Simulator.run { simulator in
            let node = try await TestNode.alone(on: simulator.machine("a"))
            let local: any LocalStorage = node.node
            _ = await node.put(key("a"), value(live: true, garbage: true))
            for number in 0..<3 {
                _ = await node.ask(.writeChunk(chunkName(number), chunk(1_000)))
            }
            let scan = ScanRequest(.garbage, after: nil, limit: 10)
            let page = try await local.scan(scan)
            #expect(page.rows.map(\.key) == [key("a")])
            #expect(await node.ask(.scan(scan)).page == page)
            guard case .row = try await local.register(key("a"), .read) else {
                return #expect(Bool(false), "no row")
            }
            #expect(try await local.digests(of: nil).count == PartitionID.all.count)
            #expect(try await local.chunkNames(after: chunkName(0)) == [chunkName(1), chunkName(2)])
            let names = [chunkName(2), chunkName(7)]
            #expect(try await local.missingChunks(among: names) == [chunkName(7)])
            #expect(try await local.deleteCopies(of: names) == 1)
            #expect(try await local.deleteChunks(of: manifest(), keeping: []) == 2)
            #expect(try await local.scrubChunks(ScrubRequest(bytes: 1)).isLast)
        }
    }

    @Test("Local requests are executed only under the node's layout")
    func epochs() throws {
        try Simulator.run { simulator in
            let young = try await TestNode.open(on: simulator.machine("a"))
            let scan = ScanRequest(.garbage, after: nil, limit: 10)
            await #expect(throws: PeerCallError.staleLayout) { try await young.node.scan(scan) }
            let node = try await TestNode.alone(on: simulator.machine("b"))
            let epoch = node.node.layouts.epoch
            for other in [epoch - 1, epoch + 1] {
                await #expect(throws: PeerCallError.staleLayout) {
                    try await node.node.register(key("a"), .read, under: other)
                }
            }
            #expect(try await node.node.register(key("a"), .read, under: epoch) != .corrupt)
        }
    }

    @Test("Local requests have the bounds of messages, and fail once the node is out of service")
    func failures() throws {
        try Simulator.run { simulator in
            let machine = simulator.machine("a")
            let node = try await TestNode.alone(on: machine)
            let names = (0...Limit.chunkNames).map { chunkName($0) }
            await #expect(throws: PeerCallError.invalid(.tooMany(count: names.count, limit: Limit.chunkNames))) {
                try await node.node.deleteCopies(of: names)
            }
            machine.engine.failNextSync()
            _ = await node.put(key("a"), value(live: true))
            do throws(PeerCallError) {
                _ = try await node.node.chunkNames(after: nil)
                Issue.record("The node is out of service.")
            } catch {
                guard case .failure(let failure) = error else {
                    return #expect(Bool(false), "\(error)")
                }
                #expect(failure.code == .outOfService)
            }
        }
    }
}
