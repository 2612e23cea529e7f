/// The undelivered events of one bucket for one webhook.
package struct SubscriptionReport: Hashable, Sendable, Codable {
    package var bucket: String
    package var webhook: String
    /// The number of events that are still being retried; the count is a few seconds old.
    package var waiting = 0
    /// The age of the oldest event that is still being retried, in seconds.
    package var oldestSeconds = 0
    /// The error of the last failed delivery; null while no event is delayed.
    package var error: String?
    package var deadLetters = 0
    /// The most dead letters that the subscription may have; null in the status of a node that stores no dead letter of
    /// it.
    package var deadLettersMax: Int?

    package init(bucket: String, webhook: String) {
        self.bucket = bucket
        self.webhook = webhook
    }

    /// The number of dead letters, as a fraction of the most that the subscription may have.
    package var usedRatio: Double {
        Double(self.deadLetters) / Double(max(1, self.deadLettersMax ?? .max))
    }

    /// Merges the report of another node.
    ///
    /// Each node counts different waiting events, but all count the same dead letters.
    package mutating func add(_ other: Self) {
        self.waiting &+= other.waiting
        self.oldestSeconds = max(self.oldestSeconds, other.oldestSeconds)
        self.error = self.error ?? other.error
        self.deadLetters = max(self.deadLetters, other.deadLetters)
        self.deadLettersMax = self.deadLettersMax ?? other.deadLettersMax
    }

    /// Merges the reports of all nodes into one for each subscription, sorted by bucket and webhook.
    package static func merged(_ reports: [Self]) -> [Self] {
        Dictionary(grouping: reports) { [$0.bucket, $0.webhook] }.values.map {
            $0.dropFirst().reduce(into: $0[0]) { $0.add($1) }
        }.sorted { ($0.bucket, $0.webhook) < ($1.bucket, $1.webhook) }
    }
}
