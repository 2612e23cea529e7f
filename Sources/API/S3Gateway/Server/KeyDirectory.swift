package import ObjectStore
package import Runtime
package import S3Protocol
package import StoreModel
import Synchronization

/// Access keys and users: those of the settings, and a cache of those created in the cluster.
///
/// The cache is valid for ``ageMax`` from the beginning of the read that filled it, so that requests do not wait for
/// the cluster: after that time a deleted key is rejected. An unknown key is looked up in the cluster at once, but at
/// most once per ``searchPause``. Source: docs/protocol/identities.md.
package final class KeyDirectory: Credentials {
    /// Maximum age of the cache.
    package static let ageMax = Duration.seconds(5)
    /// Age at which the cache is refreshed in the background.
    static let renewalAge = Duration.seconds(2)
    /// Shortest time between two reads for unknown keys.
    static let searchPause = Duration.milliseconds(250)

    private typealias Outcome = Result<Snapshot, ClusterError>

    /// The result of a read.
    private struct Snapshot {
        let begun: MonotonicInstant
        let index: IdentityIndex
    }

    /// A read in flight.
    private struct Reading {
        let begun: MonotonicInstant
        let outcome = AsyncPromise<Outcome>()
    }

    private struct State {
        var snapshot: Snapshot?
        var reading: Reading?
        /// When an unknown key was last looked up.
        var searched: MonotonicInstant?
        /// When this node has last learned of a change; earlier reads do not count.
        var changed: MonotonicInstant?
    }

    /// Returns the valid secrets of the cluster, never none; the first one signs new tokens.
    package let clusterSecrets: @Sendable () -> [SecretKey]
    let sessions = SessionCache()
    private let fixed: FixedCredentials
    private let readKeys: @Sendable () async throws(ClusterError) -> AccessKeysRecord
    package let environment: Environment
    private let state = Mutex(State())
    /// The root user's credential if it differs from that of ``fixed``, and the last use of its previous secret.
    private let rotation = Mutex<(root: Credential?, used: MonotonicInstant?)>((nil, nil))

    /// The settings' keys and users, `fixed`, take precedence over the cluster's.
    ///
    /// `readKeys` returns all keys of the cluster, as of some instant during the call.
    package init(
        fixed: FixedCredentials,
        environment: Environment,
        clusterSecrets: @escaping @Sendable () -> [SecretKey],
        readKeys: @escaping @Sendable () async throws(ClusterError) -> AccessKeysRecord
    ) {
        self.fixed = fixed
        self.clusterSecrets = clusterSecrets
        self.readKeys = readKeys
        self.environment = environment
    }

    package var root: S3User { self.fixed.root }

    package func credential(for accessKey: String) async throws(ClusterError) -> Credential? {
        if let root = self.rootCredential(for: accessKey) { return root }
        return try await self.find { $0.credentials[accessKey] }
    }

    /// Searches the cache, and then the cluster unless that has just happened.
    func find<Value>(_ search: (IdentityIndex) -> Value?) async throws(ClusterError) -> Value? {
        let now = self.now
        if let known = search(try await self.current(now).index) { return known }
        guard self.maySearch(now) else { return nil }
        return search(try await self.snapshot(begunFrom: now).index)
    }

    /// The keys and identities of the cache.
    package func index() async throws(ClusterError) -> IdentityIndex {
        try await self.current(self.now).index
    }

    /// The keys and identities by a read that begins after this call; callers share such reads.
    package func latestIndex() async throws(ClusterError) -> IdentityIndex {
        try await self.snapshot(begunFrom: self.now).index
    }

    /// Makes all later requests wait for a new read, since the register has changed.
    package func invalidate() { self.state.withLock { $0.changed = self.now } }

    package func users() async -> UserDirectory {
        do throws(ClusterError) {
            return try await self.index().users
        } catch {
            // Used for display only: an expired cache is better than none.
            return self.state.withLock { $0.snapshot?.index.users } ?? self.fixed.directory
        }
    }

    package func latestUsers() async throws(ClusterError) -> UserDirectory {
        let now = self.now
        guard self.maySearch(now) else { return try await self.current(now).index.users }
        return try await self.snapshot(begunFrom: now).index.users
    }

    package func decidingTags() async throws(ClusterError) -> Set<String> { try await self.index().decidingTags }

    // MARK: Rotation of the root user's secret

    /// Replaces the root user's secret; a second one is its previous secret.
    package func setRootSecrets(_ secrets: [SecretKey]) {
        precondition((1...2).contains(secrets.count), "At most two secrets are valid.")
        let root = Credential(secret: secrets[0], owner: self.root, previousSecret: secrets.dropFirst().first)
        self.rotation.withLock { rotation in
            let isSame = rotation.root?.secret == root.secret && rotation.root?.previousSecret == root.previousSecret
            rotation = (root, isSame ? rotation.used : nil)
        }
    }

    package func recordUseOfPreviousSecret() {
        self.rotation.withLock { $0.used = self.now }
    }

    /// The time since a request was signed with the previous secret; nil if none was.
    package var previousSecretIdleTime: Duration? {
        self.rotation.withLock { $0.used }.map { self.now.elapsed(since: $0) }
    }

    /// Nil for any other key than the root key, which alone needs no read of the cluster.
    func rootCredential(for accessKey: String) -> Credential? {
        guard let credential = self.fixed.known(accessKey), credential.owner == self.root else { return nil }
        return self.rotation.withLock { $0.root } ?? credential
    }

    // MARK: Cache

    private var now: MonotonicInstant { self.environment.time.now }

    private func maySearch(_ now: MonotonicInstant) -> Bool {
        self.state.withLock { state in
            if let last = state.searched, now < last.advanced(by: Self.searchPause) { return false }
            state.searched = now
            return true
        }
    }

    /// The valid cache for a request that arrives now; refreshes it in time.
    private func current(_ now: MonotonicInstant) async throws(ClusterError) -> Snapshot {
        let oldest = now.advanced(by: .zero - Self.ageMax)
        let changed = self.state.withLock { $0.changed } ?? oldest
        let snapshot = try await self.snapshot(begunFrom: max(oldest, changed))
        if snapshot.begun.advanced(by: Self.renewalAge) <= now { _ = self.reading() }
        return snapshot
    }

    /// The result of a read that did not begin before `least`; waits for one if necessary.
    ///
    /// Terminates: it waits at most once for a read that began too early.
    private func snapshot(begunFrom least: MonotonicInstant) async throws(ClusterError) -> Snapshot {
        while true {
            if let known = self.state.withLock({ $0.snapshot }), known.begun >= least {
                return known
            }
            let reading = self.reading()
            let outcome = await reading.outcome.value
            if reading.begun >= least { return try outcome.get() }
        }
    }

    /// The read in flight; begins one if there is none.
    ///
    /// It runs in the background, since the request that begins it may be cancelled.
    private func reading() -> Reading {
        let (reading, isNew) = self.state.withLock { state in
            if let reading = state.reading { return (reading, false) }
            let reading = Reading(begun: self.now)
            state.reading = reading
            return (reading, true)
        }
        if isNew {
            // The result serves other requests, too.
            RequestContext.$current.withValue(nil) {
                _ = self.environment.background.run { await self.read(reading) }
            }
        }
        return reading
    }

    private func read(_ reading: Reading) async {
        let outcome: Outcome
        do throws(ClusterError) {
            let index = await self.index(of: try await self.readKeys())
            outcome = .success(Snapshot(begun: reading.begun, index: index))
        } catch { outcome = .failure(error) }
        self.state.withLock { state in
            state.reading = nil
            if case .success(let snapshot) = outcome { state.snapshot = snapshot }
        }
        reading.outcome.fulfil(outcome)
    }

    /// Keeps the last index while the record is the same; policies are parsed on a worker thread.
    private func index(of record: AccessKeysRecord) async -> IdentityIndex {
        let previous = self.state.withLock { $0.snapshot?.index }
        if let previous, previous.record == record { return previous }
        return await self.environment.threads.run {
            IdentityIndex(record, fixed: self.fixed, previous: previous)
        }
    }
}
