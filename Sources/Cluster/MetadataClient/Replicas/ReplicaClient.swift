import PeerProtocol
import Register
import Runtime
import StoreModel

/// A register request as replicas get it.
struct ReplicaRequest: Sendable {
    let key: RegisterKey
    let epoch: UInt64
    let whole: RegisterRequest
    /// A shorter form of the request that omits data which replicas probably have.
    ///
    /// An accept only names its detached segment list; a read sends the ballot of ``ownRow``.
    let short: RegisterRequest?
    /// The local replica's reply to a read, if it was read before the others.
    let ownRow: RegisterReply?

    init(
        _ whole: RegisterRequest,
        about key: RegisterKey,
        under epoch: UInt64,
        short: RegisterRequest? = nil,
        ownRow: RegisterReply? = nil
    ) {
        self.key = key
        self.epoch = epoch
        self.whole = whole
        self.short = short
        self.ownRow = ownRow
    }

    /// The request that is sent first: the short form if there is one.
    var first: RegisterRequest { self.short ?? self.whole }
}

/// Sends a register request to one replica: to the own one as a typed value, to others as a message.
final class ReplicaClient: Sendable {
    let caller: PeerCaller
    let environment: Environment
    let settings: MetadataSettings
    let instruments: MetadataInstruments
    let selector: ReplicaSelector
    let hedgeTimer: HedgeTimer
    let own: NodeID
    let local: any LocalStorage
    private let health: NodeHealth
    private let detachedLists: DetachedListCache

    init(
        caller: PeerCaller,
        local: any LocalStorage,
        environment: Environment,
        health: NodeHealth,
        settings: MetadataSettings,
        instruments: MetadataInstruments
    ) {
        self.caller = caller
        self.environment = environment
        self.settings = settings
        self.instruments = instruments
        self.selector = ReplicaSelector(
            own: caller.own,
            health: health,
            slow: NodeHealth(time: environment.time, suspicion: health.suspicion, hedgeDelay: health.hedgeDelay),
            roundTrips: local.roundTrips
        )
        self.hedgeTimer = HedgeTimer(after: settings.readHedgeDelay, environment: environment)
        self.own = caller.own
        self.local = local
        self.health = health
        self.detachedLists = DetachedListCache(leastBytes: settings.detachedListBytes)
    }

    func request(_ request: RegisterRequest, about key: RegisterKey, under epoch: UInt64) -> ReplicaRequest {
        let short = self.detachedLists.shortened(request, about: key)
        return ReplicaRequest(request, about: key, under: epoch, short: short)
    }

    /// Builds a read request, which is conditional if the local replica, read here, has a row.
    ///
    /// Other replicas with the same ballot then send no value, as in Cassandra's digest reads. Source:
    /// docs/protocol/registers.md, "Reads".
    func read(_ key: RegisterKey, of group: ReplicaGroup) -> ReplicaRequest {
        var ownRow: RegisterReply?
        var short: RegisterRequest?
        if group.members.contains(self.own) {
            ownRow = self.tryOwnReply(to: ReplicaRequest(.read, about: key, under: group.epoch))
        }
        if case .row(let accepted, _)? = ownRow, accepted != .zero {
            short = .readIfChanged(accepted)
        }
        return ReplicaRequest(.read, about: key, under: group.epoch, short: short, ownRow: ownRow)
    }

    /// The local replica's reply; nil if that needs ``reply(to:from:after:)``.
    func tryOwnReply(to request: ReplicaRequest) -> RegisterReply? {
        request.ownRow
            ?? self.local.tryExecute(request.first, on: request.key, under: request.epoch).flatMap {
                self.received($0, to: request, from: self.own)
            }
    }

    /// Decodes the reply to the first message; nil if ``reply(to:from:after:)`` must handle it.
    func tryReply(in result: CallResult, to request: ReplicaRequest, from node: NodeID) -> RegisterReply? {
        guard case .success(let message) = result, case .register(let reply)? = try? PeerReply(message) else {
            return nil
        }
        if case .detachedListMissing = reply { return nil }
        return self.received(reply, to: request, from: node)
    }

    /// Sends a request to a replica and returns its reply; nil if it fails or its row is corrupt.
    ///
    /// A replica without the detached segment list gets the whole request after the short one. `first` is the result of
    /// the first message, if that has been sent already.
    func reply(to request: ReplicaRequest, from node: NodeID, after first: CallResult? = nil) async -> RegisterReply? {
        let key = request.key
        do throws(PeerCallError) {
            let reply = try await self.call(node, request: request, after: first)
            guard case .detachedListMissing = reply, request.short != nil else {
                return self.received(reply, to: request, from: node)
            }
            self.health.heard(node)
            self.detachedLists.remove(key)
            let whole = ReplicaRequest(request.whole, about: key, under: request.epoch)
            return self.received(try await self.call(node, request: whole), to: whole, from: node)
        } catch {
            self.instruments.failed(key, on: node, error)
            return nil
        }
    }

    private func call(
        _ node: NodeID,
        request: ReplicaRequest,
        after first: CallResult? = nil
    ) async throws(PeerCallError) -> RegisterReply {
        if node == self.own {
            return try await self.local.register(request.key, request.first, under: request.epoch)
        }
        return try await self.caller.register(
            request.key,
            request.first,
            on: node,
            under: request.epoch,
            within: self.settings.registerTimeout,
            after: first
        )
    }

    /// Records a reply, and returns it unless the row is corrupt.
    private func received(_ reply: RegisterReply, to request: ReplicaRequest, from node: NodeID) -> RegisterReply? {
        self.health.heard(node)
        if case .unchanged = reply { return request.short == nil ? nil : request.ownRow }
        #if INJECTED_BUGS
        if self.settings.injects(.changedRowCountsAsUnchanged), request.short != nil, let own = request.ownRow {
            return own
        }
        if self.settings.injects(.absentIsTombstone), reply.isTombstone { return .noRow }
        #endif
        if request.short == nil {
            self.detachedLists.observe(reply, to: request.whole, about: request.key)
        }
        if case .corrupt = reply { return nil }
        return reply
    }
}
