package import AdminAPI
package import ObjectStore
import StoreModel

extension EventsFeature {
    /// Names the buckets whose subscriptions ask for events of reads.
    package static func advice(on buckets: [BucketSummary]) -> StatusWarning? {
        let asking = buckets.filter { bucket in
            let rules = (try? bucket.settings.notificationRules())?.rules ?? []
            return rules.flatMap(\.eventNames).contains { $0.hasPrefix("s3:ObjectAccessed:") }
        }
        return StatusWarning(
            advice: "events of reads are not sent, although these buckets subscribe to them",
            about: asking.map(\.name.text),
            cure: "subscribe without them (mc event add --event put,delete); the request log has reads"
        )
    }
}
