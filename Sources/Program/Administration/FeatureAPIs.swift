import AdminAPI
package import AdminCore
import CommandSupport
import Events
package import EventsAPI
package import IdentityAPI
import ImportAPI
import JobsAPI
import Node
import NodeSettings
import ObjectStore
import RemotesAPI
import Replication
package import ReplicationAPI
package import S3Client
package import S3Gateway
import SnapshotsAPI
import WebsitesAPI

/// Composes the APIs of all features: their S3 operations, endpoints, and shares of the status and of the metrics.
///
/// `NodeFeatures` composes their engines. Recipe: CONTRIBUTING.md, "A feature".
package struct FeatureAPIs: Sendable {
    /// The endpoints of all features.
    static let endpoints: [any AnyEndpoint] = Self.types.flatMap { $0.anyEndpoints }

    private static let types: [any FeatureAPI.Type] = [
        IdentityFeature.self, JobsFeature.self, SnapshotsFeature.self, RemotesFeature.self, ImportFeature.self,
        EventsFeature.self, ReplicationFeature.self, WebsitesFeature.self,
    ]

    /// The operations of the S3 port: those of the store, and those of all features.
    package let operations: OperationTable
    let identity: IdentityFeature
    let remotes: RemotesFeature
    let events: EventsFeature
    let websites: WebsitesFeature
    private let imports: ImportFeature
    private let replication: ReplicationFeature
    private let all: [any FeatureAPI]

    /// `connector` reaches other stores.
    package init(_ startup: NodeStartup, access: NodeAccess, tokens: SecurityTokenService, connector: S3Connector) {
        let node = startup.node
        let engines = node.features
        self.remotes = RemotesFeature(connector: connector, access: access)
        self.imports = ImportFeature(registry: engines.imports, remotes: self.remotes, access: access) {
            await node.freeBytesOfMembers()
        }
        self.events = EventsFeature(feed: engines.feed, access: access) {
            await node.memberStatuses().values.compactMap { $0?.events }
        }
        self.replication = ReplicationFeature(replicator: engines.replicator, remotes: self.remotes, access: access) {
            await node.memberStatuses().values.compactMap { $0?.replication }
        }
        let snapshots = SnapshotsFeature(registry: engines.snapshots, access: access) { bucket in
            try await engines.snapshots.finishPromotion(of: bucket)
        }
        self.websites = WebsitesFeature(
            publisher: engines.sitePublisher,
            access: access,
            settings: .init(startup.configuration)
        )
        let others: [any FeatureAPI] = [
            JobsFeature(jobs: engines.jobs, access: access), snapshots,
            self.remotes, self.imports, self.events, self.replication, self.websites,
        ]
        let otherOperations = others.flatMap(\.operations)
        self.identity = IdentityFeature(
            tokens: tokens,
            access: access,
            explained: OperationTable(adding: otherOperations),
            answersMinIOAdmin: startup.configuration.s3.answersMinIOAdmin,
            webhooks: { try await engines.feed.webhooks.read() }
        )
        self.all = [self.identity] + others
        self.operations = OperationTable(adding: otherOperations + self.identity.operations)
        assert(self.all.count == Self.types.count, "Both lists name every feature.")
    }

    /// What answers the port of `website.listen`.
    package var websitePort: AnonymousPort { self.websites.port }

    var routes: [AdminRoute] { self.all.flatMap { $0.routes } }

    /// Adds what the features of this node report.
    func fill(_ status: inout NodeStatus) {
        status.events = self.events.status
        status.replication = self.replication.status
    }

    /// The warnings that need a read of the cluster's buckets, and so a quorum.
    func bucketWarnings() async -> [StatusWarning] {
        ImportReport.warnings(about: try? await self.imports.openImports())
    }

    /// The advice that follows from the settings of buckets.
    static func advice(on buckets: [BucketSummary]) -> [StatusWarning] {
        [EventsFeature.advice(on: buckets), WebsitesFeature.advice(on: buckets)].compactMap(\.self)
    }

    /// Renews the gauges that need a read of the cluster's buckets.
    ///
    /// The series stay during an outage, so that their alerts do not start over.
    func recordBuckets(in registry: MetricsRegistry) async {
        if let open = try? await self.imports.openImports() { ImportReport.record(open, in: registry) }
    }

    /// Drops the cached webhooks, since another node has changed them.
    func invalidateCaches() { self.events.feed.webhooks.invalidate() }
}

/// What a node reports of itself; its JSON is one object with the fields of all parts.
@dynamicMemberLookup
package struct NodeStatus: Hashable, Sendable, Codable {
    package var store = StoreStatus()
    package var events = EventStatus()
    package var replication = ReplicationStatus()

    package init() {}

    package init(from decoder: any Decoder) throws {
        self.store = try StoreStatus(from: decoder)
        self.events = try EventStatus(from: decoder)
        self.replication = try ReplicationStatus(from: decoder)
    }

    package func encode(to encoder: any Encoder) throws {
        try self.store.encode(to: encoder)
        try self.events.encode(to: encoder)
        try self.replication.encode(to: encoder)
    }

    /// The fields of the store.
    package subscript<Value>(dynamicMember field: WritableKeyPath<StoreStatus, Value>) -> Value {
        get { self.store[keyPath: field] }
        set { self.store[keyPath: field] = newValue }
    }

    /// Renews the gauges of the features.
    func recordFeatures(in registry: MetricsRegistry) {
        self.events.record(in: registry)
        self.replication.record(in: registry)
    }
}

extension StatusReport {
    /// The warnings that follow from what the features of the nodes report.
    var featureWarnings: [StatusWarning] {
        EventStatus.warnings(in: self.nodes.compactMap(\.status?.events))
            + ClusterReplication(self.nodes.compactMap(\.status?.replication)).warnings
    }

    /// The lines that features add to the text of `triolet status`.
    package var featureLines: [String] { ClusterReplication(self.nodes.compactMap(\.status?.replication)).lines }
}

extension WebsitesFeature.Settings {
    fileprivate init(_ configuration: NodeConfiguration) {
        self.init()
        self.domains = configuration.website.domains
        self.port = configuration.website.listen?.port
        self.usesTLS = configuration.tls != nil
        if let bytes = configuration.memory?.pageCacheBytes { self.cacheBytes = bytes }
    }
}

extension EndpointOwner {
    fileprivate static var anyEndpoints: [any AnyEndpoint] { Self.endpoints }
}
