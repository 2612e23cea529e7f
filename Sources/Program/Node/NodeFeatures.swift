import Coordinator
package import Events
package import Import
package import Jobs
import Logging
import Maintenance
package import ObjectStore
package import Replication
package import Runtime
package import Snapshots
import StoreModel
package import Websites

/// The settings of the features of a node, and the connectors through which they reach other servers.
///
/// A feature without its connector sends nothing.
package struct FeatureConfiguration: Sendable {
    package var jobs = JobSettings()
    package var imports = ImportSettings()
    package var events = FeedSettings()
    package var replication = ReplicatorSettings()
    package var importSources: (any RemoteConnector)?
    package var webhooks: WebhookConnector?
    package var replicationTargets: (any TargetConnector)?

    package init() {}
}

/// Composes the engines of all features on top of the store; the simulation runs the same composition.
///
/// `FeatureAPIs` composes their APIs. Recipe: CONTRIBUTING.md, "A feature".
package struct NodeFeatures: Sendable {
    package let jobs: JobRegistry
    package let snapshots: SnapshotRegistry
    package let imports: ImportRegistry
    package let feed: ChangeFeed
    package let replicator: Replicator
    package let sitePublisher: SitePublisher
    /// The pause between two scans for unfinished work on buckets.
    private let scanInterval: Duration

    init(store: Coordinator, configuration: FeatureConfiguration, runner: WorkerRunner, makeLogger: (String) -> Logger)
    {
        self.jobs = JobRegistry(store: store, settings: configuration.jobs, logger: makeLogger("triolet.jobs"))
        self.snapshots = SnapshotRegistry(jobs: self.jobs)
        self.sitePublisher = SitePublisher(snapshots: self.snapshots)
        self.imports = ImportRegistry(
            jobs: self.jobs,
            connector: configuration.importSources,
            settings: configuration.imports
        )
        self.feed = ChangeFeed(
            metadata: store.metadata,
            connector: configuration.webhooks,
            settings: configuration.events,
            logger: makeLogger("triolet.events")
        )
        self.replicator = Replicator(
            snapshots: self.snapshots,
            connector: configuration.replicationTargets,
            settings: configuration.replication,
            runner: runner,
            logger: makeLogger("triolet.replication")
        )
        self.scanInterval = store.settings.maintenance.collectionInterval
    }

    /// Creates the source from which the store reads the keys that a live import has not brought yet.
    static func upstream(
        writingThrough versions: VersionWriter,
        configuration: FeatureConfiguration,
        makeLogger: (String) -> Logger
    ) -> any UpstreamSource {
        ReadThrough(versions: versions, connector: configuration.importSources, logger: makeLogger("triolet.jobs"))
    }

    /// The workers of all features, except ``jobWorker(authority:)``.
    package var workers: [any Worker] {
        [self.snapshots.scheduler(every: self.scanInterval), self.replicator.promotionWorker(every: self.scanInterval)]
            + self.feed.workers + self.replicator.workers
    }

    /// The worker that runs jobs on this node, with the permissions that `authority` finds for their senders.
    package func jobWorker(authority: any JobAuthority) -> any Worker {
        self.jobs.worker { self.runner(for: $0, authority: authority) }
    }

    private func runner(for operation: JobDefinition.Operation, authority: any JobAuthority) -> any JobRunner {
        switch operation {
        case .copy, .move, .delete: KeyJobRunner(of: PrefixJob.self, registry: self.jobs, authority: authority)
        case .rollback: KeyJobRunner(of: RollbackJob.self, registry: self.jobs, authority: authority)
        case .fork: KeyJobRunner(of: ForkJob.self, registry: self.jobs, authority: authority)
        case .import: self.imports
        }
    }

    /// Stops the tasks that the workers have started.
    func stop() {
        self.feed.stop()
        self.replicator.stop()
    }
}
