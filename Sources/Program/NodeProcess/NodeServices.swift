import Configuration
import Peering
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

    /// Without the properties of ``service``, which libraries would log.
    var description: String { "PortService(\(self.setting), \(self.address))" }

    func run() async throws {
        do {
            try await self.service.run()
        } catch let error where !(error is CancellationError) {
            throw Failure(
                "cannot serve on \(self.setting), \(self.address): \(PlainError.text(error))"
            )
        }
    }
}
