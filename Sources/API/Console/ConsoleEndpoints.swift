import AdminAPI
import HTTPServer
import NIOHTTP1
import ObjectStore
import Runtime
import S3Gateway
import S3Protocol
import StoreModel

/// The requests below `/api`: what a browser needs besides S3 and the admin API.
///
/// Source: docs/reference/admin-api.md, "The console's port".
struct ConsoleEndpoints: Sendable {
    /// Time in which a download has to begin, in seconds.
    private static let downloadSeconds: Int64 = 60
    /// The longest policy that a list of buckets parses without a pause, in bytes.
    private static let shortPolicyBytes = 1 << 10

    let settings: ConsoleSettings
    let sessions: Sessions
    let cluster: any ConsoleCluster
    /// A list reads all buckets, so each user has only one in progress.
    private let listing = KeyedMutex<String>()

    init(settings: ConsoleSettings, sessions: Sessions, cluster: any ConsoleCluster) {
        self.settings = settings
        self.sessions = sessions
        self.cluster = cluster
    }

    /// The routes, and that of their OpenAPI document; each handler checks its session.
    var routes: [AdminRoute] {
        let document = OpenAPIDocument(
            title: "Triolet console API",
            version: self.settings.version,
            routes: self.describedRoutes
        )
        return self.describedRoutes + [
            AdminRoute(.GET, "/api/openapi.json", access: .open) { _ in try document.response() }
        ]
    }

    private var describedRoutes: [AdminRoute] {
        var signIn = OperationDescription("signIn", "Begin a session.")
        signIn.request = SignInRequest.self
        signIn.response = SessionReport.self
        var session = OperationDescription("getSession", "Get the user and the expiry.")
        session.response = SessionReport.self
        let signOut = OperationDescription("signOut", "End the session.", statuses: [.noContent])
        var buckets = OperationDescription("listBuckets", "List owned and granted buckets.")
        buckets.response = VisibleBuckets.self
        var share = OperationDescription("createLink", "Presign a GetObject on the S3 port.")
        share.request = LinkRequest.self
        share.response = Link.self
        var download = OperationDescription("createDownload", "Get a path for one download.")
        download.request = LinkRequest.self
        download.response = Link.self

        return self.providerRoutes + [
            AdminRoute(.POST, "/api/session", access: .open, description: signIn) {
                try .json(await self.signIn($0))
            },
            self.route(.GET, "/api/session", description: session) {
                try .json(self.report($1, to: $0))
            },
            self.route(.DELETE, "/api/session", description: signOut) { _, session in
                try await self.sessions.signOut(session)
                return HTTPResponse(.noContent)
            },
            self.route(.GET, "/api/buckets", description: buckets) {
                try .json(await self.buckets($0, session: $1))
            },
            self.route(.POST, "/api/links", description: share) {
                try .json(await self.shareLink($0, session: $1))
            },
            self.route(.POST, "/api/downloads", description: download) {
                try .json(await self.downloadLink($0, session: $1))
            },
        ]
    }

    private func route(
        _ method: HTTPMethod,
        _ path: String,
        description: OperationDescription,
        handler: @escaping @Sendable (AdminRequest, Session) async throws -> HTTPResponse
    ) -> AdminRoute {
        AdminRoute(method, path, access: .token, description: description) { request in
            let session = try await self.sessions.session(in: request.headers)
            request.audit.event.actor = session.credential.owner.displayName
            try self.sessions.beginRequest(of: session)
            defer { self.sessions.endRequest(of: session) }
            var guarded = request
            guarded.authorizeAgain = {
                try await self.sessions.session(in: request.headers, age: request.age).checkConfirmed()
            }
            return try await handler(guarded, session)
        }
    }

    // MARK: Sessions

