package import AdminAPI
package import HTTPServer
package import ObjectStore
package import S3Protocol
package import StoreModel

/// Settings of the console of one node.
package struct ConsoleSettings: Sendable {
    /// The longest ``sessionLifetime``.
    package static let lifetimeMax = Duration.seconds(7 * 86_400)

    package var host = "127.0.0.1"
    package var port = 7_333
    /// If set, all connections use TLS.
    package var tls: TLSHandlerFactory?
    package var proxies = TrustedProxies()
    /// The admin token; without one no session reaches the admin API.
    package var adminToken: SecretKey?
    /// Time from a sign-in to the expiry of its session.
    package var sessionLifetime = Duration.seconds(12 * 3_600)
    /// The address of S3 in share links, "https://s3.example.com"; nil for the host by which the browser has reached
    /// the console, with ``s3Port``.
    package var s3URL: String?
    package var s3Port = 7_330
    package var region = "local"
    /// The release of the node.
    package var version = ""

    package init() {}
}

/// What the console reads and writes in the cluster, besides requests of S3 and of the admin API.
package protocol ConsoleCluster: Sendable {
    /// The sessions that have ended before their expiry.
    func signOuts() async throws(ClusterError) -> SignOutsRecord

    /// Ends a session on all nodes; `now` is in seconds since 1970.
    func signOut(_ session: SignOutsRecord.Entry, at now: UInt64) async throws(ClusterError)

    /// Maps all buckets with their documents in order of name, and keeps only the results.
    func buckets<Row>(as row: (BucketSummary) async -> Row?) async throws(ClusterError) -> [Row]

    /// Sizes and quotas of buckets and users; empty while they are not available.
    func accounts() async -> [AccountList.Account]
}
