package import StoreModel
import Synchronization

/// Round-trip times (RTT) from the local node to the other members; they affect latency only.
///
/// Each is the minimum of the last probes, as in BBR, so that it shows distance and not load. Source:
/// docs/protocol/network.md.
package final class RoundTripTimes: Sendable {
    /// The probes of each member that count: those of one minute.
    private static let samplesMax = 12
    /// Differences up to this time, plus half of the shorter round trip, are noise.
    private static let tolerance = Duration.milliseconds(2)

    private struct Member {
        let samples: [Duration]
        /// The least of the samples.
        let time: Duration
        let hasAnswered: Bool
    }

    private let own: NodeID
    private let members = Mutex<[NodeID: Member]>([:])
    private let hasFar = Atomic(false)

    package init(own: NodeID) { self.own = own }

    /// Records one probe of each other member, with nil if it has failed, and forgets other nodes.
    package func record(_ probes: [(node: NodeID, time: Duration?)]) {
        self.members.withLock { members in
            let before = members
            members = [:]
            for (node, time) in probes {
                var samples = before[node]?.samples ?? []
                if let time { samples = samples.suffix(Self.samplesMax - 1) + [time] }
                members[node] = Member(samples: samples, time: samples.min() ?? .zero, hasAnswered: time != nil)
            }
            let times = members.values.filter(\.hasAnswered).map(\.time)
            let limit = Self.nearLimit(among: times)
            self.hasFar.store(times.contains { $0 > limit }, ordering: .relaxed)
        }
    }

    /// The round trip to a node; zero for the local one, and before the first probe.
    package subscript(node: NodeID) -> Duration {
        self.members.withLock { $0[node]?.time ?? .zero }
    }

    /// The round trip to the farthest of these nodes; zero if there is none.
    package func longest(to nodes: [NodeID]) -> Duration {
        self.members.withLock { members in
            nodes.reduce(.zero) { max($0, members[$1]?.time ?? .zero) }
        }
    }

    /// Whether some members are clearly farther away than others.
    package var hasFarMembers: Bool { self.hasFar.load(ordering: .relaxed) }

    /// Splits nodes into those that are about as near as the nearest other one, and the rest.
    ///
    /// - Returns: the near nodes in the given order, which spreads the load; and the far nodes by distance, followed by
    ///   those whose last probe has failed.
    package func split(_ nodes: [NodeID]) -> (near: [NodeID], far: [NodeID]) {
        guard self.hasFarMembers else { return (nodes, []) }
        let members = self.members.withLock { $0 }
        func time(_ node: NodeID) -> Duration { members[node]?.time ?? .zero }
        let up = nodes.filter { members[$0]?.hasAnswered != false }
        let limit = Self.nearLimit(among: up.filter { $0 != self.own }.map(time))
        let far = up.filter { time($0) > limit }.sorted { time($0) < time($1) }
        return (up.filter { time($0) <= limit }, far + nodes.filter { !up.contains($0) })
    }

    /// Orders the first `count` nodes as ``split(_:)`` does; the others stay behind them.
    package func nearestFirst(_ nodes: [NodeID], among count: Int) -> [NodeID] {
        guard self.hasFarMembers else { return nodes }
        let (near, far) = self.split(Array(nodes.prefix(count)))
        return near + far + nodes.dropFirst(count)
    }

    private static func nearLimit(among times: [Duration]) -> Duration {
        (times.min() ?? .zero) * 3 / 2 + Self.tolerance
    }
}
