import NIOCore
import Synchronization

/// An open connection of a port with a ``ConnectionLimiter``.
///
///     new ──► active ◄──► idle
package final class OpenConnection: Sendable {
    package enum State: String, Hashable, CaseIterable, Sendable {
        /// No whole request has come.
        case new
        /// A request is in progress.
        case active
        /// Between two requests.
        case idle
    }

    private struct Use {
        var state = State.new
        /// When the wait for a request began, by a counter that only grows.
        var since: UInt64
        var isReplaced = false
    }

    private static let turns = Atomic<UInt64>(0)

    /// The client address as ``ConnectionLimiter`` counts it.
    package let client: String
    private let channel: any Channel
    private let use: Mutex<Use>

    init(_ channel: any Channel, client: String) {
        self.channel = channel
        self.client = client
        self.use = Mutex(Use(since: Self.nextTurn()))
    }

    var id: ObjectIdentifier { ObjectIdentifier(self.channel) }

    var state: State { self.use.withLock { $0.state } }

    /// Nil while a request is in progress.
    var idleSince: UInt64? {
        self.use.withLock { $0.state == .active ? nil : $0.since }
    }

    package func beginRequest() { self.use.withLock { $0.state = .active } }

    /// - Returns: false if another connection has replaced this one meanwhile; then close it.
    package func endRequest() -> Bool {
        let turn = Self.nextTurn()
        return self.use.withLock { use in
            use.state = .idle
            use.since = turn
            return !use.isReplaced
        }
    }

    /// Closes the connection, unless a request has just begun: then its end does.
    func replace() {
        let isActive = self.use.withLock { use in
            use.isReplaced = true
            return use.state == .active
        }
        if !isActive { self.channel.close(promise: nil) }
    }

    private static func nextTurn() -> UInt64 {
        self.turns.wrappingAdd(1, ordering: .relaxed).newValue
    }
}
