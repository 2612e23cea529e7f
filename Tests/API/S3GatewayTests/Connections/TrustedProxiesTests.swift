import HTTPServer
import Logging
import NIOCore
import NIOHTTP1
import Platform
import S3Gateway
import TestSupport
import Testing

/// The client's address behind load balancers.
@Suite(.sockets, .timeLimit(.minutes(2)))
struct TrustedProxiesTests {
    private static let proxy = "127.0.0.2"

    private static func proxies(_ header: TrustedProxies.Header) -> TrustedProxies {
        TrustedProxies([Self.proxy, "10.0.0.0/8"].compactMap(AddressRange.init), header: header)
    }

    @Test(
        "The client is the last entry of X-Forwarded-For that is no trusted proxy",
        arguments: [
            (["192.0.2.7"], "192.0.2.7"),
            (["198.51.100.1, 192.0.2.7"], "192.0.2.7"),
            (["198.51.100.1", "192.0.2.7 ,\t10.0.0.1", "10.0.0.2"], "192.0.2.7"),
            (["10.0.0.1, 10.0.0.2"], "10.0.0.1"),
            (["192.0.2.7:4711"], "192.0.2.7:4711"),
            (["2001:db8::7"], "2001:db8::7"),
            (["[2001:db8::7]:4711"], "[2001:db8::7]:4711"),
            (["192.0.2.7, ::ffff:10.0.0.1"], "192.0.2.7"),
            (["\"open, 192.0.2.7"], "192.0.2.7"),
            (["198.51.100.1, unknown"], "unknown"),
            (["198.51.100.1,"], "unknown"),
            (["192.0.2.0/24"], "unknown"),
            (["localhost"], "unknown"),
            (["192.0.2.7"] + Array(repeating: "10.0.0.1", count: 15), "192.0.2.7"),
            (["192.0.2.7"] + Array(repeating: "10.0.0.1", count: 16), "unknown"),
            ([], nil),
        ] as [([String], String?)]
    )
    func xForwardedFor(values: [String], client: String?) {
        let headers = HTTPHeaders(values.map { ("X-Forwarded-For", $0) })
        #expect(Self.proxies(.xForwardedFor).client(in: headers)?.text == client)
    }

