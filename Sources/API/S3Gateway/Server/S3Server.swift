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
    private var settings: Settings
    package let service: S3Service
    private var responder: any HTTPResponder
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
        self.responder = health.map { HealthResponder(checks: $0, service: service) } ?? service
        self.group = group
        self.logger = logger
        self.listening = listening
    }

    /// Returns the server of a further port, which shares the connections, request slots and TLS of this one.
    package func sibling(host: String, port: Int, answering anonymous: AnonymousPort) -> S3Server {
        var server = self
        server.settings.host = host
        server.settings.port = port
        server.responder = AnonymousResponder(port: anonymous, service: self.service)
        return server
    }

    package func run() async throws {
        let channel = HTTPChannel(
            limits: self.service.settings.limits,
            responder: self.responder,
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
