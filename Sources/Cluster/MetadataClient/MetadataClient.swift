package import Logging
package import ObjectStore
package import PeerProtocol
package import Placement
package import Register
package import Runtime
package import StoreModel

/// Quorum client of the cluster's registers: reads and changes objects, buckets and parts.
///
/// The way of a change: `Objects/MetadataClient+Changes.swift`. Holds no durable state. A class, since copying its
/// parts into each task would retain them one by one.
package final class MetadataClient: Sendable {
    package let settings: MetadataSettings
    package let caller: PeerCaller
    package let layouts: LayoutHolder
    package let environment: Environment
    package let ballots: BallotGenerator
    package let proposer: RegisterProposer<ClusterReplicas>
    package let writer: RegisterWriter
    package let forwarder: ChangeForwarder
    package let buckets = BucketCache()
    /// One task for each paused bucket reads it, and the other writers wait for that one.
    let pauses = SingleFlight<BucketName>()
    package let quotaLedger = QuotaLedger()
    let clock: MajorityClock
    let keyringState: KeyringState
    /// Semaphore for the items of ``inBatches(_:_:)``: replicas keep room for other requests.
    let batchedItems = AsyncSemaphore(permits: 2 * RequestBatcher.requestsMax)
    package let instruments: MetadataInstruments

    /// Without a `logger` nothing is logged.
    package init(
        caller: PeerCaller,
        local: any LocalStorage,
        layouts: LayoutHolder,
        environment: Environment,
        ballots: BallotGenerator,
        health: NodeHealth,
        settings: MetadataSettings,
        logger: Logger = Logger(label: "triolet.metadata") { _ in SwiftLogNoOpLogHandler() }
    ) {
        self.instruments = MetadataInstruments(logger: logger)
        self.settings = settings
        self.caller = caller
        self.layouts = layouts
        self.environment = environment
        self.ballots = ballots
        self.keyringState = KeyringState(settings.clusterKeys)
        self.clock = MajorityClock(
            caller: caller,
            layouts: layouts,
            environment: environment,
            timeout: settings.registerTimeout
        )
        self.proposer = RegisterProposer(
            replicas: ClusterReplicas(
                client: ReplicaClient(
                    caller: caller,
                    local: local,
                    environment: environment,
                    health: health,
                    settings: settings,
                    instruments: self.instruments
                ),
                layouts: layouts,
                ballots: ballots
            ),
            absenceTrust: min(.seconds(60), settings.tombstoneAge / 2)
        )
        self.writer = RegisterWriter(
            proposer: self.proposer,
            environment: environment,
            settings: settings,
            instruments: self.instruments
        )
        self.forwarder = ChangeForwarder(
            caller: caller,
            layouts: layouts,
            health: health,
            environment: environment,
            settings: settings,
            instruments: self.instruments,
            incarnation: ballots.incarnation
        )
        self.writer.client = self
    }

    /// The rows of the local node.
    package var local: any LocalStorage { self.proposer.replicas.client.local }

    /// The newest format of records that all members read.
    package var clusterFormat: ClusterFormat { self.local.clusterFormat }

    /// How this coordinator has changed registers since its start.
    package var writeCounts: WriteCounts { self.instruments.writes.value }

    /// The id of a new version or archive page.
    package func newVersion() -> VersionID {
        VersionID(at: self.ballots.now(), random: self.environment.random.next())
    }

    /// Reads one register: linearizable, see ``RegisterProposer/read(_:generation:deadline:)``.
    ///
    /// `generation` is the last known one of its bucket; after a fence the present one is used.
    package func read(_ key: RegisterKey, generation: UInt64 = 0) async throws(ClusterError) -> RegisterState {
        try await self.completing(key, from: generation) { generation throws(RegisterError) in
            try await self.readRegister(key, generation: generation)
        }
    }

    /// Commits the value of a register again, above a ballot; `generation` is as for a read.
    @discardableResult
    package func recommit(
        _ key: RegisterKey,
        generation: UInt64,
        above ballot: Ballot
    ) async throws(ClusterError) -> RegisterState {
        try await self.completing(key, from: generation) { generation throws(RegisterError) in
            try await self.proposer.recommit(
                key,
                generation: generation,
                above: ballot,
                deadline: self.settings.changeDeadline
            )
        }
    }

    /// Reads one register like ``read(_:generation:)``, but throws `RegisterError`.
    func readRegister(_ key: RegisterKey, generation: UInt64) async throws(RegisterError) -> RegisterState {
        let started = self.environment.time.now
        defer {
            let duration = self.environment.time.now.elapsed(since: started)
            self.instruments.finished("read", key, in: duration)
        }
        return try await self.proposer.read(key, generation: generation, deadline: self.settings.changeDeadline)
    }

    /// Executes `body`, which may complete a minority's value, under the generation that the bucket has now.
    ///
    /// `body` gets `first` first, and the bucket's generation after a fence has refused that.
    package func completing<Value: Sendable>(
        _ key: RegisterKey,
        from first: UInt64 = 0,
        _ body: (UInt64) async throws(RegisterError) -> Value
    ) async throws(ClusterError) -> Value {
        var generation = first
        for _ in 0..<Self.fencesMax {
            do throws(RegisterError) { return try await body(generation) } catch {
                guard case .fenced(let least) = error else { throw ClusterError(error) }
                generation = try await self.generation(of: key, atLeast: least)
            }
        }
        throw ClusterError(.busy)
    }

    /// New generations of its bucket that one operation follows.
    ///
    /// At the usual 100 ms between snapshots they take as long as its deadline (rule B7).
    static let fencesMax = 100
}
