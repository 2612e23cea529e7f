import NIOCore
import NIOPosix
import Runtime
import StoreModel
import TestSupport
import Testing
import Wire

@testable import Peering

/// Credit that a sender has before its message begins, and the order in which messages are sent.
@Suite(.sockets, .timeLimit(.minutes(1)))
struct EarlyCreditTests {
    private static let standing = 2 << 20
    private static let long = ByteBuffer(repeating: 1, count: 1 << 20)

    private static func request(_ stream: UInt64, bytes: Int, replyCredit: Int = 0) -> OutgoingMessage {
        OutgoingMessage(
            .request,
            stream: stream,
            replyCredit: replyCredit,
            advance: bytes,
            message: 1,
            epoch: 1,
            head: ByteBuffer(),
            body: ByteBuffer(repeating: 1, count: bytes)
        )
    }

    /// Sends all of a request without waiting for credit.
    private static func send(_ request: OutgoingMessage, on raw: RawPeer) async throws {
        var request = request
        var bytes = ByteBuffer()
        while !request.isDone {
            for buffer in request.nextFrame() { bytes.writeImmutableBuffer(buffer) }
        }
        try await raw.send(bytes)
    }

    @Test("A reply within the credit of its request is sent without a credit frame")
    func replyCredit() async throws {
        let pair = try await PeerPair(ReplyCounter(body: Self.long))
        let raw = try await RawPeer.connect(to: pair.server.address, group: pair.group)
        try await raw.authenticate()
        try await Self.send(Self.request(1, bytes: 0, replyCredit: 1 << 20), on: raw)
        #expect(try await raw.receive(1 << 20).readableBytes >= 1 << 20)
        await raw.close()
        await pair.shutdown()
    }

    @Test("A call reserves the memory of its reply before the reply begins")
    func reservation() async throws {
        let isReleased = Flag()
        let pair = try await PeerPair(
            ClosureHandler { _, _ in
                _ = try? await eventually { isReleased.isSet }
                return message("", body: Self.long)
            }
        )
        var request = message("x")
        request.expectedReplyBytes = 1 << 20
        async let reply = { [request] in try await pair.call(request) }()
        let budget = pair.network.budget
        #expect(try await eventually { budget.left == budget.total - (1 << 20) })
        await budget.take(budget.left)
        isReleased.set()
        #expect(try await reply.body == Self.long)
        #expect(budget.left == 1 << 20)
        await pair.shutdown()
    }

    @Test("A listener takes content up to the standing credit, and executes it only with memory")
    func standingCredit() async throws {
        let handler = ReplyCounter(body: ByteBuffer())
        let pair = try await PeerPair(handler)
        let raw = try await RawPeer.connect(to: pair.server.address, group: pair.group)
        try await raw.authenticate()
        try await Self.send(Self.request(1, bytes: 200_000), on: raw)
        let grant = ControlFrame.standingCredit(bytes: Self.standing).encoded
        #expect(try await raw.receive(grant.readableBytes).getSlice(at: 0, length: grant.readableBytes) == grant)
        let budget = pair.server.budget
        let rest = budget.total - Self.standing
        await budget.take(rest)

        try await Self.send(Self.request(2, bytes: FrameLimit.windowBytes + Self.standing), on: raw)
        try await Self.send(Self.request(3, bytes: 0), on: raw)
        #expect(try await eventually { handler.count == 2 })
        budget.release(rest)
        #expect(try await eventually { handler.count == 3 })

        await budget.take(rest)
        try await Self.send(Self.request(4, bytes: FrameLimit.windowBytes + Self.standing + 1), on: raw)
        #expect(try await eventually { raw.isClosed })
        #expect(pair.log.lines.first?.contains("tooMuchData") == true && handler.count == 3)
        budget.release(rest)
        #expect(try await eventually { budget.left == budget.total })
        await pair.shutdown()
    }

    @Test(
        "Calls of any lengths, some abandoned, leave no credit behind; also with release 0.2.0",
        arguments: [4, 5] as [UInt8],
        [4, 5] as [UInt8]
    )
    func mixed(listener: UInt8, dialer: UInt8) async throws {
        let pair = try await PeerPair {
            $0.versions = ProtocolVersions(4...listener)
            $0.requestBytes = 16 << 20
        } client: {
            $0.versions = ProtocolVersions(4...dialer)
            $0.replyBytes = 16 << 20
            $0.standingCreditIdle = .zero
            $0.pingInterval = .milliseconds(20)
            $0.deadAfter = .seconds(9)
        }
        await withDiscardingTaskGroup { group in
            for seed in UInt64(1)...16 {
                group.addTask {
                    var random = SplitMix64(seed: seed)
                    for turn in 0..<6 {
                        var request = message("x", body: random.bytes(Int(random.next() % (3 << 20))))
                        request.expectedReplyBytes = Int(random.next() % (3 << 20))
                        let isAbandoned = turn.isMultiple(of: 2)
                        let reply = try? await pair.call(
                            request,
                            within: isAbandoned ? .milliseconds(seed) : .seconds(40)
                        )
                        #expect(reply?.body == request.body || reply == nil && isAbandoned)
                    }
                }
            }
        }
        #expect(try await eventually { pair.server.budget.left == pair.server.budget.total })
        #expect(try await eventually { pair.network.budget.left == pair.network.budget.total })
        #expect(pair.log.lines == [])
        await pair.shutdown()
    }

    @Test("Messages of one size are sent one after another, and shorter ones pass them")
    func order() {
        var outbox = Outbox()
        for (stream, frames) in zip(UInt64(1)..., [8, 8, 8, 2, 0]) {
            outbox.add(Self.request(stream, bytes: frames * FrameLimit.windowBytes))
        }
        var ends: [UInt64: Int] = [:]
        var frames = 0
        while let (_, finished) = outbox.next() {
            frames += 1
            if let finished { ends[finished] = frames }
        }
        #expect(ends == [5: 5, 4: 9, 1: 15, 2: 23, 3: 31])
    }
}
