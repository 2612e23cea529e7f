import NIOCore
import NIOHTTP1
import NIOPosix
import OutgoingHTTP
import Synchronization

/// The raw response of another server, through a socket and async-http-client.
///
/// The first byte selects the request, and the second one the cuts of the response.
enum ResponseTarget {
    /// A request ends with a final status or an ``HTTPFailure``, and invents no bytes.
    static func check(_ bytes: [UInt8]) async throws {
        var input = FuzzInput(bytes)
        let choice = input.byte()
        let cuts = input.byte()
        try await ScriptedServer.answering(Cuts.pieces(input.bytes, cuts)) { endpoint, path in
            var endpoint = endpoint
            endpoint.reusesConnections = choice & 8 != 0
            do {
                let (status, count) = try await Self.request(choice % 8, to: endpoint, path: path)
                try require((200...999).contains(status), "the status \(status) is not final")
                try require(endpoint.reusesConnections || count <= bytes.count, "the body is too long")
            } catch is HTTPFailure {}
        }
    }

    private static func request(
        _ kind: UInt8,
        to endpoint: HTTPEndpoint,
        path: String
    ) async throws -> (status: UInt, bodyBytes: Int) {
        let short = ByteBuffer(string: "content")
        let (method, body): (HTTPMethod, HTTPEndpoint.Body?)
        switch kind {
        case 0:
            return (try await endpoint.post(short, to: path, headers: [:], within: .seconds(60)), 0)
        case 1: (method, body) = (.HEAD, nil)
        case 2: (method, body) = (.PUT, .whole(short))
        case 3: (method, body) = (.PUT, StreamedBody(parts: 4).body)
        default: (method, body) = (.GET, nil)
        }
        return try await endpoint.send(method, path, body: body) { head, body in
            var count = 0
            // One kind of request drops its response unread.
            while kind != 4, let part = try await body.next() { count += part.readableBytes }
            return (head.status.code, count)
        }
    }
}

/// The body of an upload, in parts of 128 KiB.
final class StreamedBody: Sendable {
    private static let part = ByteBuffer(repeating: 0, count: 128 << 10)
    private let left: Atomic<Int>

    init(parts: Int) { self.left = Atomic(parts) }

    var body: HTTPEndpoint.Body {
        .stream(bytes: UInt64(self.left.load(ordering: .relaxed) * Self.part.readableBytes)) {
            self.left.subtract(1, ordering: .relaxed).newValue >= 0 ? Self.part : nil
        }
    }
}

/// A server that answers the first bytes of a connection with given ones, and then ends its side.
final class ScriptedServer: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private static let scripts = Mutex<(count: Int, byPath: [String: [[UInt8]]])>((0, [:]))
    private static let listener = ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton).childChannelOption(
        .tcpOption(.tcp_nodelay),
        value: 1
    ).childChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
            try channel.pipeline.syncOperations.addHandler(ScriptedServer())
        }
    }.bind(host: "127.0.0.1", port: 0)

    private var hasAnswered = false

    /// Runs `request` with an endpoint and a path whose response consists of these pieces.
    static func answering<Value>(
        _ pieces: [[UInt8]],
        _ request: (HTTPEndpoint, String) async throws -> Value
    ) async throws -> Value {
        let path = Self.scripts.withLock { scripts in
            scripts.count += 1
            scripts.byPath["/\(scripts.count)"] = pieces
            return "/\(scripts.count)"
        }
        defer { Self.scripts.withLock { $0.byPath[path] = nil } }
        let port = try await Self.listener.get().localAddress?.port ?? 0
        return try await request(HTTPEndpoint(HTTPOrigin(host: "127.0.0.1", port: port)), path)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !self.hasAnswered else { return }
        self.hasAnswered = true
        let words = Self.unwrapInboundIn(data).readableBytesView.prefix(40).split(separator: 0x20)
        let path = words.dropFirst().first.map { String(decoding: $0, as: UTF8.self) } ?? ""
        Self.send(Self.scripts.withLock { $0.byPath[path] ?? [] }[...], on: context.channel)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    private static func send(_ pieces: ArraySlice<[UInt8]>, on channel: any Channel) {
        guard let first = pieces.first else { return channel.close(mode: .output, promise: nil) }
        channel.writeAndFlush(ByteBuffer(bytes: first)).whenSuccess {
            // The pause lets the client read each piece alone.
            channel.eventLoop.scheduleTask(in: .microseconds(20)) {
                Self.send(pieces.dropFirst(), on: channel)
            }
        }
    }
}
