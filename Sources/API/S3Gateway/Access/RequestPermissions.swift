import AccessPolicy
import HTTPServer
import ObjectStore
import Runtime
import S3Protocol
import StoreModel
import Synchronization

/// Keeps the authorization of one request true until its end (time of check to time of use).
///
/// Problem: a request is authorized at its head, and its body may last for weeks. Meanwhile its key may be deleted, a
/// policy changed, or its bucket replaced. Idea: the first read of a bucket pins its id for the whole request, and an
/// authorization expires after ``lifetime``. The store calls ``confirm()`` before each change, which authorizes the
/// request again if that has happened.
///
/// Source: docs/protocol/authorization.md.
final class RequestPermissions: RevocablePermissions {
    /// Repeats the decisions of a handler on a request that has just been authorized again.
    ///
    /// `hasNewRules` says whether the sender's policies or the bucket's rules have changed.
    typealias Recheck = @Sendable (GatewayRequest, _ hasNewRules: Bool) async throws(S3Error) -> Void

    /// The time for which an authorization permits changes.
    static let lifetime = Duration.milliseconds(500)
    /// The time between two authorizations while content is received or sent.
    static let transferInterval = Duration.seconds(10)
    /// The time without a successful authorization after which a failed one ends a download.
    static let unconfirmedMax = Duration.seconds(30)

    /// The answer to a request that is still allowed, but was prepared under other rules.
    static let outdated = S3Error(
        .slowDown,
        "Nothing was written: the permissions of this request have changed while it waited. " + "Please send it again."
    )

    static let abandoned = S3Error(ClusterError(.cancelled), about: ErrorSubject())

    private struct State {
        /// The request's own bucket, and the source of a copy or a fork.
        var buckets: [(name: BucketName, id: BucketID)] = []
        /// When the last successful authorization began.
        var confirmed: MonotonicInstant
        /// Nil before the authorization and after the response.
        var authorized: (request: GatewayRequest, operation: S3Operation)?
        var recheck: Recheck?
        var renewal: (began: MonotonicInstant, refusal: AsyncPromise<S3Error?>)?
        var lateBody: [UInt8]?
    }

    private let body: HTTPRequestBody
    private let control: AccessControl
    private let time: any TimeSource
    private let checkSession: S3Service.SessionCheck?
    private let state: Mutex<State>

    init(
        of exchange: HTTPExchange,
        since start: MonotonicInstant,
        control: AccessControl,
        time: any TimeSource,
        checkSession: S3Service.SessionCheck?
    ) {
        self.body = exchange.body
        self.control = control
        self.time = time
        self.checkSession = checkSession
        self.state = Mutex(State(confirmed: start))
    }

    // MARK: - Buckets

    /// Pins the id of a bucket that the request has read; false if it has read another one before.
    func pin(_ id: BucketID, as name: BucketName) -> Bool {
        self.state.withLock { state in
            if let pinned = state.buckets.first(where: { $0.name == name }) {
                return pinned.id == id
            }
            state.buckets.append((name, id))
            return true
        }
    }

    /// The bucket of this name for which the request was authorized.
    func reference(to name: BucketName, for sender: S3User?) -> BucketReference {
        var id = self.state.withLock { $0.buckets.first { $0.name == name }?.id }
        if id == nil, !Authorizer.isUnrestricted(sender) {
            assertionFailure("Only the root key is authorized without a read of its bucket.")
            id = .unstored
        }
        return BucketReference(name, id: id, permissions: self)
    }

    // MARK: - Authorizing again

    /// The time since the last successful authorization began.
    var age: Duration { self.time.now.elapsed(since: self.state.withLock { $0.confirmed }) }

    /// Authorizes the request at its head, and keeps it until ``end()``.
    func authorize(_ request: GatewayRequest, as operation: S3Operation) async throws(S3Error) -> GatewayRequest {
        let authorized = try await self.control.authorize(request, operation: operation)
        self.keep(authorized, as: operation)
        return authorized
    }

    /// Keeps a request that has just been authorized until ``end()``, so that it can be authorized again.
    func keep(_ request: GatewayRequest, as operation: S3Operation) {
        self.state.withLock { $0.authorized = (request, operation) }
    }

    /// Releases the request, which refers to this object.
    func end() {
        self.state.withLock { state in
            state.authorized = nil
            state.recheck = nil
        }
    }

    /// See ``GatewayRequest/onRenewal(_:)``.
    func onRenewal(_ recheck: @escaping Recheck) { self.state.withLock { $0.recheck = recheck } }

    var isAbandoned: Bool { self.body.isAbandoned() }

    func confirm() async throws(ClusterError) {
        guard !self.isAbandoned else { throw ClusterError(.cancelled) }
        guard let refusal = await self.refusal(ifOlderThan: Self.lifetime) else { return }
        throw ClusterError(.notAuthorized, cause: refusal)
    }

    /// Ends an upload whose right has ended; an outage of the cluster is left to its commit.
    func checkUpload() async throws(S3Error) {
        if let refusal = await self.refusal(ifOlderThan: Self.transferInterval), refusal.status < 500 {
            throw refusal
        }
    }