    private var providerRoutes: [AdminRoute] {
        var list = OperationDescription("listProviders", "List the roles that sign in.")
        list.response = ProviderList.self
        var begin = OperationDescription(
            "beginSignIn",
            "Get the page of a role's provider.",
            query: [.init("redirect_uri", "The address of the console.", isRequired: true)]
        )
        begin.response = ProviderRedirect.self
        var finish = OperationDescription("signInWithProvider", "Begin a session with a code.")
        finish.request = ProviderAnswer.self
        finish.response = SessionReport.self
        return [
            AdminRoute(.GET, "/api/providers", access: .open, description: list) { _ in
                // Without a quorum only the root key signs in.
                let roles = (try? await self.sessions.providers.roles()) ?? []
                return try .json(ProviderList(providers: roles.map { .init(role: $0.role, issuer: $0.issuer) }))
            },
            AdminRoute(.GET, "/api/providers/{role}", access: .open, description: begin) {
                try .json(await self.redirect($0))
            },
            AdminRoute(.POST, "/api/provider-session", access: .open, description: finish) { request in
                try Self.checkType(of: request)
                let session = try await self.sessions.signIn(from: request.client, audit: request.audit) {
                    try await request.decode(ProviderAnswer.self, bytesMax: 8 << 10)
                }
                return try .json(self.report(new: session, to: request))
            },
        ]
    }

    private func redirect(_ request: AdminRequest) async throws(AdminError) -> ProviderRedirect {
        let verifier = Base64.urlText((0..<32).map { _ in UInt8.random(in: 0...255) })
        let attempt = SignInAttempt(
            role: request.parameters[0],
            redirectURI: request.target["redirect_uri"] ?? "",
            verifier: verifier
        )
        let (url, state) = try await self.sessions.providers.begin(attempt)
        return ProviderRedirect(url: url, state: state, verifier: verifier)
    }

    /// A page of another site cannot send JSON as such, and so cannot use up the attempts.
    private static func checkType(of request: AdminRequest) throws(AdminError) {
        guard request.headers.first(name: "content-type")?.utf8.starts(with: "application/json".utf8) == true else {
            throw AdminError(.notJSON, "missing header (send Content-Type: application/json)")
        }
    }

    private func signIn(_ request: AdminRequest) async throws -> SessionReport {
        try Self.checkType(of: request)
        let session = try await self.sessions.signIn(from: request.client, audit: request.audit) {
            try await request.decode(SignInRequest.self, bytesMax: 4 << 10)
        }
        return self.report(new: session, to: request)
    }

    private func report(new session: Session, to request: AdminRequest) -> SessionReport {
        var report = self.report(session, to: request)
        report.token = session.token.text
        return report
    }

    private func report(_ session: Session, to request: AdminRequest) -> SessionReport {
        SessionReport(
            accessKey: session.token.claims.accessKey,
            user: session.credential.owner.displayName,
            role: session.credential.owner.role?.name,
            admin: (try? self.sessions.checkAdmin(session)) != nil,
            expires: self.sessions.expiry(of: session.token),
            endpoint: self.endpoint(for: request),
            region: self.settings.region,
            version: self.settings.version
        )
    }

    /// The address of the S3 port, without a slash at its end or a default port.
    private func endpoint(for request: AdminRequest) -> String {
        var url =
            self.settings.s3URL
            ?? {
                let host = (request.headers.first(name: "host") ?? "localhost").replacing(/:\d+$/, with: "")
                return "\(request.scheme)://\(host):\(self.settings.s3Port)"
            }()
        if url.hasSuffix("/") { url.removeLast() }
        // Browsers send `Host` in lower case and without a default port, and it is signed.
        return url.lowercased().replacing(url.hasPrefix("https") ? /:443$/ : /:80$/, with: "")
    }

    // MARK: Buckets

    private func buckets(_ request: AdminRequest, session: Session) async throws(AdminError) -> VisibleBuckets {
        try session.checkConfirmed()
        let user = session.credential.owner
        return try await self.listing.run(for: user.id) { () throws(AdminError) in
            guard
                var visibility = try? BucketVisibility(
                    for: user,
                    from: request.client,
                    isSecure: request.isSecure,
                    time: self.sessions.time
                )
            else { return VisibleBuckets(buckets: []) }
            guard
                var buckets = try? await self.cluster.buckets(as: {
                    await self.row($0, for: user, by: &visibility)
                })
            else {
                throw AdminError(.unavailable, "too few nodes answer to list the buckets")
            }
            let accounts = buckets.contains(where: \.owned) ? await self.cluster.accounts() : []
            let byName = Dictionary(accounts.map { ($0.quota.bucket, $0) }) { first, _ in first }
            for index in buckets.indices where buckets[index].owned {
                let account = byName[buckets[index].name]
                buckets[index].usage = account?.usage
                buckets[index].quota = account?.quota
            }
            return VisibleBuckets(buckets: buckets)
        }
    }

