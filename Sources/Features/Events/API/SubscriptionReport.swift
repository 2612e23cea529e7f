/// The undelivered events of one bucket for one webhook.
package struct SubscriptionReport: Hashable, Sendable, Codable {
    package var bucket: String
    package var webhook: String
    /// Events that are still retried, as nodes have counted them some seconds ago.
    package var waiting = 0
    /// The age of the oldest of these.
    package var oldestSeconds = 0
    /// Why the last failed delivery has failed; null while no event is held up.
    package var error: String?
    package var deadLetters = 0
    /// Null in the status of a node that stores none of the dead letters.
    package var deadLettersMax: Int?

    package init(bucket: String, webhook: String) {
        self.bucket = bucket
        self.webhook = webhook
    }

    /// The share of their bound that the dead letters take.
    package var usedRatio: Double {
        Double(self.deadLetters) / Double(max(1, self.deadLettersMax ?? .max))
    }

    /// Adds the report of another node, which counts other waiting events and the same letters.
    package mutating func add(_ other: Self) {
        self.waiting &+= other.waiting
        self.oldestSeconds = max(self.oldestSeconds, other.oldestSeconds)
        self.error = self.error ?? other.error
        self.deadLetters = max(self.deadLetters, other.deadLetters)
        self.deadLettersMax = self.deadLettersMax ?? other.deadLettersMax
    }

    /// One report for each subscription, sorted by bucket and webhook.
    package static func merged(_ reports: [Self]) -> [Self] {
        Dictionary(grouping: reports) { [$0.bucket, $0.webhook] }.values.map {
            $0.dropFirst().reduce(into: $0[0]) { $0.add($1) }
        }.sorted { ($0.bucket, $0.webhook) < ($1.bucket, $1.webhook) }
    }
}
