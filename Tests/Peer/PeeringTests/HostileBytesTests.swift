import NIOCore
import Runtime
import StoreModel
import Synchronization
import TestSupport
import Testing
import Wire

@testable import Peering

/// Invalid bytes on the peer port close the connection and log one line, and have no other effect.
@Suite(.sockets, .timeLimit(.minutes(1)))
struct HostileBytesTests {
    /// Sends bytes to a fresh server, and states what must follow.
    private func expectRefusal(
        of bytes: ByteBuffer,
        authenticated: Bool = false,
        logged text: String,
        thenClose: Bool = false,
        hasShortHandshakeTimeout: Bool = false,
        adjust: (inout PeeringSettings) -> Void = { _ in }
    ) async throws {
        let calls = Flag()
        let handler = ClosureHandler { request, _ in
            calls.set()
            return request
        }
        let pair = try await PeerPair(handler, server: adjust)
        let raw = try await RawPeer.connect(to: pair.server.address, group: pair.group)
        if authenticated { try await raw.authenticate() }
        try await raw.send(bytes)
        if thenClose { await raw.close() }
        #expect(try await eventually { raw.isClosed && !pair.log.lines.isEmpty })
        #expect(pair.log.lines.count == 1)
        #expect(pair.log.lines.first?.contains(text) == true, "\(pair.log.lines)")
        #expect(!calls.isSet)
        #expect(try await eventually { pair.server.budget.left == pair.server.budget.total })
        if hasShortHandshakeTimeout {
            // On a busy machine that timeout may also end the handshake of another node.
            #expect(try await eventually { (try? await pair.call(message("x"))) != nil })
        }
        // Other nodes are served.
        #expect(try await pair.call(message("x")).kind == 1)
        await pair.shutdown()
    }

    @Test("Random bytes instead of a handshake are refused", arguments: UInt64(0)..<16)
    func randomBytes(seed: UInt64) async throws {
        var random = SplitMix64(seed: seed)
        let bytes = random.bytes(HandshakeHello.byteCount + Int(seed) * 37)
        try await self.expectRefusal(of: bytes, logged: seed == 0 ? "not a Triolet node" : "unexpected bytes")
    }

    @Test("A handshake cut short by its sender is refused", arguments: [1, 4, 20, 55])
    func truncated(count: Int) async throws {
        let hello = HandshakeHello(role: .dialer, node: PeerPair.clientNode, nonce: Handshake.freshNonce())
        try await self.expectRefusal(
            of: ByteBuffer(bytes: hello.encoded.prefix(count)),
            logged: "closed by the peer after \(count) bytes",
            thenClose: true
        )
    }

    @Test("A connection that stops in the middle of the handshake is closed after the timeout")
    func handshakeTimeout() async throws {
        try await self.expectRefusal(
            of: ByteBuffer(bytes: [0x54, 0x52]),
            logged: "not finished in time",
            hasShortHandshakeTimeout: true
        ) {
            $0.handshakeTimeout = .seconds(1)
        }
    }

    @Test("Many connections that never send their part of the handshake lock no node out")
    func silentConnections() async throws {
        let pair = try await PeerPair(server: {
            $0.handshakesMax = 8
            $0.handshakeTimeout = .seconds(600)
        })
        var silent: [RawPeer] = []
        for _ in 0..<40 {
            silent.append(try await RawPeer.connect(to: pair.server.address, group: pair.group))
        }
        #expect(try await pair.call(message("x")).kind == 2)
        #expect(try await eventually { silent.count(where: { !$0.isClosed }) < 8 })
        for peer in silent { await peer.close() }
        await pair.shutdown()
    }