    /// What a user sees of a bucket, without its sizes; nil if it does not see the bucket.
    private func row(
        _ summary: BucketSummary,
        for user: S3User,
        by visibility: inout BucketVisibility
    ) async -> VisibleBuckets.Bucket? {
        if summary.settings[.policy]?.count ?? 0 > Self.shortPolicyBytes {
            // The event loop serves other requests between two long policies.
            await self.sessions.time.sleep(for: .milliseconds(1))
        }
        var bucket = VisibleBuckets.Bucket(
            name: summary.name.text,
            created: Double(summary.created.microseconds) / 1e6,
            owned: summary.isOwned(by: user)
        )
        let isGranted = !bucket.owned && summary.isGranted(to: user)
        guard (try? await visibility.shows(summary, isGranted: isGranted)) == true else { return nil }
        guard bucket.owned else { return bucket }
        bucket.`public` = summary.isPublic
        bucket.versioning = "\(summary.settings.versioning)"
        bucket.documents = BucketDocument.Kind.allCases.filter {
            summary.settings[$0] != nil
        }.map { "\($0)" }
        return bucket
    }

    // MARK: Links

    /// A presigned URL; its permissions are checked when it is used.
    private func shareLink(_ request: AdminRequest, session: Session) async throws -> Link {
        try session.checkConfirmed()
        let body = try await request.decode(LinkRequest.self, bytesMax: 16 << 10)
        let seconds = body.seconds ?? 3_600
        guard (1...604_800).contains(seconds) else {
            throw AdminError(.invalid, "invalid seconds: \(seconds) (valid: 1 to 604800)")
        }
        if let left = session.token.claims.provider.map({ $0.expiry - self.sessions.now }), left < seconds {
            throw AdminError(.invalid, "a link ends with this session, in \(left / 60) minutes: choose a shorter time")
        }
        request.audit.record(body: body)
        let endpoint = self.endpoint(for: request)
        let target = session.signer(region: self.settings.region).presigned(
            method: "GET",
            target: try body.target(),
            headers: [HeaderField("host", endpoint.replacing(/^https?:\/\//, with: ""))],
            expires: seconds,
            at: CalendarTime(seconds: self.sessions.now)
        )
        // Browsers resolve `.` and `..` between plain slashes, and would request another object.
        let hasDots = body.key.split(separator: "/").contains { $0 == "." || $0 == ".." }
        let path = hasDots ? "/" + PercentEncoding.encode(target.path.dropFirst()) : target.canonicalPath
        return Link(url: "\(endpoint)\(path)?\(target.canonicalQuery())")
    }

    /// A path that needs no header, so that the browser itself writes the object to a file.
    private func downloadLink(_ request: AdminRequest, session: Session) async throws -> Link {
        let body = try await request.decode(LinkRequest.self, bytesMax: 16 << 10)
        let name = body.key.split(separator: "/").last ?? "download"
        let target = try body.target(adding: [
            .init(
                name: "response-content-disposition",
                value: "attachment; filename*=UTF-8''" + PercentEncoding.encode(name.utf8)
            )
        ])
        var claims = session.token.claims
        claims.download = SessionToken.Download(
            target: target.text,
            expiry: UInt32(clamping: self.sessions.now + Self.downloadSeconds)
        )
        let token = SessionToken(
            claims,
            secrets: [session.credential.secret],
            cluster: self.sessions.keys.clusterSecrets()[0]
        )
        return Link(url: "/download/" + token.text)
    }
}

extension LinkRequest {
    /// The target of a GetObject.
    fileprivate func target(adding query: [RequestTarget.Item] = []) throws(AdminError) -> RequestTarget {
        guard BucketName(self.bucket) != nil, ObjectKey(self.key) != nil else {
            throw AdminError(.invalid, "invalid name of a bucket, or invalid key")
        }
        let version = self.version.map { [RequestTarget.Item(name: "versionId", value: $0)] }
        return RequestTarget(path: Array("/\(self.bucket)/\(self.key)".utf8), query: (version ?? []) + query)
    }
}
