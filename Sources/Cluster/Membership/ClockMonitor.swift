import Logging
import Maintenance
import MetadataClient
import PeerProtocol
import Placement
import Runtime
import StoreModel
import Synchronization

/// Measures the clock skew of the local node against the other members.
///
/// Linearizability does not depend on clocks, but signatures do: a node whose clock is 15 minutes off refuses every
/// client. Each member's clock is read over one round trip, and then extrapolated by the local monotonic clock, so that
/// a member which is down still counts. The same probes measure the ``RoundTripTimes``.
///
/// Source: Cristian, "Probabilistic clock synchronization", 1989.
package final class ClockMonitor: Sendable {
    package static let interval = Duration.seconds(5)
    /// Longest round trip of a reading, whose error is half of it at most.
    private static let timeout = Duration.seconds(1)
    /// Age up to which a reading counts: quartz clocks drift apart by seconds in that time.
    private static let readingAgeMax = Duration.seconds(86_400)

    private struct Reading: Sendable {
        /// The member's wall clock, in seconds since 1970.
        let seconds: Double
        let at: MonotonicInstant
        let roundTrip: Duration
    }

    private struct State {
        /// At most one for each member.
        var readings: [NodeID: Reading] = [:]
        var skew: ClockSkew?
    }

    private let metadata: MetadataClient
    private let logger: Logger
    private let state = Mutex(State())
    private var time: any TimeSource { self.metadata.environment.time }

    init(metadata: MetadataClient, logger: Logger) {
        self.metadata = metadata
        self.logger = logger
    }

    /// The result of the last measurement; nil before the first.
    package var skew: ClockSkew? { self.state.withLock { $0.skew } }

    package func measure() async {
        let members = self.metadata.layouts.layout?.members ?? []
        let others = members.filter { $0 != self.metadata.caller.own }
        let replies = await gather(
            from: others,
            background: self.metadata.environment.background,
            request: { await self.read($0) },
            enough: { _ in false }
        )
        self.metadata.local.roundTrips.record(replies.map { ($0.node, $0.reply?.roundTrip) })
        let now = self.time.now
        let own = Double(self.time.wallMicroseconds) / 1e6
        let (last, skew) = self.state.withLock { state in
            for case (let node, let reading?) in replies { state.readings[node] = reading }
            state.readings = state.readings.filter { node, reading in
                others.contains(node) && now.elapsed(since: reading.at) <= Self.readingAgeMax
            }
            func offsets(areUp: Bool) -> [Double] {
                replies.filter { ($0.reply != nil) == areUp }.compactMap { state.readings[$0.node] }.map {
                    own - ($0.seconds + now.elapsed(since: $0.at) / .seconds(1))
                }
            }
            let last = state.skew
            let skew = ClockSkew(up: offsets(areUp: true), down: offsets(areUp: false), after: last)
            state.skew = skew
            return (last, skew)
        }
        if skew.level != last?.level ?? .synchronized { self.log(skew) }
    }

    /// Reads the wall clock of a node; nil if it does not respond in time.
    private func read(_ node: NodeID) async -> Reading? {
        let sent = self.time.now
        let microseconds = await self.logger.attempt("read the clock of \(node.short)") {
            try await self.metadata.caller.clock(of: node, within: Self.timeout)
        }
        // The local process may have been paused.
        let roundTrip = self.time.now.elapsed(since: sent)
        guard let microseconds, roundTrip <= Self.timeout else { return nil }
        return Reading(seconds: Double(microseconds) / 1e6, at: sent.advanced(by: roundTrip / 2), roundTrip: roundTrip)
    }

    private func log(_ skew: ClockSkew) {
        let metadata: Logger.Metadata = ["skew_seconds": "\(skew.wholeSeconds)"]
        switch skew.level {
        case .synchronized:
            self.logger.info("the clock agrees with the other nodes again", metadata: metadata)
        case .disputed:
            self.logger.warning(
                "the clocks of the nodes differ without a majority: check timedatectl on each",
                metadata: ["spread_seconds": "\(Int64(skew.spreadSeconds))"]
            )
        case .skewed:
            self.logger.warning(
                "the clock differs from the other nodes: run timedatectl set-ntp true",
                metadata: metadata
            )
        case .excessive:
            self.logger.warning(
                "not ready, the clock is over 5 minutes off: run timedatectl set-ntp true",
                metadata: metadata
            )
        }
    }
}
