import MetadataClient
import PeerProtocol
import Placement
import Runtime
import StoreModel
import Synchronization

/// Finds out whether any node is serving clients, so that jobs can pause for them.
package final class ClientActivity: Sendable {
    /// For this time after a client's request, clients count as active.
    private static let window = Duration.milliseconds(500)
    /// The shortest time between two polls of the other nodes for their clients' activity.
    private static let pollInterval = Duration.milliseconds(100)

    private struct State {
        var polled: MonotonicInstant?
        /// The time until which clients count as active on other nodes, which is ``window`` after the latest client
        /// request that any of those nodes has reported.
        var activeUntil: MonotonicInstant?
    }

    private let metadata: MetadataClient
    private let local: InFlightOperations
    private let state = Mutex(State())

    init(metadata: MetadataClient, local: InFlightOperations) {
        self.metadata = metadata
        self.local = local
    }

    /// Whether any node has served a client recently.
    ///
    /// The answer is cached, and the other nodes are polled in the background.
    package func areClientsActive() -> Bool {
        let now = self.metadata.environment.time.now
        let (isDue, activeUntil) = self.state.withLock { state in
            let isDue = state.polled.map { now.elapsed(since: $0) >= Self.pollInterval } ?? true
            if isDue { state.polled = now }
            return (isDue, state.activeUntil)
        }
        if isDue { self.poll() }
        return self.local.idleTime(at: now) < Self.window || now < activeUntil ?? now
    }

    private func poll() {
        let caller = self.metadata.caller
        let environment = self.metadata.environment
        for node in self.metadata.layouts.layout?.members ?? [] where node != caller.own {
            environment.background.run {
                // A node that does not answer counts as having no clients.
                guard let idle = try? await caller.idleTime(of: node, within: Self.window), idle < Self.window else {
                    return
                }
                let end = environment.time.now.advanced(by: Self.window - idle)
                self.state.withLock { $0.activeUntil = max(end, $0.activeUntil ?? end) }
            }
        }
    }
}
