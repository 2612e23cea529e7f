import Administration
import CommandSupport
import Logging
import NodeSettings
import Peering
import Runtime
import ServiceLifecycle

/// Closes the peer port at graceful shutdown.
struct PeerService: Service {
    let server: PeerServer

    /// Returns when the requests in progress of other nodes have their replies.
    func run() async throws {
        // Throws only if the task is cancelled, which ends the wait as well.
        try? await gracefulShutdown()
        await self.server.shutdown()
    }
}

/// Work that is cancelled at graceful shutdown.
struct WorkService: Service {
    let work: @Sendable () async throws -> Void

    func run() async throws { try await cancelWhenGracefulShutdown(self.work) }
}

/// A service that listens on a port; its errors name the setting and the address.
struct PortService: Service, CustomStringConvertible {
    let service: any Service
    /// As in the settings: "s3.listen".
    let setting: String
    let address: SocketName
    /// Whether the node goes on if the port cannot be served.
    var isOptional = false

    /// Without the properties of ``service``, which libraries would log.
    var description: String { "PortService(\(self.setting), \(self.address))" }

    func run() async throws {
        do {
            try await self.service.run()
        } catch let error where !(error is CancellationError) {
            let reason = PlainError.text(error)
            guard self.isOptional else {
                throw Failure("cannot serve on \(self.setting), \(self.address): \(reason)")
            }
            Logger(label: "triolet.node").info(
                "a default port is not served",
                metadata: ["address": "\(self.address)", "reason": "\(reason)", "hint": "set \(self.setting)"]
            )
            try await gracefulShutdown()
        }
    }
}

/// Ports that stop at the same time, so that their requests in progress share one stop timeout.
struct ParallelPorts: Service, CustomStringConvertible {
    let ports: [PortService]

    var description: String { "ParallelPorts(\(self.ports))" }

    func run() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for port in self.ports { group.addTask { try await port.run() } }
        }
    }
}

/// Connection draining: the first service to stop, which lets clients move to other nodes.
///
/// For `delay` the node is not ready, but serves every request and then closes its connection.
struct DrainService: Service, CustomStringConvertible {
    let delay: Duration
    let startup: NodeStartup
    let connections: ConnectionLimiter

    var description: String { "DrainService(\(self.delay))" }

    func run() async throws {
        try await gracefulShutdown()
        self.startup.beginStopping()
        self.connections.isDraining = true
        try await Task.sleep(for: self.delay)
    }
}