    @Test("A peer with another secret, or of another cluster, is refused")
    func wrongSecret() async throws {
        for (secret, cluster) in [("another secret of length", ""), (PeerPair.secret, "other")] {
            let pair = try await PeerPair()
            let network = PeerNetwork(
                try PeerPair.settings(PeerPair.clientNode, secret: secret) {
                    $0.cluster = cluster
                },
                group: pair.group,
                logger: LogRecorder().logger
            ) { _ in nil }
            await #expect(throws: NetworkError.unreachable) {
                try await network.connect(to: pair.server.address.description)
            }
            #expect(try await eventually { !pair.log.lines.isEmpty })
            #expect(pair.log.lines.count == 1)
            #expect(pair.log.lines.first?.contains("wrong cluster secret") == true)
            #expect(pair.server.channels.isEmpty)
            await network.shutdown()
            await pair.shutdown()
        }
    }

    @Test("A listener that does not know the secret learns nothing and gets no request")
    func impostor() async throws {
        let pair = try await PeerPair()
        let impostor = try await PeerServer.start(
            try PeerPair.settings(PeerPair.serverNode, secret: "some other secret"),
            group: pair.group,
            handler: echo,
            logger: LogRecorder().logger
        )
        await #expect(throws: NetworkError.unreachable) {
            try await pair.network.connect(to: impostor.address.description)
        }
        await impostor.shutdown(within: .milliseconds(10))
        await pair.shutdown()
    }

    @Test("Random bytes after the handshake are refused", arguments: UInt64(0)..<8)
    func randomFrames(seed: UInt64) async throws {
        var random = SplitMix64(seed: seed)
        try await self.expectRefusal(of: random.bytes(24 + Int(seed) * 1_000), authenticated: true, logged: "badMagic")
    }

    @Test("A frame whose bytes were changed on the way is refused", arguments: UInt64(0)..<32)
    func damagedFrame(seed: UInt64) async throws {
        var random = SplitMix64(seed: seed)
        var request = OutgoingMessage(
            .request,
            stream: 1,
            message: 1,
            epoch: 1,
            head: random.bytes(200),
            body: ByteBuffer()
        )
        var bytes = ByteBuffer()
        for part in request.nextFrame() { bytes.writeImmutableBuffer(part) }
        // Not the length: a longer one only makes the server wait for more.
        let index = [0, 4, 5, 6, 7, 8, 15, 20, 23, 24, 30, 100].randomElement(using: &random) ?? 0
        let byte = bytes.getInteger(at: index, as: UInt8.self) ?? 0
        bytes.setInteger(byte ^ (1 << UInt8.random(in: 0..<8, using: &random)), at: index)
        try await self.expectRefusal(of: bytes, authenticated: true, logged: "peer connection closed")
    }

    @Test("A request that announces too many bytes is refused before memory is allocated for it")
    func lengthLie() async throws {
        for (head, body) in [(UInt32.max, UInt32(0)), (0, .max), (9 << 20, 1)] {
            var payload = ByteBuffer()
            payload.writeMultipleIntegers(UInt8(1), UInt64(1), head, body)
            var bytes = ByteBuffer()
            FrameHeader.encode(.request, stream: 1, payload: payload, into: &bytes)
            bytes.writeImmutableBuffer(payload)
            try await self.expectRefusal(of: bytes, authenticated: true, logged: "TooLong")
        }
    }

    @Test("Content beyond the window is refused until credit was given")
    func noCredit() async throws {
        // The budget is taken, so no credit comes.
        let pair = try await PeerPair()
        await pair.server.budget.take(pair.server.budget.total)
        let raw = try await RawPeer.connect(to: pair.server.address, group: pair.group)
        try await raw.authenticate()
        var payload = ByteBuffer()
        MessagePrefix(kind: 1, epoch: 1, headBytes: 0, bodyBytes: 1 << 20).encode(into: &payload)
        var bytes = ByteBuffer()
        FrameHeader.encode(.request, stream: 1, payload: payload, into: &bytes)
        bytes.writeImmutableBuffer(payload)
        let data = ByteBuffer(repeating: 0, count: FrameLimit.windowBytes + 1)
        FrameHeader.encode(.data, stream: 1, payload: data, into: &bytes)
        bytes.writeImmutableBuffer(data)
        try await raw.send(bytes)
        #expect(try await eventually { raw.isClosed })
        #expect(pair.log.lines.first?.contains("tooMuchData") == true)
        pair.server.budget.release(pair.server.budget.total)
        #expect(try await eventually { pair.server.budget.left == pair.server.budget.total })
        await pair.shutdown()
    }

    @Test("Too many streams, a number used twice, or credit for nothing end the connection")
    func protocolBreaks() async throws {
        func request(_ stream: UInt64) -> ByteBuffer {
            var payload = ByteBuffer()
            MessagePrefix(kind: 1, epoch: 1, headBytes: 0, bodyBytes: 10).encode(into: &payload)
            var bytes = ByteBuffer()
            FrameHeader.encode(.request, stream: stream, payload: payload, into: &bytes)
            bytes.writeImmutableBuffer(payload)
            return bytes
        }
        var many = ByteBuffer()
        for stream in 1...5 { many.writeImmutableBuffer(request(UInt64(stream))) }
        try await self.expectRefusal(of: many, authenticated: true, logged: "tooManyStreams") {
            $0.streamsPerConnection = 4
        }
        var twice = request(2)
        twice.writeImmutableBuffer(request(2))
        try await self.expectRefusal(of: twice, authenticated: true, logged: "streamInUse")
        let cases: [(ByteBuffer, String)] = [(ControlFrame.credit(stream: 9, bytes: 1).encoded, "unknownStream")]
        for (bytes, text) in cases {
            try await self.expectRefusal(of: bytes, authenticated: true, logged: text)
        }
    }
}
