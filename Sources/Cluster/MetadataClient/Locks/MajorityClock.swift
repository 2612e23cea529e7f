import PeerProtocol
import Placement
import Runtime
import StoreModel
import Synchronization

/// Tells the time as a majority of members has confirmed it within the last second (rule K3).
///
/// Source: docs/protocol/object-lock.md.
final class MajorityClock: Sendable {
    /// How long readings count; the monotonic clock advances them meanwhile.
    private static let readingAgeMax = Duration.seconds(1)
    /// A majority that agrees this well ends the wait for further members.
    private static let closeMicroseconds: UInt64 = 1_000_000

    /// What the wall clock of a member has shown at some instant between request and reply.
    private struct Reading: Sendable {
        let microseconds: UInt64
        let sent: MonotonicInstant
        let received: MonotonicInstant

        /// The bounds of what that clock shows at `now`, in microseconds since 1970.
        func bounds(at now: MonotonicInstant) -> ClosedRange<UInt64> {
            let least = self.microseconds + now.elapsed(since: self.received).wholeMicroseconds
            return least...self.microseconds + now.elapsed(since: self.sent).wholeMicroseconds
        }
    }

    private struct Round: Sendable {
        let readings: [Reading]
        let members: Int
        let ended: MonotonicInstant

        func time(at now: MonotonicInstant) -> ConfirmedTime? {
            ConfirmedTime(clocks: self.readings.map { $0.bounds(at: now) }, members: self.members)
        }
    }

    private let caller: PeerCaller
    private let layouts: LayoutHolder
    private let environment: Environment
    private let timeout: Duration
    private let last = Mutex<Round?>(nil)
    private let rounds = SingleFlight<Bool>()

    init(caller: PeerCaller, layouts: LayoutHolder, environment: Environment, timeout: Duration) {
        self.caller = caller
        self.layouts = layouts
        self.environment = environment
        self.timeout = timeout
    }

    /// - Returns: nil if too few members reply in time, or their clocks disagree.
    func now() async -> ConfirmedTime? {
        if let time = self.cached { return time }
        await self.rounds.run(true) {
            let round = await self.readClocks()
            self.last.withLock { $0 = round }
        }
        return self.cached
    }

    private var cached: ConfirmedTime? {
        guard let round = self.last.withLock({ $0 }) else { return nil }
        let now = self.environment.time.now
        return now.elapsed(since: round.ended) <= Self.readingAgeMax ? round.time(at: now) : nil
    }

    private func readClocks() async -> Round {
        let members = self.layouts.layout?.members ?? []
        func round(_ replies: [(node: NodeID, reply: Reading?)]) -> Round {
            let readings = replies.compactMap(\.reply)
            return Round(readings: readings, members: members.count, ended: self.environment.time.now)
        }
        let replies = await gather(
            from: members,
            background: self.environment.background,
            request: { await self.readClock(of: $0) },
            enough: { replies in
                let round = round(replies)
                guard let time = round.time(at: round.ended)?.microseconds else { return false }
                return time.upperBound - time.lowerBound <= Self.closeMicroseconds
            }
        )
        return round(replies)
    }

    private func readClock(of node: NodeID) async -> Reading? {
        let sent = self.environment.time.now
        guard let microseconds = try? await self.caller.clock(of: node, within: self.timeout),
            microseconds / 1_000_000 <= Retention.untilMax
        else { return nil }
        return Reading(microseconds: microseconds, sent: sent, received: self.environment.time.now)
    }
}
