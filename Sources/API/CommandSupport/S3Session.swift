package import S3Client
import Synchronization

/// Holds the S3 client of a long command, and replaces the client when a node of the trial cluster stops or a temporary
/// key expires.
package final class S3Session: Sendable {
    /// Whether the server is known to have been running when the session began.
    package let wasReachable: Bool
    private let current: Mutex<S3Client>
    private let renewal: @Sendable () -> S3Client?

    /// `renewal` returns a new client of the same store, or nil to keep the current one.
    package init(_ client: S3Client, wasReachable: Bool = false, renewal: @escaping @Sendable () -> S3Client? = { nil })
    {
        self.wasReachable = wasReachable
        self.current = Mutex(client)
        self.renewal = renewal
    }

    package var client: S3Client { self.current.withLock { $0 } }

    /// Reads the profile's key again, or chooses a running node of the trial cluster.
    package func renew() {
        guard let client = self.renewal() else { return }
        self.current.withLock { $0 = client }
    }
}
