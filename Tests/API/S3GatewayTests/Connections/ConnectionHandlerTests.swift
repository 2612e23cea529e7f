import NIOCore
import NIOEmbedded
import Runtime
import Testing

@testable import HTTPServer

/// The handler of a connection on a channel without a socket.
struct ConnectionHandlerTests {
    /// Counts the reads of an active channel: a socket that is not registered ignores them.
    private final class ReadCounter: ChannelOutboundHandler {
        typealias OutboundIn = ByteBuffer
        var count = 0

        func read(context: ChannelHandlerContext) {
            if context.channel.isActive { self.count += 1 }
        }
    }

    @Test("A task that waits for a request before its channel is active has the socket read")
    func readBeforeActive() async {
        let _: ConnectionHandler.Part = await suspended { reader in
            let reads = ReadCounter()
            let handler = ConnectionHandler(limits: HTTPLimits(), firstByteTimeout: .seconds(5))
            let channel = EmbeddedChannel(handlers: [reads, handler])
            handler.read(head: true, reader)
            #expect(throws: Never.self) {
                channel.connect(to: try SocketAddress(ipAddress: "127.0.0.1", port: 1), promise: nil)
            }
            #expect(reads.count == 1)
            // Resumes the reader.
            _ = try? channel.finish()
        }
    }
}
