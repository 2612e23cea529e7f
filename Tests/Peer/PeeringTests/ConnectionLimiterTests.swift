import NIOCore
import NIOEmbedded
import Testing

@testable import Runtime

struct ConnectionLimiterTests {
    /// A channel without a socket, from a client address.
    private func channel(_ address: String) throws -> EmbeddedChannel {
        let channel = EmbeddedChannel()
        try channel.connect(to: SocketAddress(ipAddress: address, port: 1)).wait()
        return channel
    }

    @Test("At the limit of an address, its connection that has been idle longest is replaced")
    func perClient() throws {
        let limiter = ConnectionLimiter(port: "x", connectionsMax: 8, connectionsPerClient: 3)
        let other = try self.channel("10.0.0.2")
        _ = limiter.admit(other)
        let own = try (0..<3).map { _ in try self.channel("10.0.0.1") }
        let entries = own.compactMap { limiter.admit($0) }
        // The first is used again, the second is in use.
        entries[0].beginRequest()
        #expect(entries[0].endRequest())
        entries[1].beginRequest()
        let closed = { own.map { !$0.isActive } }
        _ = limiter.admit(try self.channel("10.0.0.1"))
        #expect(closed() == [false, false, true])
        _ = limiter.admit(try self.channel("10.0.0.1"))
        #expect(closed() == [true, false, true])
        #expect(other.isActive)
        #expect(limiter.counts == [.new: 3, .active: 1])
    }

    @Test("At the limit of the port, any client's is; if all are in use, the new one is refused")
    func total() throws {
        let limiter = ConnectionLimiter(port: "x", connectionsMax: 4)
        let channels = try (1...4).map { try self.channel("10.0.0.\($0)") }
        let entries = channels.map { limiter.admit($0) }
        #expect(limiter.isCrowded)
        let fifth = try self.channel("10.0.0.9")
        let last = limiter.admit(fifth)
        #expect(channels.map(\.isActive) == [false, true, true, true])
        for entry in entries[1...] + [last] { entry?.beginRequest() }
        let refused = try self.channel("10.0.0.9")
        #expect(limiter.admit(refused) == nil)
        #expect(!refused.isActive && fifth.isActive)
        #expect(limiter.counts == [.active: 4])
    }

    @Test("A connection that has been closed or released does not count")
    func gone() throws {
        let limiter = ConnectionLimiter(port: "x", connectionsMax: 2, connectionsPerClient: 2)
        for _ in 0..<5 {
            let channel = try self.channel("10.0.0.1")
            let entry = try #require(limiter.admit(channel))
            #expect(limiter.counts == [.new: 1])
            limiter.release(entry)
            #expect(limiter.counts == [:] && channel.isActive)
            let closed = try self.channel("10.0.0.1")
            _ = limiter.admit(closed)
            try closed.close().wait()
            closed.embeddedEventLoop.run()
            #expect(limiter.counts == [:])
        }
    }

    @Test(
        "One host is one client, however many IPv6 addresses it has",
        arguments: [
            ("10.0.0.1", "10.0.0.1"), ("::ffff:10.0.0.1", "10.0.0.1"), ("2001:db8:1:2:3:4:5:6", "2001:db8:1:2"),
            ("2001:db8:1:2::6", "2001:db8:1:2"), ("2001:db8::6", "2001:db8:0:0"),
            ("2001:db8::3:4:5:6:7", "2001:db8:0:3"), ("::1", "0:0:0:0"), ("fe80::", "fe80:0:0:0"),
        ]
    )
    func clients(address: String, client: String) throws {
        let address = try SocketAddress(ipAddress: address, port: 1)
        #expect(ConnectionLimiter.client(address) == client)
    }
}
