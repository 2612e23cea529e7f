package import ObjectStore
package import Runtime
package import S3Protocol
package import StoreModel
import Synchronization

/// Access keys and users: those of the settings, and a cache of those created in the cluster.
///
/// The cache is valid for ``ageMax`` from the beginning of the read that filled it, so that
/// requests do not wait for the cluster: after that time a deleted key is rejected. An unknown key
/// is looked up in the cluster at once, but at most once per ``searchPause``. Source:
/// docs/protocol/registers.md, "Access keys".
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
        let credentials: [String: Credential]
        let users: UserDirectory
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
    }

    private let fixed: FixedCredentials
    private let readKeys: @Sendable () async throws(ClusterError) -> [AccessKey]
    private let environment: Environment
    private let state = Mutex(State())
    /// The root user's credential if it differs from that of ``fixed``, and the last use of its
    /// previous secret.
    private let rotation = Mutex<(root: Credential?, used: MonotonicInstant?)>((nil, nil))

    /// The settings' keys and users, `fixed`, take precedence over the cluster's.
    ///
    /// `readKeys` returns all keys of the cluster, as of some instant during the call.
    package init(
        fixed: FixedCredentials,
        environment: Environment,
        readKeys: @escaping @Sendable () async throws(ClusterError) -> [AccessKey]
    ) {
        self.fixed = fixed
        self.readKeys = readKeys
        self.environment = environment
    }

    package var root: S3User { self.fixed.root }

    package func credential(
        for accessKey: String
    ) async throws(ClusterError) -> Credential? {
        if let fixed = self.fixed.known(accessKey) { return self.rotated(fixed) }
        let now = self.now
        let snapshot = try await self.current(now)
        if let known = snapshot.credentials[accessKey] { return known }
        guard self.maySearch(now) else { return nil }
        return try await self.snapshot(begunFrom: now).credentials[accessKey]
    }

    package func users() async -> UserDirectory {
        do throws(ClusterError) {
            return try await self.current(self.now).users
        } catch {
            // Used for display only: an expired cache is better than none.
            return self.state.withLock { $0.snapshot?.users } ?? self.fixed.directory
        }
    }

    package func latestUsers() async throws(ClusterError) -> UserDirectory {
        let now = self.now
        guard self.maySearch(now) else { return try await self.current(now).users }
        return try await self.snapshot(begunFrom: now).users
    }

    // MARK: Rotation of the root user's secret

    /// Replaces the root user's secret; a second one is its previous secret.
    package func setRootSecrets(_ secrets: [SecretKey]) {
        precondition((1...2).contains(secrets.count), "At most two secrets are valid.")
        let root = Credential(
            secret: secrets[0],
            owner: self.root,
            previousSecret: secrets.dropFirst().first
        )
        self.rotation.withLock { rotation in
            let isSame =
                rotation.root?.secret == root.secret
                && rotation.root?.previousSecret == root.previousSecret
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

    private func rotated(_ credential: Credential) -> Credential {
        guard credential.owner == self.root else { return credential }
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
        let snapshot = try await self.snapshot(begunFrom: now.advanced(by: .zero - Self.ageMax))
        if snapshot.begun.advanced(by: Self.renewalAge) <= now { _ = self.reading() }
        return snapshot
    }

    /// The result of a read that did not begin before `least`; waits for one if necessary.
    ///
    /// Terminates: it waits at most once for a read that began too early.
    private func snapshot(begunFrom least: MonotonicInstant) async throws(ClusterError) -> Snapshot
    {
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
            outcome = .success(self.snapshot(try await self.readKeys(), begun: reading.begun))
        } catch { outcome = .failure(error) }
        self.state.withLock { state in
            state.reading = nil
            if case .success(let snapshot) = outcome { state.snapshot = snapshot }
        }
        reading.outcome.fulfil(outcome)
    }

    private func snapshot(_ keys: [AccessKey], begun: MonotonicInstant) -> Snapshot {
        let users = self.fixed.directory.adding(
            keys.map {
                S3User(id: $0.user.id, displayName: $0.user.name, account: $0.user.account)
            }
        )
        var credentials: [String: Credential] = [:]
        for key in keys {
            guard let owner = users.user(id: key.user.id) else { continue }
            credentials[key.id] = Credential(
                secret: SecretKey(key.secret.revealed),
                owner: owner
            )
        }
        return Snapshot(begun: begun, credentials: credentials, users: users)
    }
}
