import AdminAPI
import Cryptography
import HTTPServer
import NIOHTTP1
import ObjectStore
import Runtime
import S3Gateway
import S3Protocol
import StoreModel
import Synchronization

/// A session whose token has been verified.
struct Session: Sendable {
    let token: SessionToken
    let credential: Credential
    /// Whether the cluster has just confirmed that the session was not signed out.
    let isConfirmed: Bool
}

/// Begins, verifies and ends the sessions of the console.
final class Sessions: Sendable {
    /// How far the clock of the node that has issued a token may be ahead, in seconds.
    private static let skewMax: Int64 = 900
    /// Time after a failed read of the sign-outs in which requests do not wait for another one.
    private static let retryPause = Duration.seconds(3)
    private static let ended = AdminError(.unauthorized, "the session has ended: sign in again")

    private struct Known {
        /// The sign-outs that the cluster has returned last.
        var read = SignOutsRecord()
        /// Those that this node has received, even if the cluster has not stored them.
        var own = SignOutsRecord()
        var failure: MonotonicInstant?
    }

    let keys: KeyDirectory
    let providers: any SignInProviders
    private let settings: ConsoleSettings
    private let cluster: any ConsoleCluster
    let time: any TimeSource
    /// Failed sign-ins by client address.
    private let clients = FailureLimiter()
    /// Sign-ins with a wrong admin token, by access key.
    private let adminGuesses = FailureLimiter()
    /// Requests to providers that are in progress, by client address.
    private let exchanges = RequestSlots(count: 16)
    /// Orders the checks of admin tokens, so that valid ones in parallel never reach the limit.
    private let adminChecks = Mutex(())
    private let known = Mutex(Known())
    /// Requests in progress by user, so that no user keeps all connections of the port busy.
    private let slots = RequestSlots(count: ConsoleServer.connectionsMax)

    init(
        settings: ConsoleSettings,
        keys: KeyDirectory,
        providers: any SignInProviders,
        cluster: any ConsoleCluster,
        time: any TimeSource
    ) {
        self.settings = settings
        self.keys = keys
        self.providers = providers
        self.cluster = cluster
        self.time = time
    }

    /// In seconds since 1970.
    var now: Int64 { Int64(self.time.wallMicroseconds / 1_000_000) }

    /// When a session expires, in seconds since 1970.
    func expiry(of token: SessionToken) -> Int64 {
        min(
            Int64(token.claims.issued) + self.settings.sessionLifetime.components.seconds,
            token.claims.provider?.expiry ?? .max
        )
    }

    /// Checks a key, and the admin token if one is given; writes nothing to the cluster.
    func signIn(
        from client: ClientAddress,
        audit: AuditNote,
        body: () async throws -> SignInRequest
    ) async throws -> Session {
        // An attempt counts from its head on, so that one address cannot hold many bodies open.
        try self.clients.begin(client.limitKey, at: self.time.now)
        let request = try await body()
        let credential: Credential?
        do throws(AdminError) {
            credential = try await self.credential(for: request.accessKey)
        } catch {
            self.clients.succeeded(client.limitKey)
            throw error
        }
        // An unknown access key may be a mistyped secret, so the log does not get it.
        if credential != nil { audit.event.accessKey = request.accessKey }
        let secrets = self.keys.clusterSecrets()
        let token = SessionToken(
            accessKey: request.accessKey,
            secret: SecretKey(request.secretKey),
            generation: credential?.status.generation ?? [],
            adminToken: request.adminToken.map(SecretKey.init),
            cluster: secrets[0],
            now: self.now
        )
        // An unknown key takes the same work as a known one.
        guard token.isSigned(by: credential?.secret ?? SecretKey(""), in: secrets), let credential else {
            throw AdminError(.unauthorized, "wrong access key or secret key")
        }
        audit.event.actor = credential.owner.displayName
        audit.event.detail = token.claimsAdmin ? "with an admin token" : ""
        if let refusal = credential.refusal(at: CalendarTime(seconds: self.now)) {
            throw AdminError(.unauthorized, refusal.message)
        }
        let session = Session(token: token, credential: credential, isConfirmed: true)
        if token.claimsAdmin {
            try self.adminChecks.withLock { _ throws(AdminError) in
                try self.adminGuesses.begin(request.accessKey, at: self.time.now)
                try self.checkAdmin(session)
                self.adminGuesses.succeeded(request.accessKey)
            }
        }
        self.clients.succeeded(client.limitKey)
        return session
    }

    /// Finishes a sign-in through a provider; the session has a temporary key of the role.
    func signIn(
        from client: ClientAddress,
        audit: AuditNote,
        answer: () async throws -> ProviderAnswer
    ) async throws -> Session {
        try self.clients.begin(client.limitKey, at: self.time.now)
        let answer = try await answer()
        guard self.exchanges.take(for: client.limitKey) else {
            throw AdminError(.unavailable, "too many sign-ins are in progress: try again")
        }
        defer { self.exchanges.release(for: client.limitKey) }
        let key = try await self.providers.finish(
            SignInAttempt(role: answer.role, redirectURI: answer.redirectUri, verifier: answer.verifier),
            code: answer.code,
            seconds: self.settings.sessionLifetime.components.seconds,
            event: &audit.event
        )
        audit.event.accessKey = key.accessKey
        var claims = SessionToken.Claims(
            accessKey: key.accessKey,
            session: .random(in: 1...UInt64.max),
            issued: UInt32(clamping: self.now)
        )
        claims.provider = .init(token: key.token.revealed, user: key.user.id, expiry: key.expiry.seconds)
        self.clients.succeeded(client.limitKey)
        return try await self.verify(
            SessionToken(
                claims,
                secrets: [SecretKey(key.secret.revealed)],
                cluster: self.keys.clusterSecrets()[0]
            )
        )
    }

