package import HTTPServer
package import Logging
package import NIOCore
package import Runtime
import ServiceLifecycle

/// S3 server: accepts connections until shutdown, then completes requests in progress.
package struct S3Server: Service {
    package struct Settings: Sendable {
        package var host: String
        /// 0 selects a free port.
        package var port: Int
        /// If set, all connections use TLS.
        package var tls: TLSHandlerFactory?

        package init(host: String, port: Int, tls: TLSHandlerFactory? = nil) {
            self.host = host
            self.port = port
            self.tls = tls
        }
    }

    /// The open connections of the port.
    package let connections: ConnectionLimiter
    private let settings: Settings
    package let service: S3Service
    private let health: HealthChecks?
    private let group: any EventLoopGroup
    private let logger: Logger
    private let listening: @Sendable (_ port: Int) async -> Void

    /// `listening` is called with the port when connections are accepted.
    package init(
        settings: Settings,
        service: S3Service,
        health: HealthChecks? = nil,
        group: any EventLoopGroup,
        logger: Logger,
        listening: @escaping @Sendable (_ port: Int) async -> Void = { _ in }
    ) {
        let limits = service.settings.limits
        self.connections = ConnectionLimiter(
            port: "s3",
            connectionsMax: limits.connectionsMax,
            connectionsPerClient: limits.connectionsPerClient
        )
        self.settings = settings
        self.service = service
        self.health = health
        self.group = group
        self.logger = logger
        self.listening = listening
    }

    package func run() async throws {
        let health = self.health.map { HealthResponder(checks: $0, service: self.service) }
        let channel = HTTPChannel(
            limits: self.service.settings.limits,
            responder: health ?? self.service,
            connections: self.connections,
            proxies: self.service.settings.proxies,
            tls: self.settings.tls
        )
        let listener = HTTPListener(
            host: self.settings.host,
            port: self.settings.port,
            group: self.group,
            logger: self.logger
        )
        try await listener.run(channel, listening: self.listening)
    }
}
