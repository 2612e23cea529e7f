package import S3Client
import Synchronization

/// Holds the S3 client of a long command, and replaces the client when a node of the trial cluster stops or a temporary
/// key expires.
package final class S3Session: Sendable {
    /// Whether the server is known to have been running when the session began.
    package let wasReachable: Bool
    private let current: Mutex<S3Client>
    private let renewal: @Sendable () -> S3Client?

    /// Creates a session that begins with `client`.
    ///
    /// ``renew()`` calls `renewal`, which returns a replacement client for the same store, or nil to keep the current
    /// client.
    package init(_ client: S3Client, wasReachable: Bool = false, renewal: @escaping @Sendable () -> S3Client? = { nil })
    {
        self.wasReachable = wasReachable
        self.current = Mutex(client)
        self.renewal = renewal
    }

    package var client: S3Client { self.current.withLock { $0 } }

    /// Replaces the S3 client by a new one for the same store, or keeps it if no new one is available.
    ///
    /// For an AWS profile, the new client has the access key that the profile contains now. For the local trial
    /// cluster, it connects to a node that is running now.
    package func renew() {
        guard let client = self.renewal() else { return }
        self.current.withLock { $0 = client }
    }
}
