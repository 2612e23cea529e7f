package import Logging
package import NIOCore
import NIOPosix
import ServiceLifecycle

/// HTTP listener: accepts the connections of one port and serves each in a task of its own.
///
/// Graceful shutdown closes the listening socket and idle connections; requests in progress have
/// ``HTTPLimits/stopTimeout`` to finish. If the process is out of file descriptors, NIO pauses for
/// a second and accepts again.
package struct HTTPListener: Sendable {
    typealias Socket = NIOAsyncChannel<HTTPConnection, Never>

    /// Maximum number of connections that wait to be accepted.
    private static let backlog: Int32 = 256

    private let host: String
    private let port: Int
    private let group: any EventLoopGroup
    private let logger: Logger

    /// `host` is an address, or a name whose first address is used; port 0 selects a free port.
    package init(
        host: String,
        port: Int,
        group: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
        logger: Logger
    ) {
        self.host = host
        self.port = port
        self.group = group
        self.logger = logger
    }

    /// Serves until graceful shutdown or cancellation.
    ///
    /// `listening` is called with the port once connections are accepted.
    ///
    /// - Throws: if the address cannot be bound, or the listening socket fails.
    package func run(
        _ channel: HTTPChannel,
        listening: @Sendable (_ port: Int) async -> Void = { _ in }
    ) async throws {
        let socket = try await self.bind(channel)
        let port = socket.channel.localAddress?.port ?? self.port
        self.logger.info("listening", metadata: ["address": "\(self.host):\(port)"])
        await listening(port)
        try await self.serve(channel, from: socket)
    }

    func bind(_ channel: HTTPChannel) async throws -> Socket {
        try await ServerBootstrap(group: self.group)
            .serverChannelOption(.backlog, value: Self.backlog)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelOption(.allowRemoteHalfClosure, value: true)
            .bind(host: self.host, port: self.port) { child in
                let connection = channel.configure(child)
                connection.whenFailure { error in
                    self.logger.debug("connection rejected", metadata: ["error": "\(error)"])
                }
                return connection
            }
    }

    func serve(_ channel: HTTPChannel, from socket: Socket) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await self.accept(from: socket, channel) }
            group.addTask {
                // Throws on cancellation, which closes the socket as well.
                try? await gracefulShutdown()
                socket.channel.close(promise: nil)
                // Cancelled when all connections have closed.
                do { try await Task.sleep(for: channel.limits.stopTimeout) } catch { return }
                self.logger.warning(
                    "stop timeout expired: closing connections with requests in progress",
                    metadata: ["timeout": "\(channel.limits.stopTimeout)"]
                )
            }
            // Either all connections have closed, or the stop timeout has expired.
            try await group.next()
            group.cancelAll()
        }
    }

    /// Returns when the listening socket and all connections are closed.
    private func accept(from socket: Socket, _ channel: HTTPChannel) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            do {
                try await socket.executeThenClose { connections in
                    for try await connection in connections {
                        group.addTask { await channel.serve(connection) }
                    }
                }
            } catch {
                // Thrown during shutdown, an error would cancel the requests in progress.
                guard !Task.isCancelled, !Task.isShuttingDownGracefully else { return }
                self.logger.error("the listening socket failed", metadata: ["error": "\(error)"])
                throw error
            }
        }
    }
}
