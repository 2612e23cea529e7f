package import AdminAPI
import Coordinator
import Events
import MetadataClient
import Runtime
import StoreModel

extension SubscriptionReport {
    init(_ subscription: Subscription) {
        self.init(bucket: subscription.bucket.text, webhook: subscription.webhook)
    }
}

/// What one node reports of its undelivered events, as a part of its status.
package struct EventStatus: Hashable, Sendable, Codable {
    /// The 200 subscriptions that are furthest behind; null if no event is undelivered.
    package var subscriptions: [SubscriptionReport]?

    package init() {}
}

extension EventsFeature {
    /// The undelivered events that this node reports in its status.
    package var status: EventStatus {
        let monitor = self.feed.monitor
        let now = self.store.metadata.environment.time.wallMicroseconds
        let waiting = monitor.backlogs.map { backlog in
            var report = SubscriptionReport(backlog.subscription)
            report.waiting = backlog.events
            report.oldestSeconds = Int(now.elapsed(since: backlog.oldest?.microseconds ?? now) / 1_000_000)
            report.error = monitor.error(of: backlog.subscription.id)
            return report
        }
        let dead = monitor.letters.map { letters in
            var report = SubscriptionReport(letters.subscription)
            report.deadLetters = letters.count
            report.deadLettersMax = letters.bound
            return report
        }
        let all = SubscriptionReport.merged(waiting + dead).sorted {
            ($0.usedRatio, $0.oldestSeconds) > ($1.usedRatio, $1.oldestSeconds)
        }
        var status = EventStatus()
        status.subscriptions = all.isEmpty ? nil : Array(all.prefix(200))
        return status
    }
}

extension EventStatus {
    /// The age, in seconds, from which an undelivered event causes a warning.
    ///
    /// The value is well above the 20 seconds or so for which events wait after a node has crashed, so a crash alone
    /// causes no warning.
    private static let eventLagMax = 60

    /// The warnings that follow from the statuses of all nodes.
    package static func warnings(in statuses: [EventStatus]) -> [StatusWarning] {
        SubscriptionReport.merged(statuses.flatMap { $0.subscriptions ?? [] }).flatMap { report in
            var warnings: [StatusWarning] = []
            let subject = "of \(report.bucket) for the webhook \(report.webhook)"
            if report.oldestSeconds >= Self.eventLagMax {
                warnings.append(
                    StatusWarning(
                        "\(report.waiting) events \(subject) wait, " + "for up to \(report.oldestSeconds) s: "
                            + (report.error ?? "the receiver is slow"),
                        cure: "check the receiver, then: triolet webhook status"
                    )
                )
            }
            if report.deadLetters > 0 {
                var warning = StatusWarning(
                    "\(report.deadLetters) events \(subject) are dead letters, and from"
                        + " \(report.deadLettersMax ?? 0) on busy keys refuse writes",
                    cure: "triolet webhook resend \(report.bucket) \(report.webhook)"
                )
                // A few dead letters are only advice: one event that a receiver refuses must not mark the cluster as
                // degraded.
                if report.usedRatio <= 0.5 { warning.isAdvice = true }
                warnings.append(warning)
            }
            return warnings
        }
    }

    /// Updates the gauges of undelivered events; a subscription without such events has no series.
    package func record(in registry: MetricsRegistry) {
        let reports = self.subscriptions ?? []
        func setGauge(_ name: String, value: (SubscriptionReport) -> Double) {
            registry.replaceGauge(
                name,
                by: reports.map { ([("bucket", $0.bucket), ("webhook", $0.webhook)], value($0)) }
            )
        }
        setGauge("events_waiting") { Double($0.waiting) }
        setGauge("event_lag_seconds") { Double($0.oldestSeconds) }
        setGauge("dead_letters") { Double($0.deadLetters) }
        setGauge("dead_letters_used_ratio") { $0.usedRatio }
    }
}
