package import Logging
package import NIOCore
import NIOPosix
import Platform
import ServiceLifecycle
import Synchronization

/// HTTP listener: accepts the connections of one port and serves each in a task of its own.
///
/// Graceful shutdown closes the listening socket and idle connections; requests in progress have
/// ``HTTPLimits/stopTimeout`` to finish. If the process is out of file descriptors, NIO pauses for a second and accepts
/// again.
package struct HTTPListener: Sendable {
    /// A listening socket and the connections that it has accepted.
    struct Socket: Sendable {
        let connections: NIOAsyncChannel<HTTPConnection, Never>
        fileprivate let unserved: UnservedConnections

        var channel: any Channel { self.connections.channel }
    }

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
    package func run(_ channel: HTTPChannel, listening: @Sendable (_ port: Int) async -> Void = { _ in }) async throws {
        let socket = try await self.bind(channel)
        let port = socket.channel.localAddress?.port ?? self.port
        self.logger.info("listening", metadata: ["address": "\(self.host):\(port)"])
        await listening(port)
        try await self.serve(channel, from: socket)
    }

    func bind(_ channel: HTTPChannel) async throws -> Socket {
        let unserved = UnservedConnections()
        let connections = try await ServerBootstrap(group: self.group).serverChannelOption(
            .backlog,
            value: Self.backlog
        ).serverChannelOption(.socketOption(.so_reuseaddr), value: 1).childChannelOption(
            .allowRemoteHalfClosure,
            value: true
        ).bind(host: HostNames.listening(on: self.host), port: self.port) { child in
            let connection = channel.configure(child)
            connection.whenSuccess { _ in unserved.insert(child) }
            connection.whenFailure { error in
                self.logger.debug("connection rejected", metadata: ["error": "\(error)"])
            }
            return connection
        }
        return Socket(connections: connections, unserved: unserved)
    }

    func serve(_ channel: HTTPChannel, from socket: Socket) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await self.accept(from: socket, channel) }
            group.addTask { await channel.closeConnectionsAfterSuspensions() }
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
            defer { socket.unserved.closeAll() }
            do {
                try await socket.connections.executeThenClose { connections in
                    for try await connection in connections {
                        socket.unserved.remove(connection.channel)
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

/// The connections that were accepted, and that no task serves yet.
///
/// NIO drops such a connection without closing it if the listening socket closes meanwhile. Its client would wait for a
/// response until the process ends.
private final class UnservedConnections: Sendable {
    /// Nil once the listener serves no further connection.
    private let channels = Mutex<[ObjectIdentifier: any Channel]?>([:])

    /// Adds a connection, or closes it if it comes after ``closeAll()``.
    func insert(_ channel: any Channel) {
        let isTooLate = self.channels.withLock { channels in
            channels?[ObjectIdentifier(channel)] = channel
            return channels == nil
        }
        if isTooLate { channel.close(promise: nil) }
    }

    func remove(_ channel: any Channel) {
        self.channels.withLock { $0?[ObjectIdentifier(channel)] = nil }
    }

    func closeAll() {
        let channels = self.channels.withLock { $0.take() } ?? [:]
        for channel in channels.values { channel.close(promise: nil) }
    }
}