    @Test(
        "So it is in Forwarded, whose quoted strings may contain separators",
        arguments: [
            ("for=192.0.2.7", "192.0.2.7"),
            ("proto=https;For=\"[2001:db8::7]:4711\";by=10.0.0.1", "[2001:db8::7]:4711"),
            ("for=198.51.100.1, for=\"192.0.2.7:_port\", for=10.0.0.1", "192.0.2.7"),
            ("for=192.0.2.7;host=\"a,for=198.51.100.1;b\"", "192.0.2.7"),
            (#"for=192.0.2.7;host="a\",for=198.51.100.1;b=\\""#, "192.0.2.7"),
            ("for=198.51.100.1;host=\"open, for=192.0.2.7", "192.0.2.7"),
            ("for=192.0.2.7;for=198.51.100.1", "unknown"),
            ("for=198.51.100.1, proto=https", "unknown"),
            ("for=_hidden", "unknown"),
        ]
    )
    func forwarded(value: String, client: String) {
        #expect(Self.proxies(.forwarded).client(in: ["Forwarded": value])?.text == client)
    }

    // MARK: PROXY protocol

    private static let line = "PROXY TCP4 192.0.2.7 192.0.2.1 4711 7330\r\n"

    private static func binary(_ command: UInt8, _ family: UInt8, _ body: [UInt8]) -> [UInt8] {
        Array("\r\n\r\n\0\r\nQUIT\n".utf8) + [command, family, 0, UInt8(body.count)] + body
    }

    private static func client(_ address: String) throws -> ProxyHeader {
        .client(try SocketAddress(ipAddress: address, port: 4_711))
    }

    @Test("A PROXY header is read once it is complete, and nothing behind it")
    func headers() throws {
        let ports: [UInt8] = [0x12, 0x67, 0x1C, 0xA2]
        let four = [192, 0, 2, 7, 192, 0, 2, 1] + ports
        let six: [UInt8] = [0x20, 0x01, 0x0D, 0xB8] + Array(repeating: 0, count: 11) + [7]
        let examples: [([UInt8], ProxyHeader)] = [
            (Array(Self.line.utf8), try Self.client("192.0.2.7")),
            (Array("PROXY TCP6 2001:db8::7 ::1 4711 1\r\n".utf8), try Self.client("2001:db8::7")),
            (Array("PROXY UNKNOWN\r\n".utf8), .client(nil)),
            (Self.binary(0x21, 0x11, four), try Self.client("192.0.2.7")),
            (Self.binary(0x21, 0x11, four + [4, 0, 1, 0]), try Self.client("192.0.2.7")),
            (Self.binary(0x21, 0x21, six + six + ports), try Self.client("2001:db8::7")),
            (Self.binary(0x21, 0x00, []), .client(nil)),
            (Self.binary(0x20, 0x11, four), .local),
        ]
        for (bytes, header) in examples {
            for count in 0..<bytes.count {
                var part = ByteBuffer(bytes: bytes.prefix(count))
                #expect(try ProxyHeader.read(from: &part) == nil)
                #expect(part.readableBytes == count)
            }
            var whole = ByteBuffer(bytes: bytes + "GET".utf8)
            #expect(try ProxyHeader.read(from: &whole) == header)
            #expect(String(buffer: whole) == "GET")
        }
    }

    @Test(
        "Other bytes are refused",
        arguments: [
            "GET", "PROXY \n", "PROXY TCP4 192.0.2.7 192.0.2.1 4711 7330\n", "PROXY TCP4 ::1 ::1 1 1\r\n",
            "PROXY TCP4 localhost 192.0.2.1 1 1\r\n", "PROXY TCP4 192.0.2.7 192.0.2.1 65536 1\r\n",
            "PROXY TCP4 192.0.2.7 192.0.2.1 1\r\n", "PROXY UNKNOWN " + String(repeating: "x", count: 93),
        ].map { Array($0.utf8) } + [Self.binary(0x31, 0x11, []), Self.binary(0x21, 0x11, [192, 0, 2, 7])]
    )
    func invalidHeaders(bytes: [UInt8]) {
        var buffer = ByteBuffer(bytes: bytes)
        #expect(throws: ProxyHeader.Invalid.self) { try ProxyHeader.read(from: &buffer) }
    }

    // MARK: Over sockets

    /// Runs `body` with a server whose object only 192.0.2.7 may read without a signature.
    private static func run(_ header: TrustedProxies.Header, _ body: (TestServer) async throws -> Void) async throws {
        var settings = S3Settings()
        settings.proxies = Self.proxies(header)
        settings.limits.connectionsPerClient = 2
        try await TestServer.run(settings) { server in
            let policy = """
                {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*", \
                "Action": "s3:GetObject", "Resource": "arn:aws:s3:::src/*", \
                "Condition": {"IpAddress": {"aws:SourceIp": "192.0.2.7"}}}]}
                """
            let put = try await server.send("PUT", "/src?policy", body: Array(policy.utf8))
            #expect(put.status == 204)
            try await body(server)
        }
    }

    /// A request that names its client in one way.
    private static func request(_ header: TrustedProxies.Header, _ client: String) -> String {
        let head = "GET /src/o HTTP/1.1\r\nHost: localhost\r\n"
        return switch header {
        case .xForwardedFor: head + "X-Forwarded-For: \(client):4711\r\n\r\n"
        case .forwarded: head + "Forwarded: for=\"\(client):4711\"\r\n\r\n"
        case .proxyProtocol: "PROXY TCP4 \(client) 192.0.2.1 4711 7330\r\n" + head + "\r\n"
        }
    }

    private static func status(
        of request: String,
        from address: String = Self.proxy,
        _ server: TestServer
    ) async throws -> Int {
        try await RawConnection.with(port: server.port, from: address) { connection in
            try await connection.send(request)
            return try await connection.response().status
        }
    }

    @Test(
        "Policies and the log see the client, if a trusted proxy names it in the configured way",
        arguments: TrustedProxies.Header.allCases
    )
    func policy(header: TrustedProxies.Header) async throws {
        try await Self.run(header) { server in
            let request = Self.request(header, "192.0.2.7")
            #expect(try await Self.status(of: request, server) == 200)
            let lines = try await server.lines.lines(of: "GetObject")
            #expect(lines.map { $0["remote"]?.description } == ["192.0.2.7:4711"])
            #expect(try await Self.status(of: Self.request(header, "192.0.2.8"), server) == 403)

            let refusal = header == .proxyProtocol ? 400 : 403
            #expect(try await Self.status(of: request, from: "127.0.0.3", server) == refusal)
            for other in TrustedProxies.Header.allCases where other != header {
                let status = try await Self.status(of: Self.request(other, "192.0.2.7"), server)
                #expect(status == (other == .proxyProtocol ? 400 : refusal))
            }
        }
    }

    /// Opens one connection of the proxy for each client, and returns which ones are still served afterwards.
    private static func survivors(
        _ clients: ArraySlice<String>,
        _ header: TrustedProxies.Header,
        _ server: TestServer
    ) async throws -> [Bool] {
        guard let client = clients.first else { return [] }
        return try await RawConnection.with(port: server.port, from: Self.proxy) { connection in
            try await connection.send(Self.request(header, client))
            _ = try await connection.response()
            let later = try await Self.survivors(clients.dropFirst(), header, server)
            try? await connection.send(Self.request(.xForwardedFor, client))
            return [(try? await connection.response()) != nil] + later
        }
    }

    @Test("The connection limit of an address applies to clients, and not to their proxy")
    func connections() async throws {
        let clients = ["192.0.2.1", "192.0.2.7", "192.0.2.7", "192.0.2.2", "192.0.2.7"]
        try await Self.run(.xForwardedFor) { server in
            let survivors = try await Self.survivors(clients[...], .xForwardedFor, server)
            #expect(survivors == [true, true, true, true, true])
        }
        try await Self.run(.proxyProtocol) { server in
            let survivors = try await Self.survivors(clients[...], .proxyProtocol, server)
            let closed = zip(clients, survivors).filter { !$0.1 }.map(\.0)
            #expect(closed == ["192.0.2.7"])
        }
    }

    @Test("A PROXY header may arrive in pieces, and names the client of all requests")
    func pieces() async throws {
        try await Self.run(.proxyProtocol) { server in
            try await RawConnection.with(port: server.port, from: Self.proxy) { connection in
                for byte in Self.line.utf8 {
                    try await connection.send([byte])
                    try await Task.sleep(for: .milliseconds(1))
                }
                for _ in 0..<2 {
                    try await connection.send(Self.request(.xForwardedFor, "192.0.2.8"))
                    #expect(try await connection.response().body == TestServer.hello)
                }
            }
        }
    }
}
