import NIOCore
import NIOPosix
import NIOSSL
import PeerCertificates
import Runtime
import StoreModel
import Synchronization
import TestSupport
import Testing

@testable import Peering

/// Encryption between nodes, over loopback sockets.
@Suite(.sockets)
struct PeerTLSTests {
    enum Mode: CaseIterable {
        case off, preferred, required

        var tls: PeerTLS? { self == .off ? nil : try? PeerTLS(isRequired: self == .required) }
    }

    @Test("Two nodes talk unless one requires TLS and the other has it off", arguments: Mode.allCases, Mode.allCases)
    func modes(dialer: Mode, listener: Mode) async throws {
        let pair = try await PeerPair(server: { $0.tls = listener.tls }, client: { $0.tls = dialer.tls })
        let body = ByteBuffer(repeating: 7, count: 3 << 20)
        let reply = try? await pair.call(message("hello", body: body))
        #expect(reply?.body == (Set([dialer, listener]) == [.off, .required] ? nil : body))
        for channel in pair.server.channels {
            let isEncrypted = try await channel.eventLoop.submit {
                (try? channel.pipeline.syncOperations.handler(type: NIOSSLHandler.self)) != nil
            }.get()
            #expect(isEncrypted == (dialer != .off && listener != .off))
        }
        await pair.shutdown()
    }

    @Test("A relay that ends TLS on both sides gets no connection")
    func relay() async throws {
        let tls = try PeerTLS(isRequired: true)
        let reason = try await Self.refusal(mode: .required) { outer, inner, _ in
            try outer.pipeline.syncOperations.addHandler(tls.handler(of: .listener, filling: ChannelBinding()))
            try inner.pipeline.syncOperations.addHandler(tls.handler(of: .dialer, filling: ChannelBinding()))
        }
        #expect(reason?.contains("wrong cluster secret") == true)
    }

    @Test("A relay that breaks the attempt with TLS gets no connection without it")
    func downgrade() async throws {
        let reason = try await Self.refusal(mode: .preferred) { outer, _, number in
            if number == 1 { outer.close(promise: nil) }
        }
        #expect(reason?.contains("attempt with TLS has failed") == true)
    }

    @Test("A relay that only forwards bytes is not noticed")
    func forwarding() async throws {
        #expect(try await Self.refusal(mode: .required) { _, _, _ in } == nil)
    }

    /// Calls a server through a relay; `prepare` gets the channels and number of a connection.
    ///
    /// - Returns: why the server has refused the connection; nil if the call has succeeded.
    private static func refusal(
        mode: Mode,
        _ prepare: @escaping @Sendable (any Channel, any Channel, Int) throws -> Void
    ) async throws -> String? {
        let pair = try await PeerPair(server: { $0.tls = mode.tls })
        let port = pair.server.address.port
        let count = Atomic(0)
        let relay = try await ServerBootstrap(group: pair.group).childChannelInitializer { outer in
            ClientBootstrap(group: outer.eventLoop).connect(host: "127.0.0.1", port: port).flatMapThrowing { inner in
                try prepare(outer, inner, count.add(1, ordering: .relaxed).newValue)
                try inner.pipeline.syncOperations.addHandler(Forwarder(to: outer))
                try outer.pipeline.syncOperations.addHandler(Forwarder(to: inner))
            }
        }.bind(host: "127.0.0.1", port: 0).get()
        let address = "127.0.0.1:\(relay.localAddress?.port ?? 0)"
        let network = PeerNetwork(
            try PeerPair.settings(PeerPair.clientNode) { $0.tls = mode.tls },
            group: pair.group,
            logger: pair.log.logger
        ) { _ in address }
        let reply = try? await network.call(PeerPair.serverNode, message("hello"), within: .seconds(40))
        await network.shutdown()
        try await relay.close()
        await pair.shutdown()
        guard reply == nil else { return nil }
        return pair.log.lines.first { $0.hasPrefix("peer connection refused") } ?? ""
    }
}

/// Writes what its channel reads to another channel, and closes that one with its own.
private final class Forwarder: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let other: any Channel

    init(to other: any Channel) { self.other = other }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        self.other.writeAndFlush(self.unwrapInboundIn(data), promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) { self.other.close(promise: nil) }
}
