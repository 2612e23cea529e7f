package import AdminAPI
package import HTTPServer
package import Logging
import NIOHTTP1
package import Runtime
package import S3Gateway
import S3Protocol
import ServiceLifecycle
import StoreModel

/// HTTP server of the web console.
///
///     /, /web/…       the files of the pages, for every client
///     /api/…          sessions, links and the list of buckets (``ConsoleEndpoints``)
///     /s3/…           S3, with the key of the session
///     /download/…     one GetObject, by a token in the path
///     /v1/…           the admin API, for sessions with the admin token or an admin role
///
/// Source: docs/operate/security.md, "The console".
package struct ConsoleServer: Service, HTTPResponder {
    static let connectionsMax = 256

    /// The pages run only their own scripts, load nothing from elsewhere, and cannot be framed.
    ///
    /// Trusted Types without any policy forbid every way to turn a string into markup.
    private static let pageHeaders: ResponseHeaders = [
        "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; "
            + "img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; "
            + "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
        "Cross-Origin-Opener-Policy": "same-origin",
        "Cross-Origin-Resource-Policy": "same-origin",
        "Referrer-Policy": "no-referrer",
        "X-Content-Type-Options": "nosniff",
    ]

    /// Whatever an object's metadata says, a browser never runs, shows or decodes its content.
    private static let objectHeaders: ResponseHeaders = [
        "Content-Security-Policy": "sandbox; default-src 'none'; frame-ancestors 'none'",
        "Content-Type": "application/octet-stream",
        "Content-Encoding": "identity",
        "Cross-Origin-Resource-Policy": "same-origin",
        "X-Content-Type-Options": "nosniff",
        "Cache-Control": "no-store",
    ]

    /// The headers of a browser that S3 gets, besides `x-amz-…`.
    private static let forwardedHeaders: Set = [
        "content-length", "transfer-encoding", "content-type", "content-md5", "content-language", "content-encoding",
        "content-disposition", "cache-control", "expires", "range", "if-match", "if-none-match", "user-agent",
        "x-forwarded-proto",
    ]

    /// The open connections of the port.
    package let connections = ConnectionLimiter(port: "console", connectionsMax: Self.connectionsMax)
    private let settings: ConsoleSettings
    private let s3: S3Service
    private let sessions: Sessions
    private let own: AdminRouter
    private let admin: AdminRouter
    private let logger: Logger

    /// `adminRoutes` are those of the admin port; `keys` are the credentials of `s3`.
    package init(
        settings: ConsoleSettings,
        s3: S3Service,
        keys: KeyDirectory,
        providers: any SignInProviders,
        audit: AuditLog,
        adminRoutes: [AdminRoute],
        cluster: any ConsoleCluster,
        time: any TimeSource,
        logger: Logger
    ) {
        let sessions = Sessions(settings: settings, keys: keys, providers: providers, cluster: cluster, time: time)
        let endpoints = ConsoleEndpoints(settings: settings, sessions: sessions, cluster: cluster)
        self.settings = settings
        self.s3 = s3
        self.sessions = sessions
        self.logger = logger
        self.own = AdminRouter(routes: WebFile.routes + endpoints.routes, logger: logger, audit: audit) { _, _ in
        }
        self.admin = AdminRouter(routes: adminRoutes, logger: logger, audit: audit) { request, access in
            let session = try await sessions.session(in: request.headers, age: request.age)
            request.audit.event.actor = session.credential.owner.displayName
            try sessions.checkAdmin(session)
            if request.method != .GET || access == .token { try session.checkConfirmed() }
        }
    }

    /// Serves until graceful shutdown.
    package func run() async throws {
        var limits = HTTPLimits()
        limits.connectionsMax = Self.connectionsMax
        // A client without a session must not keep connections busy by bodies that never end.
        limits.bodyWindow = .seconds(10)
        limits.drainBytes = 0
        // The S3 port closes only after this one, and the node's time to stop is limited.
        limits.stopTimeout = .seconds(3)
        let channel = HTTPChannel(
            limits: limits,
            responder: self,
            connections: self.connections,
            proxies: self.settings.proxies,
            tls: self.settings.tls
        )
        try await HTTPListener(host: self.settings.host, port: self.settings.port, logger: self.logger).run(channel)
    }

    package func answer(_ exchange: HTTPExchange) async {
        guard let head = exchange.head else { return }
        do throws(AdminError) {
            guard head.uri.isASCII else {
                throw AdminError(.invalid, "invalid request target (valid: percent-encoded text)")
            }
            if head.uri.hasPrefix("/s3/") {
                let session = try await self.sessions.session(in: head.headers)
                try await self.forward(exchange, to: head.uri.dropFirst("/s3".count), as: session)
            } else if head.uri.hasPrefix("/download/"), head.method == .GET {
                try await self.download(head.uri.dropFirst("/download/".count), on: exchange)
            } else {
                var headers = Self.pageHeaders
                let isData = head.uri.hasPrefix("/v1/") || head.uri.hasPrefix("/api/")
                headers.add(name: "Cache-Control", value: isData ? "no-store" : "no-cache")
                let router = head.uri.hasPrefix("/v1/") ? self.admin : self.own
                await router.answer(exchange.forwarded(as: head, fixedHeaders: headers))
            }
        } catch {
            // Fails only if the client has closed the connection.
            _ = try? await exchange.forwarded(as: head, fixedHeaders: Self.pageHeaders).send(.error(error))
        }
    }

    package func refusal(of error: HTTPConnectionError, from client: ClientAddress) -> HTTPResponse? {
        self.own.refusal(of: error, from: client)
    }

    private func download(_ text: Substring, on exchange: HTTPExchange) async throws(AdminError) {
        guard let token = SessionToken(parsing: text), let download = token.claims.download,
            self.sessions.now < download.expiry
        else { throw AdminError(.unauthorized, "the download has expired: start it again") }
        try await self.forward(exchange, to: download.target[...], as: self.sessions.verify(token))
    }

    /// Signs the request with the session's key and passes it to S3.
    ///
    /// So it is authorized, limited and logged like any other one, with the browser's address and transport.
    private func forward(_ exchange: HTTPExchange, to uri: Substring, as session: Session) async throws(AdminError) {
        try session.checkConfirmed()
        guard var head = exchange.head, let target = try? RequestTarget(parsing: String(uri)) else {
            throw AdminError(.invalid, "invalid request target")
        }
        let fields = head.headers.map { HeaderField($0.name.lowercased(), $0.value) }.filter {
            Self.forwardedHeaders.contains($0.name) || $0.name.hasPrefix("x-amz-")
        }
        // The console's own host name must not be taken for that of a bucket.
        let signed = session.signer(region: self.settings.region).signed(
            method: head.method.rawValue,
            target: target,
            headers: fields + [HeaderField("host", "127.0.0.1")],
            payload: .unsigned,
            at: CalendarTime(seconds: self.sessions.now)
        )
        head.uri = target.text
        head.headers = HTTPHeaders(signed.map { ($0.name, $0.value) })
        // A HEAD has no content to run, and shows the object's own type and encoding.
        var headers = Self.objectHeaders
        if head.method == .HEAD { headers = ["Cache-Control": "no-store"] }
        try self.sessions.beginRequest(of: session)
        defer { self.sessions.endRequest(of: session) }
        let arrival = min(self.sessions.now, self.sessions.expiry(of: session.token) - 1)
        await self.s3.answer(exchange.forwarded(as: head, fixedHeaders: headers)) {
            do throws(AdminError) {
                try await self.sessions.verify(session.token, for: arrival).checkConfirmed()
                return nil
            } catch {
                return S3Error(error.kind == .unavailable ? .serviceUnavailable : .accessDenied, error.message)
            }
        }
    }
}
