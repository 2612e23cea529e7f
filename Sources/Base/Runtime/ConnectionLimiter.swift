import Metrics
package import NIOCore
import Synchronization

/// Connection limiter: bounds the open connections of a port, in all and from each client address.
///
/// A client that opens connections and sends nothing must not lock others out. At a limit a new connection replaces the
/// one that has waited longest for a request: one of the same address at the limit of an address, any at that of the
/// port. A connection with a request in progress is not closed; if there are no others, the new connection is refused.
package final class ConnectionLimiter: Sendable {
    private struct Table {
        var count = 0
        /// By client address and channel.
        var open: [String: [ObjectIdentifier: OpenConnection]] = [:]

        mutating func insert(_ connection: OpenConnection) {
            self.open[connection.client, default: [:]][connection.id] = connection
            self.count += 1
        }

        mutating func remove(_ connection: OpenConnection) {
            guard self.open[connection.client]?.removeValue(forKey: connection.id) != nil else { return }
            self.count -= 1
            if self.open[connection.client]?.isEmpty == true { self.open[connection.client] = nil }
        }

        /// Of one client, or of all if it is nil; nil if all have a request in progress.
        func longestIdle(of client: String?) -> OpenConnection? {
            let clients = client.map { [self.open[$0] ?? [:]] } ?? Array(self.open.values)
            var found: (connection: OpenConnection, since: UInt64)?
            for (_, connection) in clients.joined() {
                guard let since = connection.idleSince, since < found?.since ?? .max else { continue }
                found = (connection, since)
            }
            return found?.connection
        }
    }

    private enum Decision {
        case admit
        case replace(OpenConnection)
        case refuse
    }

    private let connectionsMax: Int
    private let connectionsPerClient: Int
    private let table = Mutex(Table())
    private let draining = Atomic(false)
    private let gauges: [OpenConnection.State: Gauge]
    private let replaced: Counter
    private let refused: Counter

    /// Whether each connection closes after its next response, because the port closes soon.
    package var isDraining: Bool {
        get { self.draining.load(ordering: .relaxed) }
        set { self.draining.store(newValue, ordering: .relaxed) }
    }

    /// `port` is the label of the metrics.
    ///
    /// By default one client address may have three quarters of all connections: it cannot take all, and a load
    /// balancer through which all clients come has enough.
    package init(port: String, connectionsMax: Int, connectionsPerClient: Int? = nil) {
        self.connectionsMax = connectionsMax
        self.connectionsPerClient = connectionsPerClient ?? Self.threeQuarters(connectionsMax)
        self.gauges = Dictionary(
            uniqueKeysWithValues: OpenConnection.State.allCases.map { state in
                let labels = [("port", port), ("state", state.rawValue)]
                return (state, Gauge(label: "connections_open", dimensions: labels))
            }
        )
        func counter(_ reason: String) -> Counter {
            Counter(label: "connections_dropped_total", dimensions: [("port", port), ("reason", reason)])
        }
        self.replaced = counter("replaced")
        self.refused = counter("refused")
    }

    /// Rounded up.
    private static func threeQuarters(_ count: Int) -> Int { count - count / 4 }

    /// Counts a new connection until it closes, and closes another one for it at a limit.
    ///
    /// `client` replaces the channel's own address: the client behind a proxy. Only the limit of the port applies to a
    /// proxy (`isProxy`), whose connections serve many clients.
    ///
    /// - Returns: nil if the connection is refused; it is being closed then.
    /// - Complexity: O(open connections) at a limit, otherwise O(1).
    package func admit(_ channel: any Channel, client: String? = nil, isProxy: Bool = false) -> OpenConnection? {
        let client = client ?? Self.client(channel.remoteAddress)
        let connection = OpenConnection(channel, client: client)
        let ownMax = isProxy ? .max : self.connectionsPerClient
        switch self.table.withLock({ self.decide(connection, ownMax: ownMax, &$0) }) {
        case .admit: break
        case .replace(let other):
            self.replaced.increment()
            other.replace()
        case .refuse:
            self.refused.increment()
            channel.close(promise: nil)
            return nil
        }
        channel.closeFuture.whenComplete { _ in self.release(connection) }
        return connection
    }

    private func decide(_ connection: OpenConnection, ownMax: Int, _ table: inout Table) -> Decision {
        let own = table.open[connection.client]?.count ?? 0
        let isClientFull = own >= ownMax
        guard isClientFull || table.count >= self.connectionsMax else {
            table.insert(connection)
            return .admit
        }
        guard let other = table.longestIdle(of: isClientFull ? connection.client : nil) else { return .refuse }
        table.remove(other)
        table.insert(connection)
        return .replace(other)
    }

    /// Stops counting an open connection, to which other limits apply from now on.
    package func release(_ connection: OpenConnection) {
        self.table.withLock { $0.remove(connection) }
    }

    /// Closes the connections that are between two requests.
    package func closeIdle() {
        let open = self.table.withLock { $0.open.values.flatMap(\.values) }
        for connection in open where connection.state == .idle { connection.replace() }
    }

    /// Whether three quarters of all connections are open.
    package var isCrowded: Bool {
        self.table.withLock { $0.count } >= Self.threeQuarters(self.connectionsMax)
    }

    /// Open connections by state.
    package var counts: [OpenConnection.State: Int] {
        self.table.withLock { table in
            var counts: [OpenConnection.State: Int] = [:]
            for (_, connection) in table.open.values.joined() {
                counts[connection.state, default: 0] += 1
            }
            return counts
        }
    }

    /// Sets the gauges, which requests do not update.
    package func recordMetrics() {
        let counts = self.counts
        for (state, gauge) in self.gauges { gauge.record(counts[state] ?? 0) }
    }

    /// The client by which connections are counted: an IPv4 address, or the first 64 bits of an IPv6 address, since one
    /// host can have all addresses with them.
    package static func client(_ address: SocketAddress?) -> String {
        guard let text = address?.ipAddress else { return "" }
        guard text.contains(":") else { return text }
        // An IPv4 client of a socket for both.
        if text.hasPrefix("::ffff:"), text.contains(".") { return String(text.dropFirst(7)) }
        let halves = text.split(separator: "::", maxSplits: 1, omittingEmptySubsequences: false)
        var groups = halves[0].split(separator: ":")
        if halves.count == 2 {
            let tail = halves[1].split(separator: ":")
            let zeroes = max(0, 8 - groups.count - tail.count)
            groups += Array(repeating: "0", count: zeroes) + tail
        }
        return groups.prefix(4).joined(separator: ":")
    }
}