    /// Authorizes a download at intervals, and returns why it has to end; nil if it is cancelled.
    func watchDownload() async -> S3Error? {
        while true {
            await self.time.sleep(for: Self.transferInterval)
            if Task.isCancelled { return nil }
            guard let refusal = await self.refusal(ifOlderThan: Self.lifetime) else { continue }
            if refusal.status < 500 || self.age >= Self.unconfirmedMax { return refusal }
        }
    }

    /// Why the request may not go on; the keys of a DeleteObjects share one renewal.
    private func refusal(ifOlderThan ageMax: Duration) async -> S3Error? {
        guard self.age >= ageMax else { return nil }
        let now = self.time.now
        let own = AsyncPromise<S3Error?>()
        let shared: AsyncPromise<S3Error?>? = self.state.withLock { state in
            if let last = state.renewal, now.elapsed(since: last.began) < ageMax {
                return last.refusal
            }
            state.renewal = (now, own)
            return nil
        }
        if let shared { return await shared.value }
        let recheck = self.state.withLock { $0.recheck }
        var refusal: S3Error?
        do throws(S3Error) { _ = try await self.renew(recheck) } catch { refusal = error }
        own.fulfil(refusal)
        return refusal
    }

    /// Authorizes the request under the present key, policies and bucket.
    private func renew(_ recheck: Recheck?) async throws(S3Error) -> GatewayRequest {
        let began = self.time.now
        guard let (old, operation) = self.state.withLock({ $0.authorized }) else { throw Self.outdated }
        if let refusal = await self.checkSession?() { throw refusal }
        let sender = try await old.sender.renewed(by: self.control.credentials, at: old.now)
        let new = try await self.control.authorize(old.renewed(as: sender), operation: operation)
        let hasNewRules = !new.hasRules(of: old)
        guard recheck != nil || !hasNewRules else { throw Self.outdated }
        try await recheck?(new, hasNewRules)
        self.state.withLock { state in
            state.confirmed = max(state.confirmed, began)
            state.authorized?.request = new
        }
        return new
    }

    // MARK: - Documents

    /// Receives a body that a handler needs as a whole, before it has changed anything.
    ///
    /// - Throws: ``outdated`` if the body has outlasted the authorization; ``run(_:handler:)`` then starts the handler
    ///   again, which gets the same bytes.
    func document(
        of request: GatewayRequest,
        read: () async throws(S3Error) -> [UInt8]
    ) async throws(S3Error) -> [UInt8] {
        if let body = self.state.withLock({ $0.lateBody.take() }) { return body }
        // A renewal during the body does not reach the handler, which has the old request.
        let authorized = self.state.withLock { $0.confirmed }
        async let _ = self.pinBucket(ofWaiting: request)
        let body = try await read()
        guard self.time.now.elapsed(since: authorized) >= Self.lifetime else { return body }
        self.state.withLock { $0.lateBody = body }
        throw Self.outdated
    }

    /// Reads the bucket for the root key, too, once its request has to wait.
    private func pinBucket(ofWaiting request: GatewayRequest) async {
        // The bucket of a creation need not exist.
        guard request.access == nil, let name = request.resource.bucket,
            self.state.withLock({ $0.authorized?.operation.authority }) != .authenticatedUsers
        else { return }
        // The end of the body cancels this loop.
        while true {
            await self.time.sleep(for: Self.lifetime)
            if Task.isCancelled { return }
            do throws(ClusterError) { _ = try await self.control.bucket(name, for: request) } catch {
                guard error.code == .bucketNotFound else { continue }
                _ = self.pin(.unstored, as: name)
            }
            return
        }
    }

    /// Runs a handler, and once more under a new authorization if its document has come late.
    func run(
        _ request: GatewayRequest,
        handler: (GatewayRequest) async throws(S3Error) -> GatewayResponse
    ) async throws(S3Error) -> GatewayResponse {
        do throws(S3Error) { return try await handler(request) } catch {
            guard self.state.withLock({ $0.lateBody != nil }) else { throw error }
        }
        return try await handler(self.renew { _, _ in })
    }
}

extension GatewayRequest {
    /// Whether both requests were authorized by the same policies and settings.
    fileprivate func hasRules(of other: GatewayRequest) -> Bool {
        let own = self.sender.user?.rules
        let others = other.sender.user?.rules
        let new = self.access?.bucket.settings
        let old = other.access?.bucket.settings
        let kinds: [BucketDocument.Kind] = [.policy, .publicAccessBlock, .ownershipControls, .acceptedSource]
        return own?.policies.map(\.stored) == others?.policies.map(\.stored)
            && own?.boundaries.map(\.stored) == others?.boundaries.map(\.stored)
            && own?.attributes == others?.attributes && own?.isOfMinIO == others?.isOfMinIO
            && new?.access == old?.access
            && kinds.allSatisfy { new?[$0] == old?[$0] }
    }
}
