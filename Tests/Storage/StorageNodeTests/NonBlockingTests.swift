import PeerProtocol
import Placement
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing

/// Requests that a node answers on the caller's event loop, and those that it leaves to a task.
struct NonBlockingTests {
    private static func ballot(_ round: UInt64) -> Ballot {
        Ballot(round: round, node: 0, incarnation: 1, sequence: 0)
    }

    /// A node whose rows are all in memory, with the key "a" accepted in round 1.
    private static func run(_ body: @escaping @Sendable (TestNode) async throws -> Void) throws {
        try Simulator.run { simulator in
            let node = try await TestNode.alone(on: simulator.machine("a"))
            node.machine.engine.setMisses(permille: 0)
            _ = await node.put(key("a"), value(live: true))
            try await body(node)
        }
    }

    private static func reply(
        _ node: TestNode,
        _ request: RegisterRequest,
        _ text: String = "a",
        epoch: UInt64 = 1
    ) -> RegisterReply? {
        let message = PeerRequest.register(key(text), request).message(epoch: epoch)
        guard let answer = node.node.tryHandle(message, from: NodeID(high: 1, low: 1)),
            case .register(let reply)? = try? PeerReply(answer)
        else { return nil }
        return reply
    }

    @Test("Reads and prepares are answered from memory, and the promise refuses lower ballots")
    func answered() throws {
        try Self.run { node in
            let (first, live) = (Self.ballot(1), value(live: true))
            #expect(Self.reply(node, .read) == .row(accepted: first, value: live))
            #expect(Self.reply(node, .readIfChanged(first)) == .unchanged)
            #expect(Self.reply(node, .readIfChanged(first), epoch: 2) == nil)
            #expect(Self.reply(node, .readIfChanged(Self.ballot(9))) == Self.reply(node, .read))
            #expect(Self.reply(node, .readIfChanged(first), "b") == .row(accepted: .zero, value: nil))
            #expect(Self.reply(node, .read, "b") == .row(accepted: .zero, value: nil))
            let promise = Self.reply(node, .prepare(Self.ballot(9)))
            #expect(promise == .promised(accepted: first, value: live))
            let conflict = RegisterReply.conflict(newest: Self.ballot(9))
            #expect(Self.reply(node, .prepare(Self.ballot(8))) == conflict)
            let late = try await node.node.register(key("a"), .accept(Self.ballot(8), live, generation: 0))
            #expect(late == conflict)
        }
    }

    @Test("Writes, other layouts, and rows that are damaged or on disk are left to a task")
    func declined() throws {
        try Self.run { node in
            let accept = RegisterRequest.accept(Self.ballot(2), value(live: true), generation: 0)
            #expect(Self.reply(node, accept) == nil)
            #expect(Self.reply(node, .erase(Self.ballot(1))) == nil)
            #expect(Self.reply(node, .prepare(Self.ballot(1 << 40))) == nil, "Above the ceiling.")
            #expect(Self.reply(node, .read, epoch: 0) == nil)
            #expect(Self.reply(node, .read, epoch: 2) == nil)
            node.machine.engine.setMisses(permille: 1_000)
            #expect(Self.reply(node, .read) == nil)
            node.machine.engine.setMisses(permille: 0)
            #expect(Self.reply(node, .read) != nil)
            #expect(node.machine.engine.flipBitOfNewestRow())
            #expect(Self.reply(node, .read) == nil)
            #expect(Self.reply(node, .prepare(Self.ballot(9))) == nil)
        }
    }

    @Test("A prepare does not overtake an accept that is being written")
    func locked() throws {
        try Self.run { node in
            let environment = node.machine.environment
            environment.background.run { _ = await node.put(key("a"), value(live: true), round: 2) }
            // Less than the shortest sync.
            await environment.time.sleep(for: .microseconds(60))
            #expect(Self.reply(node, .prepare(Self.ballot(9))) == nil)
            await environment.time.sleep(for: .seconds(1))
            let promise = Self.reply(node, .prepare(Self.ballot(9)))
            #expect(promise == .promised(accepted: Self.ballot(2), value: value(live: true)))
        }
    }
}