    /// The session in the header `Authorization: Bearer TOKEN`; a cookie never counts.
    ///
    /// `age` is the time since the request has arrived.
    func session(in headers: HTTPHeaders, age: Duration = .zero) async throws(AdminError) -> Session {
        guard let header = headers.first(name: "authorization"), header.hasPrefix("Bearer "),
            let token = SessionToken(parsing: header.dropFirst("Bearer ".count)), token.claims.download == nil
        else { throw AdminError(.unauthorized, "no session: sign in") }
        let arrival = (Duration.microseconds(self.time.wallMicroseconds) - age).components.seconds
        return try await self.verify(token, for: arrival)
    }

    /// Verifies a token; its expiry counts only if it precedes the `arrival` of the request.
    ///
    /// - Throws: `unauthorized` if the token is wrong, or its session has ended.
    func verify(_ token: SessionToken, for arrival: Int64? = nil) async throws(AdminError) -> Session {
        let arrival = arrival ?? self.now
        guard Int64(token.claims.issued) <= self.now + Self.skewMax, arrival < self.expiry(of: token) else {
            throw Self.ended
        }
        let credential = try await self.credential(for: token.claims.accessKey, token: token.claims.provider?.token)
        let secret = credential?.secret ?? SecretKey("")
        guard token.isSigned(by: secret, in: self.keys.clusterSecrets()), let credential,
            credential.refusal(at: CalendarTime(seconds: arrival)) == nil,
            credential.revocation(at: CalendarTime(seconds: self.now)) == nil, credential.owner.role?.console != .off,
            token.claims.provider != nil || token.claims.generation == credential.status.generation
        else { throw Self.ended }
        let read = await self.readSignOuts()
        let hasEnded = self.known.withLock { known in
            (read ?? known.read).contains(token.signOut) || known.own.contains(token.signOut)
        }
        guard !hasEnded else { throw Self.ended }
        return Session(token: token, credential: credential, isConfirmed: read != nil)
    }

    /// - Throws: `forbidden` unless the session has proven the admin token, or has a role for it.
    func checkAdmin(_ session: Session) throws(AdminError) {
        if let role = session.credential.owner.role {
            guard role.console == .cluster else {
                throw AdminError(.forbidden, "the role \(role.name) does not have the cluster pages")
            }
            return
        }
        guard session.token.claimsAdmin else {
            throw AdminError(.forbidden, "this needs the admin token: sign in again with it")
        }
        guard let token = self.settings.adminToken,
            session.token.isSigned(byAdmin: token, in: self.keys.clusterSecrets())
        else {
            throw AdminError(.forbidden, "wrong admin token")
        }
    }

    /// Takes a request slot of the session's user; followed by one ``endRequest(of:)``.
    ///
    /// - Throws: `unavailable` if the user has its share.
    func beginRequest(of session: Session) throws(AdminError) {
        guard self.slots.take(for: session.credential.owner.id) else {
            throw AdminError(.unavailable, "this user has too many requests in progress: try again")
        }
    }

    func endRequest(of session: Session) { self.slots.release(for: session.credential.owner.id) }

    /// Ends a session on all nodes.
    ///
    /// - Throws: `unavailable` if it has ended on this node only.
    func signOut(_ session: Session) async throws(AdminError) {
        let entry = session.token.signOut
        let now = UInt64(clamping: self.now)
        self.known.withLock { _ = $0.own.add(entry, at: now) }
        do throws(ClusterError) { try await self.cluster.signOut(entry, at: now) } catch {
            throw AdminError(
                .unavailable,
                "the cluster has not stored the sign-out, so the session has ended on this node"
                    + " only; others accept it until it expires or its key is deleted"
            )
        }
    }

    /// Nil if the cluster does not answer.
    private func readSignOuts() async -> SignOutsRecord? {
        if let failure = self.known.withLock({ $0.failure }), self.time.now.elapsed(since: failure) < Self.retryPause {
            return nil
        }
        let record = try? await self.cluster.signOuts()
        self.known.withLock { known in
            known.read = record ?? known.read
            known.failure = record == nil ? self.time.now : nil
        }
        return record
    }

    private func credential(for accessKey: String, token: String? = nil) async throws(AdminError) -> Credential? {
        do throws(ClusterError) {
            return try await self.keys.credential(for: accessKey, token: token)
        } catch {
            throw AdminError(.unavailable, "too few nodes answer to check this key; the root key needs no other node")
        }
    }
}

extension Session {
    /// Refuses a session that may have been signed out on another node.
    ///
    /// Only reports are exempt from this check: an operator needs them most without a quorum.
    func checkConfirmed() throws(AdminError) {
        guard !self.isConfirmed else { return }
        throw AdminError(.unavailable, "too few nodes answer: try again when more of them are up")
    }

    func signer(region: String) -> RequestSigner {
        RequestSigner(
            accessKey: self.token.claims.accessKey,
            secret: self.credential.secret,
            token: self.token.claims.provider?.token,
            region: region
        )
    }
}
