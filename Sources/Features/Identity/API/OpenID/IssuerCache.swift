import OutgoingHTTP
import Runtime
import S3Protocol
import StoreModel
import Synchronization

/// What the discovery of an issuer has returned (OpenID Connect Discovery 1.0).
struct IssuerMetadata: Sendable {
    let keys: WebKeySet
    /// The issuer's addresses for the authorization code flow; an issuer that serves only programs has neither address.
    let authorization: ServerURL?
    let token: ServerURL?
    /// Whether the issuer expects the client secret in the form, and not in the header `Authorization`.
    let takesSecretInForm: Bool
}

/// Fetches and caches the keys of issuers.
///
/// Any client can send a token, so no token may cause unbounded work. One fetch per issuer runs at a time, and
/// two fetches are at least ``pause`` apart. While an issuer fails, only one request waits for a fetch. A token whose
/// key was fetched within ``renewalAge`` never waits. Source: docs/protocol/identities.md, "Issuers".
final class IssuerCache: Sendable {
    /// The age at which an issuer's keys are fetched again, so that a key which the issuer has withdrawn is no longer
    /// accepted.
    static let renewalAge = Duration.seconds(300)
    /// The age at which ``renew(among:)`` fetches an issuer's keys in the background, so that no request has to wait
    /// for them.
    static let backgroundAge = Duration.seconds(240)
    /// The age up to which cached keys are still accepted while their issuer does not answer.
    static let ageMax = Duration.seconds(3_600)
    static let pause = Duration.seconds(5)
    /// The most requests that may wait for an issuer's keys to be fetched again because no cached key matches their
    /// tokens.
    ///
    /// Anyone can cause such a wait with a forged token. Without this limit, the waiting requests could use up the
    /// gateway's capacity for concurrent requests.
    static let waitersMax = 16

    private final class Entry: Sendable {
        struct State {
            var known: (metadata: IssuerMetadata, since: MonotonicInstant)?
            /// When the last fetch has ended, and its error if it has failed.
            var last: (end: MonotonicInstant, error: STSError?)?
            var fetch: AsyncPromise<Void>?
        }

        let state = Mutex(State())
        let waiters = Atomic(0)
    }

    private let transport: any IssuerTransport
    private let environment: Environment
    /// The cache is bounded, because only administrators add issuers, and ``renew(among:)`` removes deleted issuers.
    private let entries = Mutex<[IssuerRecord: Entry]>([:])

    init(transport: any IssuerTransport, environment: Environment) {
        self.transport = transport
        self.environment = environment
    }

    /// Verifies the signature of a token; if no cached key has signed the token, the issuer's keys are fetched again.
    func verify(_ token: WebToken, by issuer: IssuerRecord) async throws(STSError) {
        for isRetry in [false, true] {
            let keys = try await self.metadata(of: issuer, needsNew: isRetry).keys
            if await self.environment.threads.run({ keys.verifies(token) }) { return }
        }
        throw .token("is altered, or no present key of its issuer has signed it")
    }

    /// Returns the addresses and keys of an issuer.
    ///
    /// With `needsNew` they come from a fetch that is at most ``pause`` old.
    func metadata(of issuer: IssuerRecord, needsNew: Bool = false) async throws(STSError) -> IssuerMetadata {
        let entry = self.entries.withLock { entries in
            let entry = entries[issuer] ?? Entry()
            entries[issuer] = entry
            return entry
        }
        func known(within age: Duration) -> IssuerMetadata? {
            guard let known = entry.state.withLock({ $0.known }),
                self.environment.time.now.elapsed(since: known.since) < age
            else { return nil }
            return known.metadata
        }
        if !needsNew, let metadata = known(within: Self.renewalAge) { return metadata }
        let waiters = entry.waiters.add(1, ordering: .relaxed).newValue
        defer { entry.waiters.subtract(1, ordering: .relaxed) }
        if needsNew, waiters > Self.waitersMax, entry.state.withLock({ $0.fetch != nil }) {
            throw .issuer("too many tokens wait for its new keys")
        }
        await self.refresh(entry, of: issuer)?.value
        let error = entry.state.withLock { $0.last?.error }
        if !needsNew || error == nil, let metadata = known(within: Self.ageMax) { return metadata }
        throw error ?? .issuer("its keys are not known yet")
    }

