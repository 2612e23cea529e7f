package import AdminCore
package import ArgumentParser
import Coordinator
package import S3Gateway
package import StoreModel
package import Websites

/// Web sites from buckets: the S3 operations on their configuration, their port, and the admin endpoints.
///
/// Source: docs/reference/websites.md.
package struct WebsitesFeature: FeatureAPI {
    /// How a node serves web sites.
    package struct Settings: Hashable, Sendable {
        /// The host `BUCKET.DOMAIN` stands for a bucket, for each of these.
        package var domains: [DomainName] = []
        /// The port of the sites; nil if this node serves none.
        package var port: Int?
        package var usesTLS = false
        /// The size of the cache of pages, in bytes.
        package var cacheBytes = 64 << 20

        package init() {}
    }

    package static var commands: [any ParsableCommand.Type] { [WebsiteCommand.self] }

    let settings: Settings
    let store: Coordinator
    let publisher: SitePublisher
    let directory: SiteDirectory
    /// What answers the requests of visitors.
    package let port: AnonymousPort

    package init(publisher: SitePublisher, access: NodeAccess, settings: Settings) {
        self.settings = settings
        self.store = access.store
        self.publisher = publisher
        self.directory = SiteDirectory(store: access.store, domains: settings.domains)
        self.port = SiteServer(directory: self.directory, cacheBytes: settings.cacheBytes).port
    }

    package var operations: [S3Operation] { WebsiteConfiguration.documentType.operations }
}
