package import Logging
package import ObjectStore
package import PeerProtocol
package import Placement
package import Register
package import Runtime
package import StoreModel

/// Quorum client of the cluster's registers: reads and changes objects, buckets and parts.
///
/// The way of a change: `Objects/MetadataClient+Changes.swift`. Holds no durable state. A class,
/// since copying its parts into each task would retain them one by one.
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
    package let quotaLedger = QuotaLedger()
    let clock: MajorityClock
    let keyringState: KeyringState
    /// Semaphore for the items of ``inBatches(_:_:)``: replicas keep room for other requests.
    let batchedItems = MemoryLimiter(bytes: 2 * RequestBatcher.requestsMax)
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
    }

    var local: any LocalStorage { self.proposer.replicas.client.local }

    /// The newest format of records that all members read.
    package var clusterFormat: ClusterFormat { self.local.clusterFormat }

    /// How this coordinator has changed registers since its start.
    package var writeCounts: WriteCounts { self.instruments.writes.value }

    /// The id of a new version or archive page.
    package func newVersion() -> VersionID {
        VersionID(at: self.ballots.now(), random: self.environment.random.next())
    }

    /// Reads one register: linearizable, see ``RegisterProposer/read(_:generation:deadline:)``.
    package func read(
        _ key: RegisterKey,
        generation: UInt64 = 0
    ) async throws(ClusterError) -> RegisterState {
        do throws(RegisterError) {
            return try await self.readRegister(key, generation: generation)
        } catch { throw ClusterError(error) }
    }

    /// Reads one register like ``read(_:generation:)``, but throws `RegisterError`.
    func readRegister(
        _ key: RegisterKey,
        generation: UInt64
    ) async throws(RegisterError) -> RegisterState {
        let started = self.environment.time.now
        defer {
            let duration = self.environment.time.now.elapsed(since: started)
            self.instruments.finished("read", key, in: duration)
        }
        return try await self.proposer.read(
            key,
            generation: generation,
            deadline: self.settings.changeDeadline
        )
    }

    /// Executes `body`, which may complete a minority's value, under the generation that the
    /// bucket has now.
    ///
    /// `body` gets generation 0 first, and the bucket's after a fence has refused that.
    package func completing<Value: Sendable>(
        _ key: RegisterKey,
        _ body: (UInt64) async throws(RegisterError) -> Value
    ) async throws -> Value {
        let least: UInt64
        do throws(RegisterError) {
            return try await body(0)
        } catch {
            guard case .fenced(let generation) = error else { throw error }
            least = generation
        }
        return try await body(try await self.generation(of: key, atLeast: least))
    }
}
