import HTTPServer
import S3Protocol
import Synchronization

/// The POST forms whose fields have not arrived yet, and whose senders are therefore unknown.
///
/// Fields arrive within a round trip. If too many forms wait, the oldest one loses its connection: so senders that
/// stall keep neither other forms nor other requests out.
final class PendingForms: Sendable {
    private let countMax: Int
    /// The oldest first.
    private let exchanges = Mutex<[HTTPExchange]>([])

    init(countMax: Int) { self.countMax = countMax }

    /// Counts the form as pending while `read` runs.
    func pending<Value>(
        _ exchange: HTTPExchange,
        _ read: () async throws(S3Error) -> Value
    ) async throws(S3Error) -> Value {
        let oldest: HTTPExchange? = self.exchanges.withLock { exchanges in
            exchanges.append(exchange)
            return exchanges.count > self.countMax ? exchanges.removeFirst() : nil
        }
        defer { self.exchanges.withLock { $0.removeAll { $0 === exchange } } }
        await oldest?.reset()
        return try await read()
    }
}