    /// Starts background fetches of the cached keys that have reached ``backgroundAge``, and removes deleted issuers
    /// from the cache.
    ///
    /// Without these fetches, a node that receives no tokens would not notice that an issuer has withdrawn a key. If
    /// the issuer then became unreachable, the node would accept the withdrawn key until the cached keys reach
    /// ``ageMax``.
    ///
    /// The closure `issuers` returns the configured issuers, or nil if they cannot be read.
    func renew(among issuers: () async -> Set<IssuerRecord>?) async {
        let now = self.environment.time.now
        let due = self.entries.withLock { $0 }.filter { _, entry in
            let state = entry.state.withLock { $0 }
            let age = state.known.map { now.elapsed(since: $0.since) } ?? Self.ageMax
            return age >= Self.backgroundAge && state.fetch == nil
        }
        guard !due.isEmpty else { return }
        let present = await issuers()
        for (issuer, entry) in due {
            let since = entry.state.withLock { $0.known?.since }
            if present?.contains(issuer) == false {
                self.entries.withLock { $0[issuer] = nil }
            } else if let since, now.elapsed(since: since) < Self.ageMax {
                // Renew the issuer's signing keys in the background only while they are younger than `ageMax`. Older
                // keys are no longer accepted anyway, and are fetched again when the next token of this issuer has to
                // be verified.
                _ = self.refresh(entry, of: issuer)
            }
        }
    }

    /// Begins to fetch an issuer's keys, unless a fetch is running or has just ended.
    ///
    /// - Returns: the fetch for which a request should wait.
    private func refresh(_ entry: Entry, of issuer: IssuerRecord) -> AsyncPromise<Void>? {
        let own = AsyncPromise<Void>()
        let awaited: AsyncPromise<Void>? = entry.state.withLock { state in
            if let fetch = state.fetch { return state.last?.error == nil ? fetch : nil }
            if let last = state.last, self.environment.time.now.elapsed(since: last.end) < Self.pause {
                return nil
            }
            state.fetch = own
            return own
        }
        if awaited === own {
            // The fetch runs in the background, since the request that begins it may be cancelled.
            self.environment.background.run {
                var state = entry.state.withLock { $0 }
                let start = self.environment.time.now
                do throws(STSError) {
                    state.known = (try await self.discover(issuer), start)
                    state.last = (self.environment.time.now, nil)
                } catch { state.last = (self.environment.time.now, error) }
                state.fetch = nil
                entry.state.withLock { $0 = state }
                own.fulfil(())
            }
        }
        return awaited
    }

    /// Reads the discovery document and the keys, without the cache.
    func discover(_ issuer: IssuerRecord) async throws(STSError) -> IssuerMetadata {
        guard let url = issuer.discoveryAddress else { throw .issuer("its URL is invalid") }
        let proof = try await self.authorization(for: issuer)
        let document = try await self.document(IssuerRequest(url: url, caFile: issuer.caFile, authorization: proof))
        guard document["issuer"]?.text == issuer.url else {
            throw .issuer("its discovery names the issuer \(document["issuer"]?.text?.prefix(200) ?? "-")")
        }
        guard let location = document["jwks_uri"]?.text.flatMap(issuer.addressForNodes) else {
            throw .issuer("it has no jwks_uri with HTTPS")
        }
        guard
            let keys = WebKeySet(
                try await self.document(IssuerRequest(url: location, caFile: issuer.caFile, authorization: proof))
            )
        else { throw .issuer("its jwks_uri has no key set") }
        return IssuerMetadata(
            keys: keys,
            authorization: document["authorization_endpoint"]?.text.flatMap(issuer.addressForBrowsers),
            token: document["token_endpoint"]?.text.flatMap(issuer.addressForNodes),
            takesSecretInForm: document["token_endpoint_auth_methods_supported"]?.texts?.contains("client_secret_basic")
                == false
        )
    }

    /// Sends a request whose answer is a JSON object.
    func document(_ request: IssuerRequest) async throws(STSError) -> JSONValue {
        let response: (status: Int, text: String)
        do { response = try await self.transport.send(request) } catch { throw .issuer("\(error)") }
        let document = await self.environment.threads.run {
            JSONValue(object: Array(response.text.utf8))
        }
        guard response.status == 200 else {
            let code = request.form == nil ? nil : document?["error"]?.text?.prefix(40)
            throw .issuer("it answers with the status \(response.status)" + (code.map { " (\($0))" } ?? ""))
        }
        guard let document else { throw .issuer("its answer is no JSON object") }
        return document
    }

    /// Returns the header `Authorization` with the bearer token from the issuer's token file.
    ///
    /// The file is sent only if it holds a token of this very issuer. Otherwise an administrator could read any file of
    /// a node this way.
    private func authorization(for issuer: IssuerRecord) async throws(STSError) -> String? {
        guard !issuer.tokenFile.isEmpty else { return nil }
        let line = (try? await self.transport.read(file: issuer.tokenFile))?.prefix { $0 > 0x20 }
        let text = String(decoding: line ?? [], as: UTF8.self)
        guard (try? WebToken(parsing: text))?.issuer == issuer.url else {
            throw .issuer("its token file is unreadable, or has no token of this issuer")
        }
        return "Bearer " + text
    }
}
