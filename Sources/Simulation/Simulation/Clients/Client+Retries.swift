import Coordinator
import ObjectStore
import SimulatedRuntime
import StorageNode
import StoreModel
import Synchronization

/// The client tokens of a run.
///
/// Each client is a user of its own and counts from 0, so different users have equal tokens. A client also sends the
/// first tries of many requests with one id, as forked processes do.
final class ClientTokens: Sendable {
    private let countMax: Int
    /// For each key, the client of each token.
    private let issued = Mutex<[Int: [Int]]>([:])
    /// For each client, how often it has given up its colliding id.
    private let collisions = Mutex<[Int: Int]>([:])

    /// A key gets no more tokens than it remembers requests, so that every retry is recognized.
    init(_ scenario: Scenario) {
        self.countMax = scenario.hasRetries ? Limit.recentRequests : 0
    }

    /// With `collides` the token is that of a first try, and has the id of earlier requests.
    func next(for client: Int, key: Int, collides: Bool) -> ClientToken? {
        self.issued.withLock { issued in
            let clients = issued[key, default: []]
            guard clients.count < self.countMax else { return nil }
            issued[key] = clients + [client]
            let text =
                collides
                ? "forked \(self.collisions.withLock { $0[client, default: 0] })" : "\(clients.count { $0 == client })"
            return ClientToken(text, accessKey: "c\(client)", isFirstTry: collides)
        }
    }

    /// Gives a client another colliding id, since a first try with this one may be in flight.
    ///
    /// That try is executed whenever it arrives, and replaces what a later retry would find.
    func replaceCollidingID(of client: Int) {
        self.collisions.withLock { $0[client, default: 0] += 1 }
    }
}

/// Lost answers: a client sends a write again, after its first try or while that is in flight.
extension Client {
    /// Errors after which a client retries.
    private static let transient: [ClusterError.Code] = [
        .busy, .quorumUnavailable, .cancelled, .outcomeUnknown, .dataUnavailable, .storageFull, .notReady,
        .internalError, .versionGone,
    ]

    /// A token for a write of a key; nil if it is sent once.
    func token(for key: Int, at member: Member) -> ClientToken? {
        guard self.workload.retryPermille > 0, self.number <= self.workload.clients,
            self.draw({ $0.chance(permille: self.workload.retryPermille) })
        else { return nil }
        let collides = self.draw { $0.chance(permille: 400) }
        return self.tokens.next(for: self.number, key: key, collides: collides)
    }

    /// Executes a write: once without a token, otherwise twice at about the same time and once more afterwards.
    ///
    /// A declared first try is executed whenever it arrives, so it is retried only after it has taken effect.
    ///
    /// `effect` returns what identifies the change behind a success; nil if there may be none. `send` sends one try
    /// with its token.
    ///
    /// - Returns: The result of all tries as one operation; nil if its outcome is unknown.
    func execute<Value: Sendable>(
        _ call: Call,
        _ token: ClientToken?,
        effect: (Value) -> String?,
        _ send: @escaping @Sendable (Coordinator, ClientToken?) async throws(ClusterError) -> Value
    ) async -> Result<Value, ClusterError>? {
        func body(_ token: ClientToken?) -> @Sendable (Coordinator) async throws(ClusterError) -> Value {
            { coordinator throws(ClusterError) in try await send(coordinator, token) }
        }
        guard var retried = token else { return await self.execute(call, body(nil)) }
        retried.isFirstTry = false
        let first = body(token)
        let again = body(retried)
        let earlier: [Result<Value, ClusterError>?]
        if token == retried {
            async let second = self.retry(call, again)
            earlier = [await self.execute(call, first), await second]
        } else {
            let result = await self.execute(call, first)
            if Self.isUnknown(result) { self.tokens.replaceCollidingID(of: self.number) }
            guard case .success(let value)? = result, effect(value) != nil else { return result }
            earlier = [result]
        }
        let last = await self.retry(call, again)
        if token != retried, Self.isUnknown(last) {
            self.tokens.replaceCollidingID(of: self.number)
        }

        func successes(_ results: [Result<Value, ClusterError>?]) -> [Value] {
            results.compactMap { if case .success(let value)? = $0 { value } else { nil } }
        }
        if case .failure(let error)? = last, !Self.transient.contains(error.code), !successes(earlier).isEmpty {
            self.reportRetry(call, "refused after it had succeeded: \(error)")
        }
        let all = earlier + [last]
        let effects = successes(all).compactMap(effect)
        if Set(effects).count > 1 { self.reportRetry(call, "different answers: \(effects)") }
        if effects.isEmpty, all.contains(where: Self.isUnknown) { return nil }
        return successes(all).first.map { .success($0) } ?? last
    }

    private func retry<Value: Sendable>(
        _ call: Call,
        _ body: @escaping @Sendable (Coordinator) async throws(ClusterError) -> Value
    ) async -> Result<Value, ClusterError>? {
        let longest = self.draw { $0.pick([1_000, 20_000, 200_000]) }
        let pause = self.draw { $0.number(in: 0...longest) }
        await self.simulator.sleep(nanoseconds: UInt64(pause) * 1_000)
        let ready = self.cluster.all.filter { $0.coordinator != nil && self.uses($0) }
        guard !ready.isEmpty else { return .failure(ClusterError(.notReady)) }
        let member = self.draw { $0.pick(ready) }
        return await self.execute(Call(call.number, "\(call.what) again", member, call.start), body)
    }

    private func reportRetry(_ call: Call, _ details: String) {
        self.history.report(Violation(.notIdempotent, "#\(call.number) \(call.what): \(details)"))
    }
}

extension ObjectSummary {
    /// What all answers to one write have in common.
    var effect: String? { "\(self.version) \(self.etag)" }
}
