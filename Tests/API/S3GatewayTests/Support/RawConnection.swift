import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL

/// A response as received.
struct RawResponse {
    var status = 0
    var headers = HTTPHeaders()
    var body: [UInt8] = []
    var isChunked = false
    /// False if the connection closed within a chunked body.
    var isWhole = true

    var text: String { String(decoding: self.body, as: UTF8.self) }

    /// The text of the first element with this name, still escaped.
    func element(_ name: String) -> String? {
        guard let start = self.text.firstRange(of: "<\(name)>")?.upperBound,
            let end = self.text[start...].firstRange(of: "</\(name)>")?.lowerBound
        else { return nil }
        return String(self.text[start..<end])
    }

    /// The texts of all elements with this name, still escaped.
    func elements(_ name: String) -> [String] {
        self.text.components(after: "<\(name)>", before: "</\(name)>")
    }

    var code: String? { self.element("Code") }

    func header(_ name: String) -> String? { self.headers.first(name: name) }
}

extension String {
    fileprivate func components(after start: String, before end: String) -> [String] {
        var rest = self[...]
        var found: [String] = []
        while let from = rest.firstRange(of: start)?.upperBound, let to = rest[from...].firstRange(of: end) {
            found.append(String(rest[from..<to.lowerBound]))
            rest = rest[to.upperBound...]
        }
        return found
    }
}

struct ConnectionClosed: Error {}

/// Client that sends exactly the given bytes.
final class RawConnection {
    private var inbound: NIOAsyncChannelInboundStream<ByteBuffer>.AsyncIterator
    private let outbound: NIOAsyncChannelOutboundWriter<ByteBuffer>
    private var received = ByteBuffer()

    private init(
        _ inbound: NIOAsyncChannelInboundStream<ByteBuffer>,
        _ outbound: NIOAsyncChannelOutboundWriter<ByteBuffer>
    ) {
        self.inbound = inbound.makeAsyncIterator()
        self.outbound = outbound
    }

    static func with<Value: Sendable>(
        port: Int,
        from address: String = "127.0.0.1",
        tls: TestCertificate? = nil,
        _ body: (RawConnection) async throws -> Value
    ) async throws -> Value {
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton).bind(
            to: SocketAddress(ipAddress: address, port: 0)
        ).connect(host: "127.0.0.1", port: port) { channel in
            channel.eventLoop.makeCompletedFuture {
                if let tls {
                    let handler = try NIOSSLClientHandler(
                        context: NIOSSLContext(configuration: tls.client),
                        serverHostname: nil
                    )
                    try channel.pipeline.syncOperations.addHandler(handler)
                }
                return try NIOAsyncChannel<ByteBuffer, ByteBuffer>(wrappingChannelSynchronously: channel)
            }
        }
        return try await channel.executeThenClose { inbound, outbound in
            try await body(RawConnection(inbound, outbound))
        }
    }

    /// A connection on which nothing is sent.
    static func silent(port: Int) async throws -> any Channel {
        try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton).connect(host: "127.0.0.1", port: port)
            .get()
    }

    /// Sends bytes concurrently with other work.
    var sender: NIOAsyncChannelOutboundWriter<ByteBuffer> { self.outbound }

    func send(_ text: String) async throws { try await self.send(Array(text.utf8)) }

    func send(_ bytes: [UInt8]) async throws {
        try await self.outbound.write(ByteBuffer(bytes: bytes))
    }

    /// Reads one response, possibly 100 Continue.
    func response(toHead: Bool = false) async throws -> RawResponse {
        var response = RawResponse()
        let first = try await self.line().split(separator: " ")
        response.status = Int(first.dropFirst().first ?? "") ?? 0
        while true {
            let line = try await self.line()
            if line.isEmpty { break }
            let pair = line.split(separator: ":", maxSplits: 1)
            response.headers.add(name: String(pair[0]), value: String(pair[1].dropFirst()))
        }
        if toHead || response.status == 100 || response.status == 204 || response.status == 304 {
            return response
        }
        if response.header("transfer-encoding") == "chunked" {
            response.isChunked = true
            response.isWhole = await self.readChunks(into: &response.body)
        } else if let count = response.header("content-length").flatMap(Int.init) {
            response.body = try await self.bytes(count)
        }
        return response
    }

    /// - Returns: whether the last chunk has arrived.
    private func readChunks(into body: inout [UInt8]) async -> Bool {
        do {
            while let count = Int(try await self.line(), radix: 16) {
                body += try await self.bytes(count)
                _ = try await self.line()
                if count == 0 { return true }
            }
        } catch {
            // The connection has closed.
        }
        return false
    }

    /// Whether the server has closed its side, after sending nothing more.
    func isClosed() async -> Bool {
        do {
            while self.received.readableBytes == 0 { try await self.more() }
            return false
        } catch {
            return true
        }
    }

    private func line() async throws -> String {
        while true {
            let view = self.received.readableBytesView
            if let end = view.firstIndex(of: 0x0A) {
                let count = end - view.startIndex + 1
                let line = self.received.readString(length: count) ?? ""
                return String(line.filter { $0 != "\r" && $0 != "\n" && $0 != "\r\n" })
            }
            try await self.more()
        }
    }

    private func bytes(_ count: Int) async throws -> [UInt8] {
        while self.received.readableBytes < count { try await self.more() }
        return self.received.readBytes(length: count) ?? []
    }

    private func more() async throws {
        guard var buffer = try await self.inbound.next(isolation: #isolation) else { throw ConnectionClosed() }
        self.received.writeBuffer(&buffer)
    }
}
