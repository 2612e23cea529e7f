import NIOCore
import Runtime
import StoreModel
import TestSupport
import Testing

@testable import Peering

@Suite(.timeLimit(.minutes(1)))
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

    @Test("A nonce says what its node supports; that of release 0.1.0 says nothing and means 1")
    func nonce() {
        for versions in [ProtocolVersions(1...2), ProtocolVersions(3...200)] {
            let nonce = Handshake.freshNonce(announcing: versions)
            #expect(nonce.count == HandshakeHello.nonceBytes)
            #expect(ProtocolVersions(announcedIn: nonce) == versions)
        }
        let old = Handshake.freshNonce(announcing: .unannounced)
        #expect(old.count == HandshakeHello.nonceBytes)
        #expect(ProtocolVersions(announcedIn: old) == .unannounced)
        for invalid in [[0, 2], [3, 2]] as [[UInt8]] {
            let nonce = Array(old.prefix(24)) + Array("TRIVER".utf8) + invalid
            #expect(ProtocolVersions(announcedIn: nonce) == .unannounced)
        }
    }

    @Test("The handshake of version 2 is that of docs/protocol/frames.md, byte for byte")
    func documented() throws {
        let page = try DocumentedBytes(page: "docs/protocol/frames.md")
        let key = try #require(ClusterSecret(PeerPair.secret)).handshakeKey(cluster: "demo")
        func end(_ role: HandshakeRole, _ hello: String) throws -> Handshake {
            let hello = try page.bytes(hello)
            let node = NodeID(high: Self.number(hello[8..<16]), low: Self.number(hello[16..<24]))
            let nonce = Array(hello[24..<48]) + ProtocolVersions(1...2).announcement
            return Handshake(role: role, own: node, key: key, nonce: nonce)
        }
        var dialer = try end(.dialer, "dialer hello")
        var listener = try end(.listener, "listener hello")
        #expect(dialer.opening == (try page.bytes("dialer hello with versions")))
        var hello = ByteBuffer(bytes: dialer.opening)
        guard case .send(let answer) = try listener.receive(&hello) else { return }
        var received = ByteBuffer(bytes: answer)
        let proof = try dialer.receive(&received)
        #expect(proof == .send(try page.bytes("dialer proof with versions")))
        var sent = ByteBuffer(bytes: try page.bytes("dialer proof with versions"))
        guard case .finished(let peer, _) = try listener.receive(&sent) else { return }
        #expect(peer.version == 2)
    }

    private static func number(_ bytes: ArraySlice<UInt8>) -> UInt64 {
        bytes.reduce(0) { $0 << 8 | UInt64($1) }
    }

    @Test(
        "Requests reach a listener of any version, with the request id since version 2",
        arguments: [(1...1, "none"), (1...2, "1A2B3C4D5E6F7081"), (2...7, "1A2B3C4D5E6F7081")]
            as [(ClosedRange<UInt8>, String)]
    )
    func listeners(versions: ClosedRange<UInt8>, id: String) async throws {
        let pair = try await PeerPair(
            self.handler,
            server: { $0.versions = ProtocolVersions(versions) }
        )
        let reply = try await RequestContext.$current.withValue(self.context) {
            try await pair.call(message("x"))
        }
        #expect(String(buffer: reply.head) == id)
        #expect(String(buffer: try await pair.call(message("x")).head) == "none")
        #expect(pair.log.lines == [])
        await pair.shutdown()
    }

    @Test("A dialer of release 0.1.0 is served")
    func oldDialer() async throws {
        let pair = try await PeerPair(self.handler, client: { $0.versions = .unannounced })
        let reply = try await RequestContext.$current.withValue(self.context) {
            try await pair.call(message("x"))
        }
        #expect(String(buffer: reply.head) == "none")
        #expect(pair.log.lines == [])
        await pair.shutdown()
    }

    @Test("Without a common version the listener refuses the connection and logs both ranges")
    func noCommonVersion() async throws {
        let pair = try await PeerPair(
            self.handler,
            client: { $0.versions = ProtocolVersions(7...9) }
        )
        await #expect(throws: NetworkError.unreachable) { try await pair.call(message("x")) }
        let isLogged = try await eventually {
            pair.log.lines.contains { $0.contains("the peer supports 7 to 9, this node 1 to 3") }
        }
        #expect(isLogged)
        await pair.shutdown()
    }
}
