package import Runtime
package import StoreModel
import Synchronization

/// How long one kind of transfer has lately taken with each other node.
///
/// If even the best node is slow, the local link is full, and a hedged request would only add to its queue. Source:
/// docs/protocol/network.md, "Distances".
package final class TransferTimes: Sendable {
    /// The longest of recent durations, which vary with the queues; it decays by 1/8 a sample.
    package struct Peak: Sendable {
        package private(set) var value: Duration?

        package init() {}

        package mutating func record(_ sample: Duration) {
            self.value = max(sample, (self.value ?? .zero) * 7 / 8)
        }
    }

    /// A node is forgotten if none of its transfers has ended for this time.
    private static let ageMax = Duration.seconds(2)

    private let nodes = Mutex<[NodeID: (peak: Peak, at: MonotonicInstant)]>([:])
    private let own: NodeID
    private let time: any TimeSource

    package init(own: NodeID, time: any TimeSource) {
        self.own = own
        self.time = time
    }

    /// Records a transfer that has succeeded just now.
    package func record(with node: NodeID, since start: MonotonicInstant) {
        guard node != self.own else { return }
        let now = self.time.now
        self.nodes.withLock { nodes in
            var peak = Peak()
            if let last = nodes[node], now.elapsed(since: last.at) <= Self.ageMax {
                peak = last.peak
            }
            peak.record(now.elapsed(since: start))
            nodes[node] = (peak, now)
        }
    }

    /// Sleeps until a transfer that begins now is to be hedged.
    ///
    /// That is after `delay`, or after a multiple of it, up to `limit`, while the best node takes more than a third of
    /// the time.
    package func sleepUntilLate(after delay: Duration, limit: Duration) async {
        var waited = Duration.zero
        repeat {
            await self.time.sleep(for: delay)
            waited += delay
        } while waited < self.best * 3 && waited + delay <= limit
    }

    /// The recent duration with the best node; zero if there was no transfer.
    private var best: Duration {
        let now = self.time.now
        return self.nodes.withLock { nodes in
            nodes.values.lazy.filter { now.elapsed(since: $0.at) <= Self.ageMax }.compactMap(\.peak.value).min()
                ?? .zero
        }
    }
}
