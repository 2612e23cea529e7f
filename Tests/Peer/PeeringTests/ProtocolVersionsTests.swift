import NIOCore
import Runtime
import StoreModel
import TestSupport
import Testing

@testable import Peering

@Suite(.sockets, .timeLimit(.minutes(1)))
struct ProtocolVersionsTests {
    private let context = RequestContext(id: 0x1A2B_3C4D_5E6F_7081)
    /// Replies with the request id that its node would log.
    private let handler = ClosureHandler { _, _ in
        let id = RequestContext.current.map { "\($0)" } ?? "none"
        return PeerMessage(kind: 64, epoch: 0, head: ByteBuffer(string: id))
    }

    @Test("Two nodes use the highest version that both support")
    func common() {
        let own = ProtocolVersions(2...4)
        let others: [ClosedRange<UInt8>] = [1...1, 1...2, 1...9, 3...3, 4...9, 5...9]
        #expect(others.map { own.common(with: ProtocolVersions($0)) } == [nil, 2, 4, 3, 4, nil])
    }

    @Test(
        "Requests reach a listener of an earlier or a later release, with their request id",
        arguments: [4...4, 4...7] as [ClosedRange<UInt8>]
    )
    func listeners(versions: ClosedRange<UInt8>) async throws {
        let pair = try await PeerPair(self.handler, server: { $0.versions = ProtocolVersions(versions) })
        let reply = try await RequestContext.$current.withValue(self.context) {
            try await pair.call(message("x"))
        }
        #expect(String(buffer: reply.head) == "1A2B3C4D5E6F7081")
        #expect(String(buffer: try await pair.call(message("x")).head) == "none")
        #expect(pair.log.lines == [])
        await pair.shutdown()
    }

    @Test("A node that was migrated from format 7 talks to no older release")
    func migrated() async throws {
        let pair = try await PeerPair(
            self.handler,
            server: { $0.refuseOlderReleases() },
            client: { $0.versions = ProtocolVersions(4...5) }
        )
        await #expect(throws: NetworkError.unreachable) { try await pair.call(message("x")) }
        await pair.shutdown()
    }

    @Test("Without a common version the listener refuses the connection and logs both ranges")
    func noCommonVersion() async throws {
        let pair = try await PeerPair(self.handler, client: { $0.versions = ProtocolVersions(7...9) })
        await #expect(throws: NetworkError.unreachable) { try await pair.call(message("x")) }
        let isLogged = try await eventually {
            pair.log.lines.contains { $0.contains("the peer supports 7 to 9, this node 4 to 6") }
        }
        #expect(isLogged)
        await pair.shutdown()
    }
}
