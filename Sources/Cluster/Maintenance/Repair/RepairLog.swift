import Logging
import Placement
import Runtime
import StoreModel

/// Log of repair rounds and of nodes that do not respond: few lines, however long an outage takes.
struct RepairLog {
    /// After this time a node that is down needs an operator.
    private static let outageMax = Duration.seconds(900)
    /// After this time missing copies need an operator; also the pause between two warnings.
    private static let missingMax = Duration.seconds(3_600)

    private struct Outage {
        let start: MonotonicInstant
        var isWarned = false
    }

    private let logger: Logger
    private let time: any TimeSource
    /// Limits the lines about nodes that respond only now and then.
    private let outageLimiter: LogLimiter
    /// Limits the lines about rounds for frequent reasons.
    private let roundLimiter: LogLimiter
    private var outages: [NodeID: Outage] = [:]
    /// When a round found missing copies first, or when the last warning was logged.
    private var missingSince: MonotonicInstant?
    private var roundStart: MonotonicInstant

    init(_ logger: Logger, _ time: any TimeSource) {
        self.logger = logger
        self.time = time
        self.outageLimiter = LogLimiter(time, messagesMax: 10, interval: .seconds(600))
        self.roundLimiter = LogLimiter(time, messagesMax: 2, interval: .seconds(600))
        self.roundStart = time.now
    }

    /// Logs which members have stopped responding since the last probe, and which respond again.
    mutating func record(_ up: Set<NodeID>, of layout: Layout) {
        let now = self.time.now
        let members = layout.members
        self.outages = self.outages.filter { members.contains($0.key) }
        for node in members {
            let name = layout.names(of: [node])
            guard !up.contains(node) else {
                guard let outage = self.outages.removeValue(forKey: node) else { continue }
                let seconds = now.elapsed(since: outage.start).components.seconds
                self.logOutage("node responds again", fields: ["node.name": name, "seconds": "\(seconds)"])
                continue
            }
            guard let outage = self.outages[node] else {
                self.outages[node] = Outage(start: now)
                self.logOutage("node does not respond", fields: ["node.name": name])
                continue
            }
            guard !outage.isWarned, now.elapsed(since: outage.start) >= Self.outageMax else { continue }
            self.outages[node]?.isWarned = true
            self.logger.warning(
                "node down for 15 minutes: start it, or replace it with triolet layout replace",
                metadata: ["node.name": "\(name)"]
            )
        }
    }

    private func logOutage(_ message: Logger.Message, fields: [String: String]) {
        guard let suppressed = self.outageLimiter.admit() else { return }
        var metadata = fields.mapValues { Logger.MetadataValue.string($0) }
        if suppressed > 0 { metadata["suppressed"] = "\(suppressed)" }
        self.logger.info(message, metadata: metadata)
    }

    mutating func started(_ reason: RepairReason) {
        self.roundStart = self.time.now
        self.logger.log(
            level: reason.isFrequent ? .debug : .info,
            "repair round started",
            metadata: ["reason": "\(reason.rawValue)"]
        )
    }

    mutating func completed(_ summary: RepairSummary, _ reason: RepairReason) {
        let now = self.time.now
        let isNews =
            !reason.isFrequent || summary.repaired + summary.handoffsReturned > 0 && self.roundLimiter.admit() != nil
        self.logger.log(
            level: isNews ? .info : .debug,
            "repair round completed",
            metadata: [
                "seconds": "\(now.elapsed(since: self.roundStart).components.seconds)",
                "copies.checked": "\(summary.copies)",
                "copies.repaired": "\(summary.repaired)",
                "copies.missing": "\(summary.underReplicated)",
                "bytes": "\(summary.bytes)",
                "handoffs.returned": "\(summary.handoffsReturned)",
            ]
        )
        self.warnOfMissing(summary.underReplicated, at: now)
    }

    private mutating func warnOfMissing(_ copies: Int, at now: MonotonicInstant) {
        guard copies > 0 else {
            self.missingSince = nil
            return
        }
        guard let since = self.missingSince else {
            self.missingSince = now
            return
        }
        guard now.elapsed(since: since) >= Self.missingMax else { return }
        self.missingSince = now
        self.logger.warning(
            """
            copies of chunks missing for an hour or longer: \
            start or replace nodes that are down, and make room on full disks
            """,
            metadata: ["copies.missing": "\(copies)"]
        )
    }
}
